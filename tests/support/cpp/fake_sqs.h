// FakeSqs: SendMessageBatch on a loopback port, served whenever the test calls serve().
//
// It stores entries and removes duplicates as a FIFO queue does; a test scripts the rest.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <cstdlib>
#include <functional>
#include <list>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "outrider/base/check.h"
#include "outrider/base/json.h"
#include "outrider/base/text.h"
#include "outrider/base/unique_fd.h"
#include "outrider/config/config.h"
#include "outrider/loop/event_loop.h"
#include "outrider/ports/pollable.h"

namespace outrider::test {

class FakeSqs {
 public:
  struct Request {
    std::string head;
    std::string queue_url;
    std::vector<JsonDom> entries;
  };
  struct Refusal {
    int status = 400;  ///< 0: the connection is closed.
    std::string code;
  };

  std::function<std::optional<Refusal>(const Request&)> refuse;
  /// The members of an entry's failure, all but Id; empty: it is stored.
  std::function<std::string(const JsonDom& entry)> fail_entry;
  bool stalled = false;  ///< Batches with entries get no answer yet.

  std::vector<Request> batches;  ///< Those with entries, as they were answered.
  std::vector<JsonDom> stored;

  FakeSqs() : listener_(::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0)) {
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

  const std::string& endpoint() const { return endpoint_; }
  std::size_t connections_made() const { return connections_made_; }
  /// Batches that the last serve() left without an answer.
  std::size_t unanswered() const { return unanswered_; }

  void serve() {
    for (int fd = 0; (fd = ::accept(listener_.get(), nullptr, nullptr)) >= 0; ++connections_made_) {
      peers_.push_back({UniqueFd(fd), {}});
    }
    unanswered_ = 0;
    peers_.remove_if([this](Peer& peer) { return !serve(peer); });
  }

 private:
  struct Peer {
    UniqueFd fd;
    std::string input;
  };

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
    const std::optional<JsonDom> body = JsonDom::parse(peer.input.substr(end + 4));
    if (!body) return true;
    const Request request{peer.input.substr(0, end), (*body)["QueueUrl"].text(),
                          (*body)["Entries"].elements()};
    if (!request.entries.empty()) {
      if (stalled) return ++unanswered_ > 0;
      batches.push_back(request);
    }
    peer.input.clear();
    std::optional<Refusal> refusal = refuse ? refuse(request) : std::nullopt;
    if (!refusal && request.entries.empty()) refusal = Refusal{400, "EmptyBatchRequest"};
    if (!refusal) return answer(peer, 200, store(request));
    return refusal->status != 0 &&
           answer(peer, refusal->status,
                  R"({"__type":"com.amazonaws.sqs#)" + refusal->code + "\"}");
  }

  std::string store(const Request& request) {
    std::vector<std::string> successful;
    std::vector<std::string> failed;
    for (const JsonDom& entry : request.entries) {
      const std::string start = R"({"Id":)" + json_quoted(entry["Id"].text()) + ",";
      if (const std::string failure = fail_entry ? fail_entry(entry) : ""; !failure.empty()) {
        failed.push_back(start + failure + "}");
        continue;
      }
      const std::string id = entry["MessageDeduplicationId"].text();
      if (id.empty() || ids_.insert(id).second) stored.push_back(entry);
      successful.push_back(start + R"("MessageId":"m"})");
    }
    return R"({"Successful":[)" + join(successful, ",") + R"(],"Failed":[)" + join(failed, ",") +
           "]}";
  }

  static bool answer(const Peer& peer, int status, const std::string& body) {
    const std::string text = "HTTP/1.1 " + std::to_string(status) +
                             " X\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" +
                             body;
    return ::send(peer.fd.get(), text.data(), text.size(), MSG_NOSIGNAL) > 0;
  }

  UniqueFd listener_;
  std::string endpoint_;
  std::list<Peer> peers_;
  std::set<std::string> ids_;
  std::size_t connections_made_ = 0;
  std::size_t unanswered_ = 0;
};

inline SqsConfig loopback_section(const FakeSqs& server) {
  SqsConfig config;
  config.queue_url = server.endpoint() + "/1/${topic}.fifo";
  config.aws_region = "eu-west-1";
  config.timeout_ms = 120'000;
  return config;
}

/// Before any thread reads the environment. With these, no other source is asked.
inline const bool kHasDummyKeys = ::setenv("AWS_ACCESS_KEY_ID", "DUMMYKEY", 1) == 0 &&
                                  ::setenv("AWS_SECRET_ACCESS_KEY", "Dummy", 1) == 0 &&
                                  ::setenv("AWS_SESSION_TOKEN", "first", 1) == 0;

inline void pass_a_moment(EventLoop& loop, FakeSqs& server, const Pollable& subject) {
  server.serve();
  loop.wait(earliest(SystemClock().now().mono + std::chrono::milliseconds(1), subject.deadline()));
}

inline auto refusing(int status, std::string code) {
  return [refusal = FakeSqs::Refusal{status, std::move(code)}](const FakeSqs::Request&) {
    return std::optional(refusal);
  };
}

}  // namespace outrider::test
