// Doctor checks 80 to 82: the login to SQS, the queues, and their ordering guarantees.
#include "sinks/sqs/doctor.h"

#include <poll.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/json.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "sinks/sqs/sqs_call.h"

namespace outrider {
namespace {

constexpr std::int64_t kProbeTimeoutMs = 10'000;

struct SqsQueueFacts {
  std::string name;
  std::optional<Error> fault = {};
  bool missing = false;
  /// The queue's MaximumMessageSize; unset if its attributes cannot be read.
  std::optional<std::int64_t> message_bytes_max = {};
};

struct SqsFacts {
  /// Why SQS cannot be used: no response, invalid settings or a refused login.
  std::optional<Error> unreachable = {};
  std::string endpoint;
  std::string region;
  bool fifo = false;
  bool one_group = false;
  std::vector<SqsQueueFacts> queues;
};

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

/// Tests the login and the queues. `topics` is needed only if each topic has its own queue.
Result<> probe_queues(const SqsConfig& config, const std::vector<std::string>& topics,
                      SqsFacts& facts) {
  SqsProbe probe;
  OUTRIDER_TRY(probe.target, SqsTarget::of(config));
  probe.target.config.timeout_ms = std::min(config.timeout_ms, kProbeTimeoutMs);
  facts.endpoint = probe.target.endpoint;
  facts.region = probe.target.region;
  facts.fifo = probe.target.fifo;
  facts.one_group = !config.message_group_id.empty();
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

Outcome sqs_login(const SqsFacts& in) {
  if (const std::optional<Error>& error = in.unreachable) {
    Outcome outcome = failed_with_hint(*error);
    if (!error->code.empty()) outcome.found += " (" + error->code + ")";
    return outcome;
  }
  return passed(in.endpoint + " takes requests signed for " + in.region);
}

std::string create_queue_command(const SqsFacts& in, const SqsQueueFacts& queue) {
  return "aws sqs create-queue --endpoint-url " + shell_word(in.endpoint) + " --region " +
         in.region + " --queue-name " + queue.name +
         (in.fifo ? " --attributes FifoQueue=true" : "");
}

Outcome sqs_queues(const SqsFacts& in) {
  if (in.unreachable) return skipped("not checked: SQS was not reached (check 80)");
  if (in.queues.empty()) return skipped("no topic is known yet; name some with --topic");
  std::vector<std::string> found;
  std::vector<std::string> faults;
  std::vector<std::string> commands;
  Fix fix;
  for (const SqsQueueFacts& queue : in.queues) {
    const std::optional<std::int64_t>& limit = queue.message_bytes_max;
    found.push_back(
        "queue \"" + queue.name + "\"" +
        (limit ? " takes messages of up to " + bytes_words(*limit) : " is not refused"));
    if (!queue.fault) continue;
    faults.push_back(queue.fault->message);
    if (queue.missing) {
      commands.push_back(create_queue_command(in, queue));
    } else {
      fix.note = queue.fault->hint;
    }
  }
  if (faults.empty()) return passed(join(found, "; "));
  if (!commands.empty()) fix = {FixKind::shell, join(commands, " && "), fix.note};
  return {Verdict::fail, join(faults, "; "), fix};
}

Outcome sqs_order(const SqsFacts& in) {
  if (in.endpoint.empty()) return skipped("not checked: the settings are wrong (check 80)");
  if (!in.fifo) {
    return {Verdict::warn,
            "a standard queue keeps no order and removes no duplicates",
            {FixKind::none, {}, "use a FIFO queue if consumers need the order of each key"}};
  }
  return passed(in.one_group ? "FIFO, with one group and so one message at a time"
                             : "FIFO, with a group for each key");
}

constexpr SinkCheck<SqsFacts> kSqsRows[] = {
    {80, "SQS", "login", sqs_login},
    {81, "SQS", "queues", sqs_queues},
    {82, "SQS", "order", sqs_order},
};

}  // namespace

std::vector<Check> list_sqs_checks() { return list_checks<SqsFacts>(kSqsRows); }

std::vector<Check> run_sqs_checks(const SinkQuestion& question) {
  SqsFacts facts;
  if (Result<> probed = probe_queues(question.pipeline.sqs, question.all_topics(), facts);
      !probed) {
    facts.unreachable = std::move(probed).error();
  }
  return evaluate_checks<SqsFacts>(kSqsRows, facts);
}

}  // namespace outrider
