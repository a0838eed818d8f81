// webhook_receiver PORT DELAY_MS MODE: an HTTP endpoint on 127.0.0.1 that is faster than its
// senders.
//
// Each POST holds events with a number, and is answered after DELAY_MS. MODE "sound" accepts all.
// "picky" refuses one event in a hundred with 422 and answers 500 for all of key 7. "down" answers
// 503 until GET /up. GET /count and /numbers tell what was accepted, and /head gives the first
// POST's head.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <strings.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;

constexpr std::uint64_t kKeys = 1'000;
constexpr std::uint64_t kFailingKey = 7;
constexpr std::string_view kAccepted = "HTTP/1.1 204 No Content\r\n\r\n";
constexpr std::string_view kRefused = "HTTP/1.1 422 Refused\r\nContent-Length: 0\r\n\r\n";
constexpr std::string_view kFailed = "HTTP/1.1 500 Failed\r\nContent-Length: 0\r\n\r\n";
constexpr std::string_view kDown = "HTTP/1.1 503 Down\r\nContent-Length: 0\r\n\r\n";

struct Connection {
  int fd = -1;
  std::string input;
};

struct DelayedAnswer {
  Clock::time_point due;
  std::weak_ptr<Connection> connection;
  std::string_view text;
};

void require(bool holds, const char* what) {
  if (holds) return;
  std::perror(what);
  std::exit(1);
}

std::uint64_t number_at(std::string_view text) {
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

std::size_t body_length(std::string_view head) {
  constexpr std::string_view kName = "\ncontent-length: ";
  for (std::size_t at = head.find('\n'); at != std::string_view::npos;
       at = head.find('\n', at + 1)) {
    if (head.size() - at > kName.size() &&
        strncasecmp(&head[at], &kName.front(), kName.size()) == 0) {
      return number_at(head.substr(at + kName.size()));
    }
  }
  return 0;
}

// The socket blocks, and a sender that has left is noticed by the next read.
void write_all(const Connection& connection, std::string_view text) {
  static_cast<void>(send(connection.fd, text.data(), text.size(), MSG_NOSIGNAL));
}

/// Decides the answers, and remembers what it has accepted.
class Endpoint {
 public:
  explicit Endpoint(std::string_view mode) : is_picky_(mode == "picky"), is_down_(mode == "down") {}

  std::string_view post(std::string_view head, std::string_view body) {
    constexpr std::string_view kNumber = "\"n\": ";
    if (first_head_.empty()) first_head_ = head;
    if (is_down_) return kDown;
    const std::size_t before = accepted_.size();
    for (std::size_t at = body.find(kNumber); at != std::string_view::npos;
         at = body.find(kNumber, at + 1)) {
      const std::uint64_t number = number_at(body.substr(at + kNumber.size()));
      const bool fails = number % kKeys == kFailingKey;
      // The sum spreads the refusals over all keys.
      if (is_picky_ && (fails || (number + number / kKeys) % 100 == 0)) {
        accepted_.resize(before);
        return fails ? kFailed : kRefused;
      }
      accepted_.push_back(number);
    }
    return kAccepted;
  }

  std::string get(std::string_view head) {
    std::string body;
    if (head.starts_with("GET /up ")) is_down_ = false;
    if (head.starts_with("GET /count ")) body = std::to_string(accepted_.size());
    if (head.starts_with("GET /head ")) body = first_head_;
    if (head.starts_with("GET /numbers ")) {
      for (const std::uint64_t number : accepted_) body += std::to_string(number) + "\n";
    }
    return "HTTP/1.1 200 OK\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
  }

 private:
  bool is_picky_;
  bool is_down_;
  std::string first_head_;
  std::vector<std::uint64_t> accepted_;
};

class Server {
 public:
  Server(std::uint16_t port, std::chrono::milliseconds delay, std::string_view mode)
      : delay_(delay), endpoint_(mode) {
    const int on = 1;
    setsockopt(listener_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    setsockopt(listener_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);  // Connections inherit it.
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    require(bind(listener_, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0, "bind");
    require(listen(listener_, SOMAXCONN) == 0, "listen");
    watch(listener_);
    watch(timer_);
  }

  void turn() {
    std::array<epoll_event, 256> events{};
    const int count = epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), -1);
    for (const epoll_event& event :
         std::span(events).first(static_cast<std::size_t>(std::max(count, 0)))) {
      const int fd = event.data.fd;
      if (fd == listener_) {
        take_connection();
      } else if (fd != timer_) {
        read_from(connections_.at(fd));
      }
    }
    if (delay_.count() > 0) send_due_answers();
  }

 private:
  void watch(int fd) const {
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.fd = fd;
    require(epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) == 0, "epoll_ctl");
  }

  void take_connection() {
    const int fd = accept(listener_, nullptr, nullptr);
    require(fd >= 0, "accept");
    connections_[fd] = std::make_shared<Connection>(Connection{fd, {}});
    watch(fd);
  }

  void read_from(const std::shared_ptr<Connection>& connection) {
    const int fd = connection->fd;
    const ssize_t count = read(fd, buffer_.data(), buffer_.size());
    if (count <= 0) {
      close(fd);
      connections_.erase(fd);
      return;
    }
    connection->input.append(buffer_.data(), static_cast<std::size_t>(count));
    const std::string_view input = connection->input;
    const std::size_t end = input.find("\r\n\r\n");
    if (end == std::string_view::npos) return;
    const std::string_view head = input.substr(0, end);
    const std::string_view body = input.substr(end + 4);
    if (body.size() < body_length(head)) return;
    if (head.starts_with("GET ")) {
      write_all(*connection, endpoint_.get(head));
    } else if (delay_.count() == 0) {
      write_all(*connection, endpoint_.post(head, body));
    } else {
      delayed_.push_back({Clock::now() + delay_, connection, endpoint_.post(head, body)});
    }
    connection->input.clear();  // No sender pipelines its requests.
  }

  void send_due_answers() {
    const Clock::time_point now = Clock::now();
    for (; !delayed_.empty() && delayed_.front().due <= now; delayed_.pop_front()) {
      const DelayedAnswer& answer = delayed_.front();
      if (const auto connection = answer.connection.lock()) write_all(*connection, answer.text);
    }
    // Setting the timer also clears an expiry, and zero disarms it.
    itimerspec next{};
    if (!delayed_.empty()) {
      const std::int64_t left = std::chrono::nanoseconds(delayed_.front().due - now).count();
      next.it_value = {left / 1'000'000'000, left % 1'000'000'000};
    }
    timerfd_settime(timer_, 0, &next, nullptr);
  }

  std::chrono::milliseconds delay_;
  Endpoint endpoint_;
  int epoll_ = epoll_create1(0);
  int listener_ = socket(AF_INET, SOCK_STREAM, 0);
  int timer_ = timerfd_create(CLOCK_MONOTONIC, 0);
  std::unordered_map<int, std::shared_ptr<Connection>> connections_;
  std::deque<DelayedAnswer> delayed_;
  std::array<char, 65'536> buffer_{};
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) {
    std::fputs("usage: webhook_receiver PORT DELAY_MS sound|picky|down\n", stderr);
    return 64;
  }
  Server server(static_cast<std::uint16_t>(number_at(argv[1])),
                std::chrono::milliseconds(number_at(argv[2])), argv[3]);
  for (;;) server.turn();
}
