// FakeNats: as much of a NATS server on loopback as a publisher needs.
//
// serve() does its I/O, without waiting. A subclass is the stream.
#pragma once

#include <arpa/inet.h>
#include <sys/socket.h>

#include <array>
#include <list>
#include <string>

#include "base/check.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "base/unique_fd.h"

namespace outrider::test {

class FakeNats {
 public:
  FakeNats() : listener_(::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = ::inet_addr("127.0.0.1");
    socklen_t size = sizeof address;
    auto* const any = reinterpret_cast<sockaddr*>(&address);
    OUTRIDER_CHECK(::bind(listener_.get(), any, size) == 0 && ::listen(listener_.get(), 16) == 0 &&
                       ::getsockname(listener_.get(), any, &size) == 0,
                   "a loopback port is free");
    address_ = "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }
  virtual ~FakeNats() = default;

  const std::string& address() const { return address_; }

  void serve() {
    for (int fd = 0; (fd = ::accept(listener_.get(), nullptr, nullptr)) >= 0;) {
      write(peers_.emplace_back(Peer{UniqueFd(fd), {}}),
            R"(INFO {"headers":true,"proto":1,"max_payload":1000000})");
    }
    peers_.remove_if([this](Peer& peer) { return !serve(peer); });
  }

 private:
  struct Peer {
    UniqueFd fd;
    std::string input;
  };

  /// Returns the answer's body, or a status of three digits.
  virtual std::string answer(const std::string& head, const std::string& body) = 0;

  static void write(const Peer& peer, std::string text) {
    text += "\r\n";
    (void)::send(peer.fd.get(), text.data(), text.size(), MSG_NOSIGNAL);
  }

  bool serve(Peer& peer) {
    std::array<char, 65'536> bytes{};
    ssize_t size = 0;
    while ((size = ::recv(peer.fd.get(), bytes.data(), bytes.size(), MSG_DONTWAIT)) > 0) {
      peer.input.append(bytes.data(), static_cast<std::size_t>(size));
    }
    while (take_command(peer)) {
    }
    return size != 0;
  }

  bool take_command(Peer& peer) {
    const std::size_t end = peer.input.find("\r\n");
    if (end == std::string::npos) return false;
    const std::string line = peer.input.substr(0, end);
    const std::vector<std::string_view> words = split_at(line, ' ');
    std::size_t taken = end + 2;
    if (words[0] == "PING") write(peer, "PONG");
    if (words[0] == "HPUB") {
      const std::size_t head = parse_number<std::size_t>(words[3]).value();
      const std::size_t all = parse_number<std::size_t>(words[4]).value();
      if (peer.input.size() < taken + all + 2) return false;
      reply(peer, std::string(words[2]),
            answer(peer.input.substr(taken, head), peer.input.substr(taken + head, all - head)));
      taken += all + 2;
    }
    peer.input.erase(0, taken);
    return true;
  }

  static void reply(const Peer& peer, const std::string& inbox, const std::string& text) {
    if (text.size() == 3)
      return write(peer, "HMSG " + inbox + " 1 16 16\r\nNATS/1.0 " + text + "\r\n\r\n");
    write(peer, "MSG " + inbox + " 1 " + std::to_string(text.size()) + "\r\n" + text);
  }

  UniqueFd listener_;
  std::string address_;
  std::list<Peer> peers_;
};

}  // namespace outrider::test
