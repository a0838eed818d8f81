#include "base/net/http_call.h"

#include <curl/curl.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/net/curl_setup.h"

namespace outrider {
namespace {

constexpr long kConnectTimeoutMs = 10'000;
/// A connection is replaced at this age, so that new addresses and certificates come into use.
constexpr long kConnectionLifetimeS = 60;

/// These errors can follow a connection too, when libcurl resends after a kept one has died.
bool is_connection_failure(int code) {
  return code == CURLE_COULDNT_CONNECT || code == CURLE_COULDNT_RESOLVE_HOST ||
         code == CURLE_SSL_CONNECT_ERROR || code == CURLE_PEER_FAILED_VERIFICATION ||
         code == CURLE_SSL_CERTPROBLEM || code == CURLE_ABORTED_BY_CALLBACK;
}

bool is_tls_failure(int code) {
  return code == CURLE_SSL_CONNECT_ERROR || code == CURLE_PEER_FAILED_VERIFICATION ||
         code == CURLE_SSL_CERTPROBLEM || code == CURLE_SSL_CACERT_BADFILE;
}

/// Whether another server behind the same address might not fail. The other statuses are about the
/// request or its rate.
bool may_be_fault_of_server(long status) {
  constexpr long kOfRequest[] = {400, 409, 413, 415, 422, 429};
  return status >= 300 && std::ranges::count(kOfRequest, status) == 0;
}

}  // namespace

bool is_header_text(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

HttpCall::HttpCall(const std::string& url, const HttpTls& tls, std::chrono::milliseconds timeout,
                   std::size_t answer_bytes_max)
    : handle_(curl_easy_init()),
      parsed_url_(curl_url()),
      answer_bytes_max_(answer_bytes_max),
      error_details_(CURL_ERROR_SIZE, '\0') {
  OUTRIDER_CHECK(handle_ != nullptr && parsed_url_ != nullptr, "libcurl is started and has memory");
  const bool secure = url.starts_with("https:");
  set_curl_url(handle_, url, secure ? ProxyUse::from_environment : ProxyUse::never);
  // libcurl would parse the URL for each request, which is an eighth of its work.
  if (curl_url_set(parsed_url_, CURLUPART_URL, url.c_str(), 0) == CURLUE_OK) {
    curl_easy_setopt(handle_, CURLOPT_CURLU, parsed_url_);
  }
  // With HTTP/2, libcurl would queue requests for a stream, and one reset would fail them all.
  curl_easy_setopt(handle_, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
  // Omit the CA directory if there is a CA file, or libcurl would parse the file for each
  // connection.
  const std::string& ca_file = tls.authorities.file;
  const CaCertificates trusted = ca_file.empty() ? tls.authorities : CaCertificates{ca_file, {}};
  set_curl_authorities(handle_, secure ? trusted : CaCertificates{});
  set_curl_client_certificate(handle_, tls.certificate_file, tls.key_file, tls.key_password);
  // A resumed TLS session would keep the certificate that has been replaced.
  curl_easy_setopt(handle_, CURLOPT_SSL_SESSIONID_CACHE, tls.certificate_file.empty() ? 1L : 0L);
  // Keep libcurl from blocking on its resolver thread if the request ends during a DNS look-up.
  curl_easy_setopt(handle_, CURLOPT_QUICK_EXIT, 1L);
  curl_easy_setopt(handle_, CURLOPT_TCP_KEEPALIVE, 1L);
  curl_easy_setopt(handle_, CURLOPT_MAXLIFETIME_CONN, kConnectionLifetimeS);
  curl_easy_setopt(handle_, CURLOPT_CONNECTTIMEOUT_MS, kConnectTimeoutMs);
  curl_easy_setopt(handle_, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
  curl_easy_setopt(handle_, CURLOPT_PREREQFUNCTION, on_connected);
  curl_easy_setopt(handle_, CURLOPT_PREREQDATA, this);
  curl_easy_setopt(handle_, CURLOPT_HEADERFUNCTION, on_header);
  curl_easy_setopt(handle_, CURLOPT_HEADERDATA, this);
  curl_easy_setopt(handle_, CURLOPT_WRITEFUNCTION, on_body);
  curl_easy_setopt(handle_, CURLOPT_WRITEDATA, this);
  curl_easy_setopt(handle_, CURLOPT_ERRORBUFFER, error_details_.data());
  // The host's bundle takes long to parse, while a private authority's file may be replaced.
  if (ca_file != default_ca_certificates().file) {
    curl_easy_setopt(handle_, CURLOPT_CA_CACHE_TIMEOUT, 1L);
  }
  set_timeout(timeout);
}

HttpCall::~HttpCall() {
  curl_easy_cleanup(handle_);
  curl_url_cleanup(parsed_url_);
}

void HttpCall::set_url(const std::string& url) {
  curl_easy_setopt(handle_, CURLOPT_CURLU, nullptr);
  curl_easy_setopt(handle_, CURLOPT_URL, url.c_str());
}

void HttpCall::set_timeout(std::chrono::milliseconds timeout) {
  curl_easy_setopt(handle_, CURLOPT_TIMEOUT_MS, static_cast<long>(timeout.count()));
}

void HttpCall::set_send_size(std::size_t bytes) {
  curl_easy_setopt(handle_, CURLOPT_UPLOAD_BUFFERSIZE, static_cast<long>(bytes));
}

void HttpCall::set_login(const std::string& user_info) {
  curl_easy_setopt(handle_, CURLOPT_USERPWD, user_info.c_str());
}

int HttpCall::on_connected(void* self, char* /*peer*/, char* /*own*/, int /*peer_port*/,
                           int /*own_port*/) {
  auto& call = *static_cast<HttpCall*>(self);
  call.connected_ = true;
  const bool early =
      call.held_until_ != nullptr && std::chrono::steady_clock::now() < *call.held_until_;
  return early ? CURL_PREREQFUNC_ABORT : CURL_PREREQFUNC_OK;
}

// libcurl only reads the list, so it is linked in place instead of allocated line by line.
void HttpCall::post(std::string headers, std::string_view body, std::shared_ptr<const void> owner) {
  headers_ = std::move(headers);
  lines_.clear();
  for (std::size_t begin = 0, end = 0; (end = headers_.find('\n', begin)) != headers_.npos;
       begin = end + 1) {
    headers_[end] = '\0';
    lines_.push_back({&headers_[begin], nullptr});
  }
  for (std::size_t i = 1; i < lines_.size(); ++i) lines_[i - 1].next = &lines_[i];
  body_owner_ = std::move(owner);
  curl_easy_setopt(handle_, CURLOPT_HTTPHEADER, lines_.empty() ? nullptr : lines_.data());
  curl_easy_setopt(handle_, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(body.size()));
  // With a null body, libcurl would read standard input.
  curl_easy_setopt(handle_, CURLOPT_POSTFIELDS, body.empty() ? "" : body.data());
}

void HttpCall::post(std::string headers, std::string body) {
  const auto owner = std::make_shared<const std::string>(std::move(body));
  post(std::move(headers), *owner, owner);
}

void HttpCall::get(std::string headers) {
  post(std::move(headers), {}, nullptr);
  curl_easy_setopt(handle_, CURLOPT_HTTPGET, 1L);
}

void HttpCall::only_connect() {
  only_connects_ = true;
  curl_easy_setopt(handle_, CURLOPT_CONNECT_ONLY, 1L);
}

std::size_t HttpCall::on_header(char* line, std::size_t /*one*/, std::size_t size, void* self) {
  auto& call = *static_cast<HttpCall*>(self);
  if (size > 0 && (*line == '\r' || *line == '\n')) {
    curl_easy_getinfo(call.handle_, CURLINFO_RESPONSE_CODE, &call.status_);
    if (call.status_ < 200) call.status_ = 0;
    // A load balancer ties a connection to one server, so a retry needs another connection. libcurl
    // reads this option when the transfer ends.
    curl_easy_setopt(call.handle_, CURLOPT_FORBID_REUSE,
                     may_be_fault_of_server(call.status_) ? 1L : 0L);
  }
  call.header_bytes_ += size;
  return call.header_bytes_ > call.answer_bytes_max_ ? 0 : size;
}

std::size_t HttpCall::on_body(char* bytes, std::size_t /*one*/, std::size_t size, void* self) {
  auto& call = *static_cast<HttpCall*>(self);
  const std::size_t taken = std::min(size, call.answer_bytes_max_ - call.answer_.size());
  call.answer_.append(bytes, taken);
  return taken;
}

HttpReply HttpCall::finish(int code) {
  HttpReply reply{std::exchange(status_, 0), std::exchange(answer_, {})};
  reply.connected = std::exchange(connected_, false) && !is_connection_failure(code);
  header_bytes_ = 0;
  body_owner_.reset();
  if (only_connects_ && code == CURLE_OK) reply.status = 200;
  if (reply.status != 0 && (code == CURLE_OK || !needs_body_)) {
    curl_off_t seconds = 0;
    curl_easy_getinfo(handle_, CURLINFO_RETRY_AFTER, &seconds);
    reply.retry_after = std::chrono::seconds(std::max<curl_off_t>(seconds, 0));
    curl_header* header = nullptr;
    reply.has_retry_after =
        reply.status >= 300 &&
        curl_easy_header(handle_, "Retry-After", 0, CURLH_HEADER, -1, &header) == CURLHE_OK;
    return reply;
  }
  // libcurl reports success if the connection ends within the headers.
  if (code == CURLE_OK) code = CURLE_RECV_ERROR;
  reply.status = 0;
  reply.network_failure = curl_network_failure(code);
  reply.timed_out = code == CURLE_OPERATION_TIMEDOUT;
  reply.untrusted = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
  reply.bad_certificate = code == CURLE_SSL_CERTPROBLEM;
  if (is_tls_failure(code)) reply.tls_failure = error_details_.substr(0, error_details_.find('\0'));
  reply.held_back = code == CURLE_ABORTED_BY_CALLBACK;
  reply.body = code == CURLE_WRITE_ERROR ? "its answer is too large"
                                         : curl_easy_strerror(static_cast<CURLcode>(code));
  return reply;
}

HttpReply HttpCall::perform() { return finish(curl_easy_perform(handle_)); }

}  // namespace outrider
