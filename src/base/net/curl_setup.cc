#include "base/net/curl_setup.h"

#include <curl/curl.h>
#include <sys/socket.h>

namespace outrider {
namespace {

const char* or_null(const std::string& text) { return text.empty() ? nullptr : text.c_str(); }

/// An older libcurl would leave its connections open in each program that a service starts.
curl_socket_t open_socket(void* /*data*/, curlsocktype /*purpose*/, curl_sockaddr* address) {
  return socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

}  // namespace

Result<> start_curl() {
  static const CURLcode started = curl_global_init(CURL_GLOBAL_DEFAULT);
  if (started != CURLE_OK) {
    return fail(ErrorKind::configuration,
                std::string("libcurl does not start: ") + curl_easy_strerror(started),
                "check the installation and OpenSSL's configuration");
  }
  return {};
}

void set_curl_url(void* curl, const std::string& url, ProxyUse proxy) {
  curl_easy_setopt(curl, CURLOPT_URL, url.c_str());
  curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
  curl_easy_setopt(curl, CURLOPT_USERAGENT, "outrider");
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_OPENSOCKETFUNCTION, open_socket);
  if (proxy == ProxyUse::never) {
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    // Without a list, libcurl searches the environment for one at each request.
    curl_easy_setopt(curl, CURLOPT_NOPROXY, "*");
  }
}

CaCertificates trusted_authorities(const std::string& ca_file) {
  return ca_file.empty() ? default_ca_certificates() : CaCertificates{ca_file, {}};
}

void set_curl_authorities(void* curl, const CaCertificates& authorities) {
  curl_easy_setopt(curl, CURLOPT_CAINFO, or_null(authorities.file));
  curl_easy_setopt(curl, CURLOPT_CAPATH, or_null(authorities.directory));
}

void set_curl_client_certificate(void* curl, const std::string& certificate_file,
                                 const std::string& key_file, const std::string& key_password) {
  curl_easy_setopt(curl, CURLOPT_SSLCERT, or_null(certificate_file));
  curl_easy_setopt(curl, CURLOPT_SSLKEY, or_null(key_file));
  // Set the key password even if it is empty, or OpenSSL would prompt on the terminal.
  curl_easy_setopt(curl, CURLOPT_KEYPASSWD, key_password.c_str());
}

std::string_view curl_network_failure(int code) {
  switch (code) {
    case CURLE_COULDNT_RESOLVE_HOST:
      return "unknown host name";
    case CURLE_COULDNT_CONNECT:
      return "no connection";
    case CURLE_OPERATION_TIMEDOUT:
      return "no answer";
    case CURLE_GOT_NOTHING:
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
      return "connection closed";
    default:
      return {};
  }
}

}  // namespace outrider
