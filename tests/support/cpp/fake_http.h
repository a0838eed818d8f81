// FakeHttp is an HTTP/1.1 server on a loopback port, served whenever the test calls serve().
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <list>
#include <optional>
#include <string>

#include "base/check.h"
#include "base/loop/event_loop.h"
#include "base/parse_number.h"
#include "base/unique_fd.h"
#include "core/ports/pollable.h"

namespace outrider::test {

class FakeHttp {
 public:
  struct Answer {
    int status = 200;  ///< 0: the connection is closed.
    std::string body = {};
  };

  FakeHttp() : listener_(::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = ::inet_addr("127.0.0.1");
    socklen_t size = sizeof address;
    auto* const any = reinterpret_cast<sockaddr*>(&address);
    OUTRIDER_CHECK(::bind(listener_.get(), any, size) == 0 && ::listen(listener_.get(), 256) == 0 &&
                       ::getsockname(listener_.get(), any, &size) == 0,
                   "a loopback port is free");
    endpoint_ = "http://127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }
  virtual ~FakeHttp() = default;

  const std::string& endpoint() const { return endpoint_; }
  std::size_t connections_made() const { return connections_made_; }
  /// Requests that the last serve() left without an answer.
  std::size_t unanswered() const { return unanswered_; }

  void serve() {
    for (int fd = 0; (fd = ::accept(listener_.get(), nullptr, nullptr)) >= 0; ++connections_made_) {
      peers_.push_back({UniqueFd(fd), {}});
    }
    unanswered_ = 0;
    peers_.remove_if([this](Peer& peer) { return !serve(peer); });
  }

 protected:
  static std::string header_in(const std::string& head, const std::string& name) {
    const std::size_t line = head.find("\r\n" + name + ": ");
    if (line == std::string::npos) return {};
    const std::size_t begin = line + name.size() + 4;
    return head.substr(begin, head.find('\r', begin) - begin);
  }

 private:
  struct Peer {
    UniqueFd fd;
    std::string input;
  };

  /// Without an answer, the next serve() asks again.
  virtual std::optional<Answer> answer(const std::string& head, const std::string& body) = 0;

  /// False: the connection ends.
  bool serve(Peer& peer) {
    std::array<char, 65'536> bytes{};
    ssize_t size = 0;
    while ((size = ::recv(peer.fd.get(), bytes.data(), bytes.size(), MSG_DONTWAIT)) > 0) {
      peer.input.append(bytes.data(), static_cast<std::size_t>(size));
    }
    if (size == 0) return false;
    const std::size_t end = peer.input.find("\r\n\r\n");
    if (end == std::string::npos) return true;
    const std::string head = peer.input.substr(0, end);
    if (peer.input.size() - end - 4 <
        parse_number<std::size_t>(header_in(head, "Content-Length"))) {
      return true;
    }
    const std::optional<Answer> given = answer(head, peer.input.substr(end + 4));
    if (!given) return ++unanswered_ > 0;
    peer.input.clear();
    const std::string text = "HTTP/1.1 " + std::to_string(given->status) +
                             " X\r\nContent-Length: " + std::to_string(given->body.size()) +
                             "\r\n\r\n" + given->body;
    return given->status != 0 && ::send(peer.fd.get(), text.data(), text.size(), MSG_NOSIGNAL) > 0;
  }

  UniqueFd listener_;
  std::string endpoint_;
  std::list<Peer> peers_;
  std::size_t connections_made_ = 0;
  std::size_t unanswered_ = 0;
};

inline void pass_a_moment(EventLoop& loop, FakeHttp& server, const Pollable& subject) {
  server.serve();
  loop.wait(earliest(SystemClock().now().mono + std::chrono::milliseconds(1), subject.deadline()));
}

}  // namespace outrider::test
