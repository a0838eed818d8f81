// HttpCall is a libcurl easy handle that sends HTTP/1.1 requests, one after another.
//
// It follows no redirect, and reads only so much of an answer. Only HTTPS goes through a proxy
// (https_proxy, no_proxy). Call start_curl() first. Thread: its owner's.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/ca_certificates.h"
#include "base/clock.h"

struct curl_slist;
struct Curl_URL;

namespace outrider {

struct HttpReply {
  long status = 0;         ///< The HTTP status, or 0 without a response.
  std::string body;        ///< The response body, or the error text if there was no response.
  bool untrusted = false;  ///< True if the server's certificate failed verification.
  bool timed_out = false;
  std::string_view network_failure = {};  ///< As curl_network_failure() gives it.
  bool bad_certificate = false;           ///< True if our own certificate or key is unusable.
  bool held_back = false;                 ///< True if hold_until() kept the request from going.
  std::chrono::seconds retry_after{0};
  bool has_retry_after = false;  ///< True also if that header asks for no pause.
  /// Without a response: true if there was a connection, so the server may have got the request.
  bool connected = false;
  std::string tls_failure = {};  ///< libcurl's details, if TLS could not be set up.
};

/// Returns true if `text` can stand in a header's line as it is.
bool is_header_text(std::string_view text);

struct HttpTls {
  CaCertificates authorities;
  std::string certificate_file = {};
  std::string key_file = {};
  std::string key_password = {};
};

class HttpCall {
 public:
  /// A response whose headers or body exceed `answer_bytes_max` is cut off.
  HttpCall(const std::string& url, const HttpTls& tls, std::chrono::milliseconds timeout,
           std::size_t answer_bytes_max);
  ~HttpCall();
  HttpCall(const HttpCall&) = delete;
  HttpCall& operator=(const HttpCall&) = delete;

  void* handle() const { return handle_; }
  /// The URL must have the scheme of the first one.
  void set_url(const std::string& url);
  void set_timeout(std::chrono::milliseconds timeout);
  /// Sends "user:password" by basic authentication, unless a request has its own Authorization.
  void set_login(const std::string& user_info);
  /// Lets a response count once its headers are complete, whatever becomes of its body.
  void accept_cut_bodies() { needs_body_ = false; }
  /// Lets one turn of the loop send up to `bytes` of a body, and not only libcurl's 64 KiB.
  void set_send_size(std::size_t bytes);
  /// Ends a request unsent whose connection is ready before `time`, which must outlive the call.
  /// This also binds the resend that libcurl makes by itself when a kept connection has died.
  void hold_until(const MonoTime& time) { held_until_ = &time; }

  /// Prepares a request. Each line of `headers` ends in '\n'. `owner` keeps `body` alive.
  void post(std::string headers, std::string_view body, std::shared_ptr<const void> owner);
  void post(std::string headers, std::string body);
  void get(std::string headers);
  /// Makes the call connect, with TLS, and send no request. Success gives the status 200.
  void only_connect();

  /// Returns the reply after libcurl has ended the transfer with CURLcode `code`.
  HttpReply finish(int code);
  /// Runs the request, blocking until it ends.
  HttpReply perform();

 private:
  static int on_connected(void* self, char* peer, char* own, int peer_port, int own_port);
  static std::size_t on_header(char* line, std::size_t one, std::size_t size, void* self);
  static std::size_t on_body(char* bytes, std::size_t one, std::size_t size, void* self);

  void* handle_;
  Curl_URL* parsed_url_;
  const std::size_t answer_bytes_max_;
  bool needs_body_ = true;
  bool only_connects_ = false;
  const MonoTime* held_until_ = nullptr;
  bool connected_ = false;
  std::string headers_;
  std::vector<curl_slist> lines_;  ///< Points into `headers_`.
  std::shared_ptr<const void> body_owner_;
  long status_ = 0;  ///< Set once the headers of the final response are complete.
  std::size_t header_bytes_ = 0;
  std::string answer_;
  std::string error_details_;  ///< libcurl's error buffer.
};

}  // namespace outrider
