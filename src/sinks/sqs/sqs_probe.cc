#include "sinks/sqs/sqs_probe.h"

#include <poll.h>

#include <algorithm>
#include <set>
#include <utility>

#include "outrider/base/json.h"
#include "outrider/base/parse_number.h"
#include "sinks/sqs/sqs_call.h"

namespace outrider {
namespace {

constexpr std::int64_t kProbeTimeoutMs = 10'000;

/// Blocks until the AWS credentials are fetched, or the fetch fails or times out.
Result<AwsCredentials> await_credentials(const SqsTarget& target) {
  while (true) {
    OUTRIDER_TRY(auto found, poll_sqs_credentials(target));
    if (found) return std::move(*found);
    ::poll(nullptr, 0, static_cast<int>(kAwsPollInterval.count()));
  }
}

struct SqsProbe {
  SqsTarget target;
  CaCertificates authorities;
  AwsCredentials credentials;

  SqsReply call(std::string_view action, std::string body) const {
    return make_sqs_call(target, authorities, credentials, action, std::move(body))->perform();
  }

  /// Probes one queue. A missing or forbidden queue is reported in the returned facts; any other
  /// error fails the call.
  Result<SqsQueueFacts> look_at(const std::string& url) const {
    SqsQueueFacts facts{std::string(sqs_queue_name(url))};
    const auto fault = sqs_request_fault(call("SendMessageBatch", sqs_batch_body(url)));
    if (fault && fault->bars_queue()) {
      facts.fault = explain_sqs_fault(*fault, target, url);
      facts.missing = fault->kind == SqsFault::Kind::missing_queue;
      return facts;
    }
    if (fault && (fault->concerns_all() || !fault->only_misses_entries())) {
      return fail(explain_sqs_fault(*fault, target, url));
    }
    const SqsReply reply = call(
        "GetQueueAttributes", R"({"AttributeNames":["All"],"QueueUrl":)" + json_quoted(url) + "}");
    const std::optional<SqsFault> unread = sqs_request_fault(reply);
    if (!unread) {
      const JsonDom attributes = JsonDom::parse(reply.body).value_or(JsonDom{})["Attributes"];
      facts.message_bytes_max = parse_number(attributes["MaximumMessageSize"].text());
    } else if (unread->kind == SqsFault::Kind::missing_queue) {
      facts.fault = explain_sqs_fault(*unread, target, url);
      facts.missing = true;
    }
    return facts;
  }
};

Result<> probe_queues(const SqsConfig& config, const std::vector<std::string>& topics,
                      SqsFacts& facts) {
  SqsProbe probe;
  OUTRIDER_TRY(probe.target, SqsTarget::of(config));
  probe.target.config.timeout_ms = std::min(config.timeout_ms, kProbeTimeoutMs);
  facts.endpoint = probe.target.endpoint;
  facts.region = probe.target.region;
  facts.fifo = probe.target.fifo;
  OUTRIDER_TRY(probe.authorities, prepare_sqs_calls());
  OUTRIDER_TRY(probe.credentials, await_credentials(probe.target));

  std::set<std::string> urls;
  if (!probe.target.per_topic) urls.insert(config.queue_url);
  for (const std::string& topic : topics) {
    if (std::optional<std::string> url = probe.target.queue_url(topic)) {
      urls.insert(std::move(*url));
    } else {
      facts.queues.push_back({topic, sqs_name_too_long(topic)});
    }
  }
  if (urls.empty()) {
    OUTRIDER_TRY(probe.look_at(probe.target.login_queue_url()));
  }
  for (const std::string& url : urls) {
    OUTRIDER_TRY(SqsQueueFacts queue, probe.look_at(url));
    facts.queues.push_back(std::move(queue));
  }
  return {};
}

}  // namespace

SqsFacts probe_sqs(const SqsConfig& config, const std::vector<std::string>& topics) {
  SqsFacts facts;
  if (Result<> probed = probe_queues(config, topics, facts); !probed) {
    facts.unreachable = std::move(probed).error();
  }
  return facts;
}

}  // namespace outrider
