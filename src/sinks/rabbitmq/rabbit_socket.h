// RabbitSocket: a TCP or TLS connection to one broker, through libcurl.
//
// connect() blocks, for DNS, the TCP connection and the TLS handshake, and may run on any thread;
// no other call blocks. It uses no proxy. Certificate problems are `configuration` errors; all
// other errors are `transient`.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "sinks/rabbitmq/rabbit_access.h"

namespace outrider {

class RabbitSocket {
 public:
  static Result<std::unique_ptr<RabbitSocket>> connect(const std::string& address,
                                                       const RabbitAccess& access);
  ~RabbitSocket();
  RabbitSocket(const RabbitSocket&) = delete;
  RabbitSocket& operator=(const RabbitSocket&) = delete;

  int fd() const { return fd_; }

  /// Returns the bytes received, valid until the next call. Read until the result is empty, because
  /// TLS may buffer bytes that the file descriptor does not signal.
  Result<std::string_view> read();

  /// Writes as much as the socket accepts. `output` is moved whole into an internal buffer, or left
  /// untouched while earlier bytes are still unwritten.
  Result<> write(std::string& output);
  std::size_t unwritten() const { return writing_.size() - written_; }

  /// Makes the kernel drop unsent bytes when the socket is closed.
  void discard_unsent() const;

 private:
  RabbitSocket();
  Error failure(int code) const;
  Error broken(int code) const;

  void* curl_;
  int fd_ = -1;
  bool has_certificate_ = false;
  /// True between the TLS handshake and the first byte received, when the broker may still reject
  /// the client certificate.
  bool awaits_tls_verdict_ = false;
  std::string address_;
  std::string details_;
  std::string received_;
  /// The bytes being written. They stay in this buffer because the TLS library requires an
  /// interrupted write to be retried from the same memory address.
  std::string writing_;
  std::size_t written_ = 0;
};

}  // namespace outrider
