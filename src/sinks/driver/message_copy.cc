#include "sinks/driver/message_copy.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace outrider {

MessagePtr make_message(const Record& record, std::string identity, const RowDetails& row) {
  std::size_t size =
      record.topic.size() + record.key.value_or("").size() + record.value.value_or("").size();
  for (const RecordHeader& header : record.headers) {
    size += header.name.size() + header.value.value_or("").size();
  }
  const OutboxEvent& event = row.event;
  size += event.table.size() + event.event_id.size() + event.event_type.size() +
          event.aggregate_id.size();
  auto message = std::make_shared<Message>();
  message->identity = std::move(identity);
  message->bytes = std::make_unique_for_overwrite<char[]>(size);
  char* end = message->bytes.get();
  const auto keep = [&end](std::string_view& text) {
    const char* const begin = end;
    end = std::copy(text.begin(), text.end(), end);
    text = {begin, text.size()};
  };
  Record& own = message->record = record;
  own.value_movable = false;
  keep(own.topic);
  if (own.key) keep(*own.key);
  if (own.value) keep(*own.value);
  for (RecordHeader& header : own.headers) {
    keep(header.name);
    if (header.value) keep(*header.value);
  }
  message->row = row;
  keep(message->row.event.table);
  keep(message->row.event.event_id);
  keep(message->row.event.event_type);
  keep(message->row.event.aggregate_id);
  return message;
}

}  // namespace outrider
