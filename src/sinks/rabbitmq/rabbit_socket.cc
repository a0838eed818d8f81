#include "sinks/rabbitmq/rabbit_socket.h"

#include <fmt/core.h>
#include <sys/socket.h>

#include <algorithm>

#include <curl/curl.h>

#include "base/net/curl_setup.h"

namespace outrider {
namespace {

constexpr std::size_t kTransferBytes = std::size_t{64} * 1024;
/// If a large message grows the write buffer beyond this size, the buffer is freed after the write.
constexpr std::size_t kKeptBufferBytes = std::size_t{2} * 1024 * 1024;

void set_tls(CURL* curl, const RabbitAccess& access) {
  const RabbitMqConfig& config = access.config;
  set_curl_authorities(curl, trusted_authorities(config.ca_file));
  set_curl_client_certificate(curl, config.certificate_file, config.key_file, access.key_password);
  curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, config.tls_verify ? 1L : 0L);
  curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, config.tls_verify ? 2L : 0L);
  curl_easy_setopt(curl, CURLOPT_SSLVERSION, static_cast<long>(CURL_SSLVERSION_TLSv1_2));
  curl_easy_setopt(curl, CURLOPT_SSL_ENABLE_ALPN, 0L);
}

/// OpenSSL's texts for the alerts by which a server rejects a bad or missing client certificate.
/// Before TLS 1.3 a missing certificate shows only as a handshake failure.
constexpr std::string_view kCertificateAlerts[] = {
    "alert certificate required", "alert handshake failure",      "alert unknown ca",
    "alert bad certificate",      "alert certificate expired",    "alert certificate revoked",
    "alert certificate unknown",  "alert unsupported certificate"};

const char* certificate_hint(bool has_certificate) {
  return has_certificate
             ? "check that rabbitmq.certificate_file is valid, and from an authority in the "
               "broker's ssl_options.cacertfile; the broker's log has the reason"
             : "it probably requires a client certificate: set rabbitmq.certificate_file and "
               "key_file; the broker's log has the reason";
}

}  // namespace

RabbitSocket::RabbitSocket()
    : curl_(curl_easy_init()), details_(CURL_ERROR_SIZE, '\0'), received_(kTransferBytes, '\0') {}

RabbitSocket::~RabbitSocket() { curl_easy_cleanup(curl_); }

Result<std::unique_ptr<RabbitSocket>> RabbitSocket::connect(const std::string& address,
                                                            const RabbitAccess& access) {
  const Result<> started = start_curl();
  std::unique_ptr<RabbitSocket> made(new RabbitSocket());
  made->address_ = address;
  CURL* const curl = made->curl_;
  if (!started || curl == nullptr) return fail(made->failure(CURLE_FAILED_INIT));
  // With CONNECT_ONLY the scheme only chooses TLS: no HTTP is spoken.
  const std::string url = (access.config.tls ? "https://" : "http://") + address;
  set_curl_url(curl, url, ProxyUse::never);
  curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, 1L);
  curl_easy_setopt(curl, CURLOPT_TCP_KEEPALIVE, 1L);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS,
                   static_cast<long>(access.config.connect_timeout_ms));
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, made->details_.data());
  if (access.config.tls) set_tls(curl, access);
  made->has_certificate_ = access.login.has_certificate;
  CURLcode code = curl_easy_perform(curl);
  if (code == CURLE_OK) code = curl_easy_getinfo(curl, CURLINFO_ACTIVESOCKET, &made->fd_);
  if (code == CURLE_OK && made->fd_ < 0) code = CURLE_COULDNT_CONNECT;
  if (code != CURLE_OK) return fail(made->failure(code));
  made->awaits_tls_verdict_ = access.config.tls;
  return made;
}

Error RabbitSocket::failure(int code) const {
  // Omit libcurl's detailed text for connect failures and timeouts. It contains the elapsed time,
  // so repeated errors would differ and each would be logged.
  const bool timed = code == CURLE_COULDNT_CONNECT || code == CURLE_OPERATION_TIMEDOUT;
  std::string why = timed ? "" : details_.substr(0, details_.find('\0'));
  if (why.empty()) why = curl_easy_strerror(static_cast<CURLcode>(code));
  // libcurl reports an expired client certificate as if the broker's certificate were at fault.
  if (has_certificate_ && why == "SSL certificate verification failed") {
    why = "alert certificate expired";
  } else if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE) {
    return {ErrorKind::configuration, "its certificate is not trusted: " + why,
            "name its authority in rabbitmq.ca_file, and the host as the certificate does", "TLS"};
  }
  // Newer libcurl versions report an unreadable key as CURLE_BAD_FUNCTION_ARGUMENT.
  if (code == CURLE_SSL_CERTPROBLEM || (code == CURLE_BAD_FUNCTION_ARGUMENT && fd_ < 0)) {
    return {ErrorKind::configuration, "the relay's certificate is unusable: " + why,
            "check rabbitmq.certificate_file, key_file and key_password", "TLS"};
  }
  for (const std::string_view alert : kCertificateAlerts) {
    if (why.find(alert) == std::string::npos) continue;
    return {ErrorKind::configuration,
            fmt::format("it refuses TLS {} ({})",
                        has_certificate_ ? "with the relay's client certificate"
                                         : "without a client certificate",
                        alert),
            certificate_hint(has_certificate_), "TLS"};
  }
  Error error = transient(
      why,
      "check that the broker runs, and that rabbitmq.hosts and rabbitmq.tls match its listener",
      "NETWORK");
  const std::string_view how = curl_network_failure(code);
  return how.empty() ? error : unreachable("RabbitMQ", address_, how, error);
}

/// Returns the error for a lost connection; CURLE_OK means that the broker closed it cleanly. A
/// loss right after the handshake gets a hint about the client certificate, because under TLS 1.3
/// the broker checks the certificate only then, and its alert may never arrive.
Error RabbitSocket::broken(int code) const {
  Error error =
      code != CURLE_OK
          ? failure(code)
          : Error{ErrorKind::transient, "it ended the connection",
                  "see the broker's log, and check that rabbitmq.tls matches the port", "NETWORK"};
  if (!awaits_tls_verdict_ || error.kind == ErrorKind::configuration) return error;
  return {ErrorKind::transient, "it ended the connection right after the TLS handshake",
          certificate_hint(has_certificate_), "NETWORK"};
}

Result<std::string_view> RabbitSocket::read() {
  std::size_t size = 0;
  details_[0] = '\0';
  const CURLcode code = curl_easy_recv(curl_, received_.data(), received_.size(), &size);
  if (code == CURLE_AGAIN) return std::string_view();
  if (code != CURLE_OK || size == 0) return fail(broken(code));
  awaits_tls_verdict_ = false;
  return std::string_view(received_.data(), size);
}

Result<> RabbitSocket::write(std::string& output) {
  while (true) {
    if (unwritten() == 0) {
      if (writing_.capacity() > kKeptBufferBytes) std::string().swap(writing_);
      writing_.clear();
      written_ = 0;
      if (output.empty()) return {};
      writing_.swap(output);
    }
    std::size_t size = 0;
    const CURLcode code = curl_easy_send(curl_, writing_.data() + written_,
                                         std::min(unwritten(), kTransferBytes), &size);
    if (code == CURLE_AGAIN) return {};
    if (code != CURLE_OK) {
      // Read first, because a pending TLS alert may explain the failed write.
      if (awaits_tls_verdict_) OUTRIDER_TRY(read());
      return fail(broken(code));
    }
    written_ += size;
  }
}

void RabbitSocket::discard_unsent() const {
  const linger at_once = {1, 0};
  setsockopt(fd_, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
}

}  // namespace outrider
