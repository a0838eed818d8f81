#include "commands/verify/topic_check.h"

#include <chrono>
#include <optional>
#include <utility>

#include "base/parse_number.h"
#include "base/text.h"
#include "commands/verify/receipt_check.h"
#include "core/route/outbox_layout.h"
#include "sinks/kafka/pipeline_settings.h"

namespace outrider::verify {

TopicCheck::TopicCheck(const PipelineConfig& config, const Options& options, Activity& activity)
    : config_(config),
      options_(options),
      activity_(activity),
      comparison_(options.spill_directory,
                  [&activity](std::uint64_t done) { return activity.advance(done); }) {}

// Reads the slot, the dead letters and Kafka in that order, so that a running relay cannot make an
// event look missing. Events move in the same direction (WAL, perhaps the dead-letter queue, then
// Kafka), and are durable in the next store before they leave the previous one.
Result<> TopicCheck::gather() {
  // Without outbox tables, all events are logical decoding messages, which leave no rows to
  // compare.
  if (config_.outbox.tables.empty()) return {};
  activity_.begin("connecting");
  OUTRIDER_TRY(const ProducerSettings settings, producer_settings(config_));
  OUTRIDER_TRY(auto kafka, KafkaReader::connect(settings, options_, activity_));
  std::optional<Database> database(std::in_place, activity_, config_.source, config_.source.dsn,
                                   "source.dsn");
  OUTRIDER_TRY(receipts_, read_usable_receipts(config_, *database));
  const KnownRows known = about_receipts(receipts_, second_and_hash_sql);
  kafka.reset();  // Disconnect from Kafka for the table scan, during which the login could expire.
  // Ignore schema ids if schema_registry.version is "latest", since the version in use when a row
  // was sent is unknown.
  const SchemaRegistryConfig& schemas = config_.schema_registry;
  if (schemas.framing != Framing::none && schemas.version == "latest") {
    comparison_.ignore_schema_ids();
  }
  Row added;
  const RowVisitor add_row = [&](const Row& row, const KafkaRecord* record) {
    added = row;
    if (const std::vector<std::string_view> words = split_at(row.known, ' '); words.size() == 2) {
      added.facts.receipt_second = parse_number(words[0]).value_or(kUndated);
      added.facts.receipt_hash = parse_number(words[1]).value_or(0);
    }
    return comparison_.add_row(added, record);
  };
  OUTRIDER_TRY(scanned_, scan_tables(config_, options_, known, *database, activity_, add_row));
  OUTRIDER_TRY(kafka, KafkaReader::connect(settings, options_, activity_));
  RelayState relay(config_, options_, scanned_, *database, kafka.get(), activity_);
  if (!options_.ignores_slot) {
    OUTRIDER_TRY(progress_, relay.await_progress());
  }
  OUTRIDER_TRY(const QueryResult clock, database->query("SELECT clock_timestamp() AS now"));
  receipts_until_ = clock.text(0, "now");
  OUTRIDER_TRY(const EventFacts unlisted,
               relay.read_set_aside(std::bind_front(&Comparison::add_set_aside, &comparison_)));
  comparison_.set_unlisted(unlisted);
  database.reset();
  const RecordVisitor add = std::bind_front(&Comparison::add_record, &comparison_);
  const Shortcut shortcut{scanned_.topics_since_ms, [this] { return lacking_topics(); }};
  OUTRIDER_TRY(topics_, scan_topics(scanned_.topics, options_, *kafka, activity_, add, shortcut));
  return {};
}

Result<std::set<std::uint32_t>> TopicCheck::lacking_topics() {
  activity_.begin("comparing", comparison_.size());
  std::set<std::uint32_t> topics;
  const auto take = [&](const Row& row, const Mismatch& mismatch, const EventFacts& aside) {
    const Status status =
        judge(row.facts, mismatch.kind, {.progress = progress_, .aside = aside}).status;
    // A slot shows only that a row may be unsent, where polling's mark shows that it is.
    const bool may_be_sent =
        status == Status::not_yet_relayed && progress_.state != RelayProgress::State::polling;
    if (row.facts.topic != kNoTopic &&
        (status == Status::undecidable || status == Status::differing || may_be_sent)) {
      topics.insert(row.facts.topic);
    }
    return Result<>();
  };
  OUTRIDER_TRY(comparison_.finish(take));
  return topics;
}

Result<> TopicCheck::finish(const Visitor& visit, const Comparison::FoundVisitor& found) {
  activity_.begin("comparing", comparison_.size());
  const auto take = [&](const Row& row, const Mismatch& mismatch, const EventFacts& aside) {
    return judge_row(row, mismatch, aside, visit);
  };
  return comparison_.finish(take, found);
}

Result<> TopicCheck::judge_row(const Row& row, const Mismatch& mismatch, const EventFacts& aside,
                               const Visitor& visit) {
  const auto now = std::chrono::floor<std::chrono::milliseconds>(activity_.now().wall);
  const Circumstances known{topic_of(row), progress_, aside, comparison_.first_delivered(),
                            now.time_since_epoch().count()};
  Verdict verdict = judge(row.facts, mismatch.kind, known);
  // Both compaction and transactions leave offset gaps. Telling them apart takes a second read of
  // the topics, so do that only once, and only if a row's result depends on it.
  if ((verdict.reason == Reason::compaction || verdict.reason == Reason::unknown_policy) &&
      !std::exchange(are_transactions_ruled_out_, true)) {
    OUTRIDER_TRY(const ProducerSettings settings, producer_settings(config_));
    OUTRIDER_TRY(rule_out_transactions(topics_, settings, options_, activity_));
    activity_.begin("comparing");
    verdict = judge(row.facts, mismatch.kind, known);
  }
  return visit(row, verdict, mismatch, facts_of(row.facts, known));
}

const TopicState* TopicCheck::topic_of(const Row& row) const {
  return row.facts.topic == kNoTopic ? nullptr : &topics_[row.facts.topic];
}

bool TopicCheck::precedes_found_rows(const Row& row) const {
  const std::optional<std::uint32_t> first = comparison_.first_delivered();
  return !first || row.facts.write_order < *first;
}

Totals TopicCheck::totals() const {
  return {
      scanned_.rows, scanned_.skipped, comparison_.delivered(), comparison_.spilled_bytes(), {}};
}

}  // namespace outrider::verify
