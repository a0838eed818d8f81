// Doctor checks 80 to 82: the login to SQS, the queues, and their ordering guarantees.
#include "sinks/sqs/doctor.h"

#include <array>

#include "outrider/base/text.h"

namespace outrider {
namespace {

Outcome sqs_login(const SqsDoctorInput& in) {
  if (const std::optional<Error>& error = in.sqs.unreachable) {
    Outcome outcome = failed_with_hint(*error);
    if (!error->code.empty()) outcome.found += " (" + error->code + ")";
    return outcome;
  }
  return passed(in.sqs.endpoint + " takes requests signed for " + in.sqs.region);
}

std::string create_queue_command(const SqsDoctorInput& in, const SqsQueueFacts& queue) {
  return "aws sqs create-queue --endpoint-url " + shell_word(in.sqs.endpoint) + " --region " +
         in.sqs.region + " --queue-name " + queue.name +
         (in.sqs.fifo ? " --attributes FifoQueue=true" : "");
}

Outcome sqs_queues(const SqsDoctorInput& in) {
  if (in.sqs.unreachable) return skipped("not checked: SQS was not reached (check 80)");
  if (in.sqs.queues.empty()) return skipped("no topic is known yet; name some with --topic");
  std::vector<std::string> found;
  std::vector<std::string> faults;
  std::vector<std::string> commands;
  Fix fix;
  for (const SqsQueueFacts& queue : in.sqs.queues) {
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

Outcome sqs_order(const SqsDoctorInput& in) {
  if (in.sqs.endpoint.empty()) return skipped("not checked: the settings are wrong (check 80)");
  if (!in.sqs.fifo) {
    return {Verdict::warn,
            "a standard queue keeps no order and removes no duplicates",
            {FixKind::none, {}, "use a FIFO queue if consumers need the order of each key"}};
  }
  return passed(in.pipeline.sqs.message_group_id.empty()
                    ? "FIFO, with a group for each key"
                    : "FIFO, with one group and so one message at a time");
}

constexpr std::array kSqsRows = {
    SqsCheck{80, "SQS", "login", sqs_login},
    SqsCheck{81, "SQS", "queues", sqs_queues},
    SqsCheck{82, "SQS", "order", sqs_order},
};

}  // namespace

std::span<const SqsCheck> sqs_checks() { return kSqsRows; }

SqsDoctorInput read_sqs(const SinkQuestion& question) {
  return {question.pipeline, probe_sqs(question.pipeline.sqs, question.all_topics())};
}

}  // namespace outrider
