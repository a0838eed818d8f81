// FakeSqs: SendMessageBatch on a loopback port, served whenever the test calls serve().
//
// It stores entries and removes duplicates as a FIFO queue does; a test scripts the rest.
#pragma once

#include <cstdlib>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/json.h"
#include "base/text.h"
#include "config/config.h"
#include "support/cpp/fake_http.h"

namespace outrider::test {

class FakeSqs final : public FakeHttp {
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

 private:
  std::optional<Answer> answer(const std::string& head, const std::string& text) override {
    const JsonDom body = JsonDom::parse(text).value();
    const Request request{head, body["QueueUrl"].text(), body["Entries"].elements()};
    if (!request.entries.empty()) {
      if (stalled) return std::nullopt;
      batches.push_back(request);
    }
    std::optional<Refusal> refusal = refuse ? refuse(request) : std::nullopt;
    if (!refusal && request.entries.empty()) refusal = Refusal{400, "EmptyBatchRequest"};
    if (!refusal) return Answer{200, store(request)};
    return Answer{refusal->status, R"({"__type":"com.amazonaws.sqs#)" + refusal->code + "\"}"};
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

  std::set<std::string> ids_;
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

inline auto refusing(int status, std::string code) {
  return [refusal = FakeSqs::Refusal{status, std::move(code)}](const FakeSqs::Request&) {
    return std::optional(refusal);
  };
}

}  // namespace outrider::test
