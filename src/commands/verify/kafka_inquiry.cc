#include "commands/verify/kafka_inquiry.h"

#include <fmt/format.h>

#include <functional>
#include <utility>

#include "base/spill_directory.h"
#include "base/text.h"
#include "commands/shared/database/admin_session.h"
#include "commands/verify/packing.h"
#include "commands/verify/receipt_check.h"
#include "core/route/outbox_layout.h"
#include "postgres/snapshot/row_identity.h"

namespace outrider {
namespace {

verify::Options options_of(KafkaInquiry::Question question, std::chrono::seconds timeout) {
  verify::Options options;
  options.scope = std::move(question.scope);
  options.ignores_slot = question.ignores_slot;
  options.allow_compacted = question.sends_to_compacted;
  options.republish_missing = true;
  options.spill_directory = spill_directory();
  options.wait_seconds = options.timeout_seconds = timeout.count();
  return options;
}

const char* undecided_clause(verify::Verdict verdict) {
  using verify::Reason;
  switch (verdict.reason) {
    case Reason::retention:
      return "the topic's retention may have removed their records";
    case Reason::compaction:
    case Reason::unknown_policy:
      return "compaction may have removed their records";
    case Reason::open_transaction:
      return "an open transaction hides the end of their topic";
    case Reason::unmappable:
      return "they cannot be routed with this configuration";
    case Reason::perhaps_discarded:
      return "events with their ids were discarded";
    case Reason::not_in_topic:
      return "they were acknowledged, but are not in their topic";
    case Reason::key:
    case Reason::value:
    case Reason::headers:
      return "the records with their ids differ from them";
    case Reason::backlog:
    case Reason::snapshot:
    case Reason::no_slot:
      return "the relay has not caught up";
    default:
      return "they may be older than the pipeline, or have got new ids";
  }
}

std::string found_receipts_sql(const TableReceipts& receipts, const PagedTable& table,
                               const std::vector<std::string>& identities) {
  const std::string rows = fmt::format(
      R"(SELECT {second} AS second, {hash} AS hash
FROM (SELECT * FROM {table} WHERE ({columns}) IN (({identities}))) o
WHERE {unsent})",
      fmt::arg("second", receipts.definition.second_sql()),
      fmt::arg("hash", receipts.definition.hash_sql()), fmt::arg("table", receipts.outbox),
      fmt::arg("columns", join(identity_columns(table), ",")),
      fmt::arg("identities", join(identities, "),(")), fmt::arg("unsent", receipts.unsent_sql()));
  return receipts.insert_sql('s', rows);
}

}  // namespace

KafkaInquiry::KafkaInquiry(const PipelineConfig& config, Question question,
                           verify::Activity& activity, Log& log, std::chrono::seconds timeout)
    : config_(config),
      activity_(activity),
      options_(options_of(std::move(question), timeout)),
      check_(config, options_, activity),
      missing_(config, options_, activity, log),
      delivered_(options_.spill_directory, [&activity] { return activity.advance(0); }) {}

Result<KafkaInquiry::Answer> KafkaInquiry::ask() {
  activity_.begin("asking Kafka which rows it has");
  activity_.hold_step(true);
  const Result<> compared = compare();
  activity_.hold_step(false);
  activity_.clear_progress();
  if (!compared && compared.error().kind != ErrorKind::configuration) return fail(compared.error());
  Trouble obstacle = compared ? Trouble() : compared.error();
  for (const auto& [table, why] : check_.scanned().unchecked) {
    if (!obstacle && options_.scope.contains(table)) obstacle = why;
  }
  if (obstacle) {
    answer_.why_undecided = obstacle->message;
    answer_.is_whole = false;
  }
  answer_.held_back = missing_.counts().held_back;
  return answer_;
}

Result<> KafkaInquiry::compare() {
  OUTRIDER_TRY(check_.gather());
  const auto other = [this](const verify::Row& row, verify::Verdict verdict,
                            const verify::Mismatch&,
                            const EventFacts&) { return take_other(row, verdict); };
  return check_.finish(other, std::bind_front(&KafkaInquiry::take_delivered, this));
}

Result<> KafkaInquiry::take_delivered(const verify::Row& row) {
  ++answer_.delivered;
  return delivered_.add(verify::Packer().ordered(row.facts.table).text(row.identity).bytes());
}

Result<> KafkaInquiry::take_other(const verify::Row& row, verify::Verdict verdict) {
  using verify::Status;
  if (verdict.status == Status::duplicate) return {};  // It was found, too.
  if (verdict.status == Status::dead_lettered || verdict.status == Status::discarded) {
    return take_delivered(row);
  }
  const verify::TopicState* const topic = check_.topic_of(row);
  const bool may_compact = topic != nullptr && topic->may_compact();
  answer_.meets_compaction |= may_compact;
  const auto scoped =
      options_.scope.find(quote_table_name(check_.scanned().tables[row.facts.table].name));
  const bool is_bounded = scoped != options_.scope.end() && scoped->second.is_bounded;
  if (verdict.status == Status::missing && (is_bounded || !check_.precedes_found_rows(row))) {
    return missing_.consider(row, verdict, may_compact);
  }
  if (answer_.undecided++ == 0) answer_.why_undecided = undecided_clause(verdict);
  return {};
}

Result<> KafkaInquiry::write_receipts() {
  if (answer_.delivered == 0) return {};
  activity_.begin("writing receipts for the rows that Kafka has", answer_.delivered);
  verify::Database database(activity_, config_.source, config_.source.dsn, "source.dsn");
  OUTRIDER_TRY(const ReceiptState state, verify::read_usable_receipts(config_, database));
  OUTRIDER_TRY(const auto session,
               open_dsn(config_.source.dsn, {.application_name = "outrider_receipts"}));
  std::uint32_t index = 0;
  std::vector<std::string> identities;
  const auto write_batch = [&]() -> Result<> {
    const std::vector<std::string> batch = std::exchange(identities, {});
    const PagedTable& table = check_.scanned().tables[index];
    if (const std::optional<TableReceipts> receipts = state.receipts_of(table.name)) {
      OUTRIDER_TRY(session->query(found_receipts_sql(*receipts, table, batch)));
    }
    OUTRIDER_TRY(activity_.advance(batch.size()));
    return activity_.wait(MonoTime{});
  };
  const auto collect = [&](std::string_view bytes) -> Result<> {
    verify::Unpacker entry(bytes);
    const std::uint32_t next = entry.ordered();
    if (!identities.empty() &&
        (next != index || identities.size() == verify::Resender::kBatchRows)) {
      OUTRIDER_TRY(write_batch());
    }
    index = next;
    identities.emplace_back(entry.text());
    return {};
  };
  OUTRIDER_TRY(delivered_.drain(collect));
  OUTRIDER_TRY(write_batch());
  activity_.clear_progress();
  return {};
}

Result<verify::ResendCounts> KafkaInquiry::send_missing() {
  OUTRIDER_TRY(missing_.run(check_.scanned().tables, check_.scanned().listed));
  return missing_.counts();
}

}  // namespace outrider
