// Imports the settings of Debezium Server's SQS sink (SqsChangeConsumer), which sends to one queue,
// and on a FIFO queue uses one message group.
#include "formats/debezium/import/import_sink.h"

namespace outrider {
namespace {

std::string sqs_value(const ImportDraft& draft, const char* name) {
  return draft.value_of(std::string(kSqsPrefix) + name);
}

bool names_fifo_queue(const ImportDraft& draft) {
  return sqs_value(draft, "queue.url").ends_with(".fifo");
}

KeyVerdict take_queue_url(ImportDraft& draft, const std::string& value) {
  draft.yaml.set_text("sqs.queue_url", value, "queue.url");
  return refuse_placeholders(draft, value);
}

KeyVerdict take_message_group(ImportDraft& draft, const std::string& value) {
  if (!names_fifo_queue(draft)) return {kIgnored, "the queue is no FIFO queue"};
  draft.yaml.set_text("sqs.message_group_id", value, "fifo.message.group.id");
  if (value.empty()) return {kMapped, "is empty, so each key is a group of its own"};
  return {kHonoured,
          "all events are in one group, as with Debezium Server, and go one at a time; if the "
          "order of each key is enough, set debezium.sink.sqs.fifo.message.group.id to nothing",
          true};
}

constexpr KeyRule kSqsKeys[] = {
    custom_key("queue.url", kHonoured, "sqs.queue_url", take_queue_url),
    text_key("region", kHonoured, "sqs.aws_region"),
    text_key("endpoint", kHonoured, "sqs.endpoint"),
    text_key("credentials.profile", kHonoured, "sqs.aws_profile"),
    custom_key("fifo.message.group.id", kHonoured,
               "sqs.message_group_id, by default cdc-group; empty makes each key a group",
               take_message_group),
    custom_key("*", kIgnored, "is not a key that Debezium Server's sink reads", warn_of_key),
};

}  // namespace

std::span<const KeyRule> sqs_keys() { return kSqsKeys; }

void finish_sqs(ImportDraft& draft) {
  const std::string key = std::string(kSqsPrefix) + "fifo.message.group.id";
  if (names_fifo_queue(draft) && !draft.values.contains(key)) {
    draft.notices.push_back(take_message_group(draft, "cdc-group").note);
  }
}

}  // namespace outrider
