// The libcurl set-up that the schema registry client and the sinks share.
//
// `curl` is an easy handle, passed as void* to keep libcurl's header out of ours. libcurl copies
// every string. Thread: the one that owns the handle.
#pragma once

#include <cstdint>
#include <string>

#include "base/ca_certificates.h"
#include "base/result.h"

namespace outrider {

/// Initialises libcurl on the first call. Call it before creating a handle.
Result<> start_curl();

enum class ProxyUse : std::uint8_t { never, from_environment };

/// Sets the URL and proxy use, allows only HTTP and HTTPS, and stops libcurl from using signals.
void set_curl_url(void* curl, const std::string& url, ProxyUse proxy);

/// Returns `ca_file`, or the host's CA certificates if `ca_file` is empty.
CaCertificates trusted_authorities(const std::string& ca_file);

/// Sets the trusted CAs. Every TLS connection needs this, because our bundled libcurl has no
/// defaults.
void set_curl_authorities(void* curl, const CaCertificates& authorities);

/// Sets the TLS client certificate and its key. An empty `certificate_file` means none.
void set_curl_client_certificate(void* curl, const std::string& certificate_file,
                                 const std::string& key_file, const std::string& key_password);

/// Says in a few words how the network failed, or nothing if the CURLcode is not about it.
std::string_view curl_network_failure(int code);

}  // namespace outrider
