#include "core/relay/letter_records.h"

#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "core/relay/annotations.h"
#include "core/route/raw_row.h"

namespace outrider {
namespace {

constexpr std::size_t kLayoutsMax = 256;
/// Layout ids of stored rows; the decoders count from 1.
constexpr std::uint64_t kStoredLayouts = 1ULL << 63;

Result<> check_outcome(MapOutcome outcome, bool message) {
  if (outcome == MapOutcome::event) {
    return {};
  }
  if (outcome == MapOutcome::filtered) {
    return fail(ErrorKind::poison, "the pipeline's filter does not select the event's type",
                "change filter.include or filter.exclude, or discard the dead letter");
  }
  if (!message) {
    return fail(ErrorKind::poison, "the row's table is no longer an outbox table",
                "list the table in outbox.tables, or discard the dead letter");
  }
  if (outcome == MapOutcome::annotation) {
    return fail(ErrorKind::poison, "the message annotates a transaction that is over",
                "discard the dead letter");
  }
  return fail(ErrorKind::poison, "messages of that prefix are no longer treated as events",
              "list the prefix in outbox.messages.prefixes, or discard the dead letter");
}

}  // namespace

Record record_of(const StoredLetter& letter) {
  Record record;
  record.topic = letter.topic;
  if (letter.key) record.key = *letter.key;
  if (letter.value) record.value = *letter.value;
  for (const auto& [name, value] : letter.headers) {
    record.headers.push_back(
        {name, value ? std::optional<std::string_view>(*value) : std::nullopt});
  }
  record.timestamp_ms = letter.timestamp_ms;
  record.committed_ms =
      std::chrono::floor<std::chrono::milliseconds>(letter.commit_time).time_since_epoch().count();
  record.partition = letter.partition;
  return record;
}

Result<> LetterRecords::complete(StoredLetter& letter) {
  if (letter.mapped) return {};
  OUTRIDER_TRY(const std::unique_ptr<RawRow> raw, RawRow::decode(letter.raw_row));
  const RowContext context{0, letter.row.commit_lsn, letter.commit_time, letter.row.index};
  const std::optional<LogicalMessage>& message = raw->message();
  MappedRow mapped;
  Result<MapOutcome> outcome =
      message ? mapper_.map_message(*message, context, mapped)
              : mapper_.map(raw->insert(layout_of(raw->relation())), context, mapped);
  Record& record = mapped.record;
  letter.topic = record.topic;
  if (!outcome) return fail(std::move(outcome).error());
  OUTRIDER_TRY(check_outcome(*outcome, message.has_value()));
  put_annotations(raw->annotations(), record);
  letter.key = record.key;
  letter.value = record.value;
  letter.headers.clear();
  for (const RecordHeader& header : record.headers) {
    letter.headers.emplace_back(header.name, header.value);
  }
  letter.timestamp_ms = record.timestamp_ms;
  letter.partition = record.partition;
  letter.mapped = true;
  return {};
}

std::string_view LetterRecords::topic_of(StoredLetter& letter) {
  static_cast<void>(complete(letter));  // A fault is met again when the letter is to be sent.
  return letter.topic;
}

std::uint64_t LetterRecords::layout_of(const Relation& relation) {
  std::string columns = relation.name.schema + '.' + relation.name.table;
  for (const Column& column : relation.columns) {
    columns += '\n' + column.name + ' ' + std::to_string(column.type_oid);
  }
  if (layouts_.size() >= kLayoutsMax) layouts_.clear();
  const auto [at, added] = layouts_.emplace(std::move(columns), kStoredLayouts | next_layout_);
  if (added) ++next_layout_;
  return at->second;
}

}  // namespace outrider
