#include "commands/verify/relay_state.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>

#include "base/hex.h"
#include "core/route/outbox_layout.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/checkpoints/checkpoint_contents.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/polling_sql.h"
#include "service/admin/event_answer.h"
#include "service/pipeline/pipeline.h"
#include "sinks/kafka/checkpoints/position_search.h"

namespace outrider::verify {
namespace {

constexpr std::uint32_t kLettersPerPage = 1'000;

constexpr char kSystemIdSql[] = "SELECT system_identifier AS id FROM pg_control_system()";

constexpr char kLetterTableSql[] =
    R"(SELECT has_schema_privilege(n.oid, 'USAGE')
  AND has_table_privilege(c.oid, 'SELECT') AS readable
FROM pg_class c
JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE n.nspname = 'outrider' AND c.relname = 'dead_letters')";

std::string_view last_header(const KafkaRecord& record, std::string_view name) {
  const auto found = std::find_if(record.headers.rbegin(), record.headers.rend(),
                                  [name](const RecordHeader& each) { return each.name == name; });
  return found == record.headers.rend() ? std::string_view() : found->value.value_or("");
}

}  // namespace

Result<RelayProgress> RelayState::await_progress() {
  using State = RelayProgress::State;
  if (polls(config_)) return RelayProgress{State::polling, kUnprocessed};
  OUTRIDER_TRY(const RelayProgress slot, await_slot());
  if (kafka_ == nullptr) return slot;
  // Check for a pending initial snapshot only after reading the slot. A relay stores that state in
  // its checkpoint before it creates the slot, so in this order the snapshot cannot be missed.
  OUTRIDER_TRY(const bool snapshot, snapshot_is_due(slot.state != State::no_slot));
  return snapshot ? RelayProgress{State::snapshot, 0} : slot;
}

Result<RelayProgress> RelayState::await_slot() {
  using State = RelayProgress::State;
  activity_.begin("waiting for slot " + config_.source.slot);
  OUTRIDER_TRY(const QueryResult end, database_.query(kLastRecordEndSql));
  const std::string sql = fmt::format(
      R"(SELECT active, catalog_xmin,
  txid_snapshot_xmax(txid_current_snapshot()) AS next_xid,
  confirmed_flush_lsn >= {end} AS caught_up
FROM pg_replication_slots
WHERE database = current_database()
  AND wal_status IS DISTINCT FROM 'lost'
  AND slot_name = {slot})",
      fmt::arg("end", quote_literal(end.text(0, "lsn"))),
      fmt::arg("slot", quote_literal(config_.source.slot)));
  const MonoTime deadline = activity_.now().mono + std::chrono::seconds(options_.wait_seconds);
  for (;;) {
    OUTRIDER_TRY(const QueryResult slot, database_.query(sql));
    if (slot.rows.empty()) return RelayProgress{State::no_slot};
    if (slot.is_true(0, "caught_up")) return RelayProgress{State::caught_up};
    // PostgreSQL advances the slot's catalog_xmin past a transaction only after the relay has
    // confirmed its commit, so only rows from catalog_xmin on can still be unsent.
    const std::optional<std::int64_t> xid = slot.number(0, "catalog_xmin");
    const std::uint32_t pending_from =
        xid ? write_order_of(static_cast<std::uint32_t>(*xid), scanned_.xid_base) : 0;
    if (scanned_.last_write_order < pending_from || !slot.is_true(0, "active") ||
        activity_.now().mono >= deadline) {
      return RelayProgress{
          State::behind, pending_from,
          write_order_of(static_cast<std::uint32_t>(slot.number(0, "next_xid").value_or(0)),
                         scanned_.xid_base)};
    }
    OUTRIDER_TRY(activity_.wait());
  }
}

Result<std::optional<StoredPosition>> RelayState::stored_position() {
  std::optional<StoredPosition> stored;
  if (config_.delivery.witness || config_.delivery.guarantee == Delivery::exactly_once) {
    OUTRIDER_TRY(const QueryResult rows, database_.query("SELECT current_database() AS name"));
    SlotIdentity identity;
    identity.database = rows.text(0, "name");
    identity.slot = config_.source.slot;
    if (!config_.source.name.empty()) {
      OUTRIDER_TRY(const QueryResult system, database_.query(kSystemIdSql));
      identity.system_id = system.text(0, "id");
    }
    PositionSearch search(identity, config_.source.name);
    const RecordVisitor keep_newest = [&](const KafkaRecord& record, RecordPlace place) {
      return search.take(record.key.value_or(""), record.value, place.offset);
    };
    OUTRIDER_TRY(read_whole_topic(config_.delivery.position_topic, keep_newest));
    OUTRIDER_TRY(stored, search.checkpoint());
  }
  return stored;
}

Result<bool> RelayState::snapshot_is_due(bool has_slot) {
  OUTRIDER_TRY(const std::optional<StoredPosition> stored, stored_position());
  if (stored) return !stored->point.snapshot.empty();
  return !has_slot && config_.source.snapshot != SnapshotMode::never;
}

Result<> RelayState::read_whole_topic(const std::string& topic, const RecordVisitor& visit) {
  // No row can be classified until the checkpoint and dead-letter topics are fully read, so wait at
  // least --timeout for their open transactions, even if --wait is shorter.
  Options patient = options_;
  patient.wait_seconds = std::max(options_.wait_seconds, options_.timeout_seconds);
  OUTRIDER_TRY(const auto states, scan_topics({topic}, patient, *kafka_, activity_, visit));
  for (const PartitionState& partition : states.front().partitions) {
    if (partition.blocked) {
      return fail(ErrorKind::transient,
                  "an open transaction hides the end of topic \"" + topic + "\"",
                  "raise --wait above the timeout of that transaction, or run the command later");
    }
  }
  return {};
}

Result<> RelayState::read_dead_letters(const LetterVisitor& visit) {
  activity_.begin("reading dead letters");
  for (std::uint32_t i = 0; polls(config_) && i < scanned_.tables.size(); ++i) {
    // Ignore the error if a table matched by a name pattern was dropped or cannot be polled. Its
    // unprocessed rows then count as not yet relayed.
    const Result<> read = read_polled_letters(i, visit);
    const bool of_table =
        database_.refused() || (!read && read.error().kind == ErrorKind::configuration);
    if (i < scanned_.listed || !of_table) OUTRIDER_TRY(read);
  }
  if (polls(config_)) return {};
  const DeadLetterConfig& letters = config_.dead_letters;
  Database separate(activity_, config_.source, letters.dsn, "dead_letters.dsn");
  OUTRIDER_TRY(read_letter_table(letters.dsn.empty() ? database_ : separate, visit));
  return read_letter_topic(visit);
}

// Reads outrider.dead_letters even if the pipeline no longer uses it: older entries may remain.
Result<> RelayState::read_letter_table(Database& database, const LetterVisitor& visit) {
  OUTRIDER_TRY(const QueryResult table, database.query(kLetterTableSql));
  if (table.rows.empty()) return {};
  if (!table.is_true(0, "readable")) {
    if (!needs_dead_letter_table(config_)) return {};
    return fail(ErrorKind::configuration, "this role may not read outrider.dead_letters",
                "grant it USAGE on schema outrider and SELECT on that table");
  }
  std::string of_id;
  if (const std::string& key = options_.event_key; options_.event_ids) {
    const auto bytes = [](const std::string& text) {
      return "decode('" + to_hex(text) + "', 'hex')";
    };
    of_id = key.empty() ? " AND " + has_event_id_sql(*options_.event_ids)
                        : " AND aggregate_id IN (" + join(spellings_of(key), ", ", bytes) + ")";
  }
  for (std::string after = "0";;) {
    const std::string sql = fmt::format(
        R"(SELECT number,
  encode(table_name, 'hex') AS name,
  encode(event_id, 'hex') AS id,
  reason, attempts,
  encode(message, 'hex') AS error
FROM outrider.dead_letters
WHERE slot = {slot}{of_id} AND number > {after}
ORDER BY number
LIMIT {limit})",
        fmt::arg("slot", quote_literal(config_.source.slot)), fmt::arg("of_id", of_id),
        fmt::arg("after", quote_literal(after)), fmt::arg("limit", kLettersPerPage));
    OUTRIDER_TRY(const QueryResult page, database.query(sql));
    for (std::size_t i = 0; i < page.rows.size(); ++i) {
      const Letter letter{from_hex(page.text(i, "name")),
                          from_hex(page.text(i, "id")),
                          page.number(i, "number"),
                          page.text(i, "reason"),
                          from_hex(page.text(i, "error")),
                          options_.event_key,
                          page.number(i, "attempts").value_or(0)};
      OUTRIDER_TRY(visit(letter));
      after = page.text(i, "number");
    }
    if (page.rows.size() < kLettersPerPage) return {};
  }
}

Result<> RelayState::read_letter_topic(const LetterVisitor& visit) {
  if (kafka_ == nullptr || config_.dead_letters.topic.empty()) return {};
  return read_whole_topic(config_.dead_letters.topic, [&](const KafkaRecord& record, RecordPlace) {
    const auto header = [&record](const std::string& name) {
      return std::string(last_header(record, "outrider.dead_letter." + name));
    };
    return visit({header("table"),
                  header("event_id"),
                  {},
                  header("reason"),
                  header("message"),
                  header("aggregate_id")});
  });
}

Result<EventFacts> RelayState::read_discards(const DiscardVisitor& visit) {
  EventFacts unlisted;
  // The retention of a dead-letter topic may have removed a letter.
  if (config_.dead_letters.topic.empty()) unlisted.letter = EventFacts::Letter::none;
  const SecretText& dsn = discards_dsn(config_);
  Database separate(activity_, config_.source, dsn, "dead_letters.dsn");
  Database& database = &dsn == &config_.source.dsn ? database_ : separate;
  OUTRIDER_TRY(const QueryResult found, database.query(DiscardAccess::sql()));
  const DiscardAccess access = DiscardAccess::of(found);
  if (access.is_readable || !(polls(config_) || needs_dead_letter_table(config_))) {
    unlisted.discarded = EventFacts::Discarded::no;
  } else if (access.exists && options_.republish_missing && options_.scope.empty()) {
    return fail(ErrorKind::configuration,
                "this role may not read outrider.discards, so a discarded event could be sent",
                "grant it USAGE on schema outrider and SELECT on that table");
  }
  if (!access.is_readable) return unlisted;
  OUTRIDER_TRY(const TableRule tables, TableRule::create(config_.outbox));
  const std::string wanted = options_.event_ids ? has_event_id_sql(*options_.event_ids) : "true";
  for (std::string rest = "true";;) {
    OUTRIDER_TRY(const QueryResult page,
                 database.query(discards_page_sql(config_.source.slot, wanted + " AND " + rest)));
    for (const Discard& discard : take_discards(page, tables)) OUTRIDER_TRY(visit(discard));
    if (page.rows.size() < kDiscardsPerPage) return unlisted;
    rest = page.text(page.rows.size() - 1, "rest");
  }
}

Result<EventFacts> RelayState::read_set_aside(const SetAsideVisitor& visit) {
  using Kind = SetAside::Kind;
  std::map<std::string, std::uint32_t> numbers;
  for (std::uint32_t i = 0; i < scanned_.tables.size(); ++i) {
    numbers.emplace(quote_table_name(scanned_.tables[i].name), i);
  }
  const auto take_letter = [&](const Letter& letter) {
    const auto table = numbers.find(letter.table);
    return table == numbers.end() ? Result<>() : visit(table->second, letter.event_id, {});
  };
  OUTRIDER_TRY(read_dead_letters(take_letter));
  return read_discards([&](const Discard& discard) -> Result<> {
    if (const auto table = numbers.find(discard.table); table != numbers.end()) {
      return visit(table->second, discard.event_id,
                   {discard.is_resent ? Kind::resend : Kind::discard, discard.time_ms});
    }
    if (discard.is_placed || discard.is_resent) return {};
    for (const auto& [name, table] : numbers) {
      OUTRIDER_TRY(visit(table, discard.event_id, {Kind::unplaced_discard}));
    }
    return {};
  });
}

Result<> RelayState::read_polled_letters(std::uint32_t index, const LetterVisitor& visit) {
  const PipelineConfig native = with_native_columns(config_);
  const QualifiedName& name = scanned_.tables[index].name;
  OUTRIDER_TRY(const QueryResult columns, database_.query(polled_table_sql(name)));
  OUTRIDER_TRY(const PolledTable table, take_polled_table(columns, name, native));
  const PollingSql sql(table, native.source, native.dead_letters.max_attempts);
  for (std::int64_t after = std::numeric_limits<std::int64_t>::min();;) {
    OUTRIDER_TRY(const QueryResult page, database_.query(sql.refused({}, after, kLettersPerPage)));
    for (std::size_t i = 0; i < page.rows.size(); ++i) {
      after = page.number(i, "number").value_or(after);
      // A row that awaits a retry is not a dead letter.
      if (page.value(i, "retry_after")) continue;
      // last_error has the form "reason: message".
      const std::string error = page.text(i, "last_error");
      const auto reason = parse_dead_letter_reason(error.substr(0, error.find(':')));
      const Letter letter{quote_table_name(name),
                          page.text(i, "event_id"),
                          after,
                          to_string(reason.value_or(DeadLetterReason::refused)),
                          error,
                          page.text(i, "aggregate_id")};
      OUTRIDER_TRY(visit(letter));
    }
    if (page.rows.size() < kLettersPerPage) return {};
  }
}

}  // namespace outrider::verify
