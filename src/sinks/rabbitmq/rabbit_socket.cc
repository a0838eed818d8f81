#include "sinks/rabbitmq/rabbit_socket.h"

#include <sys/socket.h>

#include <algorithm>

#include <curl/curl.h>

#include "outrider/base/ca_certificates.h"

namespace outrider {
namespace {

constexpr std::size_t kTransferBytes = std::size_t{64} * 1024;
/// A larger buffer, as one large message leaves it, is given back.
constexpr std::size_t kKeptBufferBytes = std::size_t{2} * 1024 * 1024;

const char* text_or_null(const std::string& text) { return text.empty() ? nullptr : text.c_str(); }

void set_tls(CURL* curl, const RabbitAccess& access) {
  const RabbitMqConfig& config = access.config;
  // The packages' libcurl knows no place for the host's.
  const CaCertificates authorities =
      config.ca_file.empty() ? default_ca_certificates() : CaCertificates{config.ca_file, {}};
  curl_easy_setopt(curl, CURLOPT_CAINFO, text_or_null(authorities.file));
  curl_easy_setopt(curl, CURLOPT_CAPATH, text_or_null(authorities.directory));
  curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, config.tls_verify ? 1L : 0L);
  curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, config.tls_verify ? 2L : 0L);
  curl_easy_setopt(curl, CURLOPT_SSLVERSION, static_cast<long>(CURL_SSLVERSION_TLSv1_2));
  curl_easy_setopt(curl, CURLOPT_SSL_ENABLE_ALPN, 0L);
  curl_easy_setopt(curl, CURLOPT_SSLCERT, text_or_null(config.certificate_file));
  curl_easy_setopt(curl, CURLOPT_SSLKEY, text_or_null(config.key_file));
  // Also an empty one: OpenSSL would ask at the terminal.
  curl_easy_setopt(curl, CURLOPT_KEYPASSWD, access.key_password.c_str());
}

}  // namespace

RabbitSocket::RabbitSocket()
    : curl_(curl_easy_init()), details_(CURL_ERROR_SIZE, '\0'), received_(kTransferBytes, '\0') {}

RabbitSocket::~RabbitSocket() { curl_easy_cleanup(curl_); }

Result<std::unique_ptr<RabbitSocket>> RabbitSocket::connect(const std::string& address,
                                                            const RabbitAccess& access) {
  static const CURLcode started = curl_global_init(CURL_GLOBAL_DEFAULT);
  std::unique_ptr<RabbitSocket> made(new RabbitSocket());
  CURL* const curl = made->curl_;
  if (started != CURLE_OK || curl == nullptr) return fail(made->failure(CURLE_FAILED_INIT));
  // With CONNECT_ONLY the scheme only chooses TLS: no HTTP is spoken.
  const std::string url = (access.config.tls ? "https://" : "http://") + address;
  curl_easy_setopt(curl, CURLOPT_URL, url.c_str());
  curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, 1L);
  curl_easy_setopt(curl, CURLOPT_PROXY, "");
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_TCP_KEEPALIVE, 1L);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS,
                   static_cast<long>(access.config.connect_timeout_ms));
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, made->details_.data());
  if (access.config.tls) set_tls(curl, access);
  CURLcode code = curl_easy_perform(curl);
  if (code == CURLE_OK) code = curl_easy_getinfo(curl, CURLINFO_ACTIVESOCKET, &made->fd_);
  if (code == CURLE_OK && made->fd_ < 0) code = CURLE_COULDNT_CONNECT;
  if (code != CURLE_OK) return fail(made->failure(code));
  return made;
}

Error RabbitSocket::failure(int code) const {
  // Other details hold timings, and the log could not tell that a message repeats.
  const bool timed = code == CURLE_COULDNT_CONNECT || code == CURLE_OPERATION_TIMEDOUT;
  std::string why = timed ? "" : details_.substr(0, details_.find('\0'));
  if (why.empty()) why = curl_easy_strerror(static_cast<CURLcode>(code));
  if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE) {
    return {ErrorKind::configuration, "its certificate is not trusted: " + why,
            "name its authority in rabbitmq.ca_file, and the host as the certificate does", "TLS"};
  }
  // Newer versions of libcurl give the second for a key that they cannot read.
  if (code == CURLE_SSL_CERTPROBLEM || (code == CURLE_BAD_FUNCTION_ARGUMENT && fd_ < 0)) {
    return {ErrorKind::configuration, "the relay's certificate is unusable: " + why,
            "check rabbitmq.certificate_file, key_file and key_password", "TLS"};
  }
  return {ErrorKind::transient, why,
          "check that the broker runs, and that rabbitmq.hosts and rabbitmq.tls match its listener",
          "NETWORK"};
}

Result<std::string_view> RabbitSocket::read() {
  std::size_t size = 0;
  const CURLcode code = curl_easy_recv(curl_, received_.data(), received_.size(), &size);
  if (code == CURLE_AGAIN) return std::string_view();
  if (code != CURLE_OK) return fail(failure(code));
  if (size == 0) {
    return fail(ErrorKind::transient, "it ended the connection",
                "see the broker's log, and check that rabbitmq.tls matches the port", "NETWORK");
  }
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
    if (code != CURLE_OK) return fail(failure(code));
    written_ += size;
  }
}

void RabbitSocket::discard_unsent() const {
  const linger at_once = {1, 0};
  setsockopt(fd_, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
}

}  // namespace outrider
