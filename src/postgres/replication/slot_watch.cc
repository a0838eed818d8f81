#include "postgres/replication/slot_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "postgres/client/sql_text.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/client/sqlstate.h"

namespace outrider {
namespace {

constexpr int kHasConflicting = 160'000;
constexpr int kHasInvalidationReason = 170'000;
constexpr std::chrono::milliseconds kDelayWorthTelling{900};
constexpr std::chrono::minutes kDelayNoteInterval{1};

/// A negative number (safe_wal_size of a slot past its limit) is zero.
std::optional<std::uint64_t> amount(std::optional<std::int64_t> number) {
  return number ? std::optional(static_cast<std::uint64_t>(std::max<std::int64_t>(*number, 0)))
                : std::nullopt;
}

Lsn position(const std::string& text) { return Lsn::parse(text).value_or(Lsn()); }

}  // namespace

std::string slot_health_sql(const std::string& slot, int server_version,
                            std::string_view more_columns) {
  std::string reason = "NULL";
  if (server_version >= kHasInvalidationReason) {
    reason = "s.invalidation_reason";
  } else if (server_version >= kHasConflicting) {
    reason = "CASE WHEN s.conflicting THEN 'conflicting' END";
  }
  return fmt::format(
      "SELECT s.slot_name IS NOT NULL AS found, s.active, s.confirmed_flush_lsn AS confirmed, "
      "s.restart_lsn AS restart, w.recovery, pg_catalog.age(s.catalog_xmin) AS xmin_age, "
      "{} AS wal_end, s.wal_status AS wal_status, s.safe_wal_size AS safe_wal_size, "
      "(EXTRACT(EPOCH FROM pg_catalog.now()) * 1000)::bigint AS now_ms, (EXTRACT(EPOCH FROM "
      "pg_catalog.current_setting('wal_writer_delay')::interval) * 3000)::bigint AS delay_ms, "
      "{} AS reason, t.spill_txns AS spill_txns, t.spill_bytes AS spill_bytes, "
      "t.total_txns AS total_txns{} FROM (SELECT pg_catalog.pg_is_in_recovery() AS recovery) w "
      "LEFT JOIN pg_catalog.pg_replication_slots s ON s.slot_name = {} "
      "LEFT JOIN pg_catalog.pg_stat_replication_slots t ON t.slot_name = s.slot_name",
      kWalEndSql, reason, more_columns, quote_literal(slot));
}

std::optional<SlotHealth> read_slot_health(const QueryResult& rows, Now asked) {
  if (rows.rows.empty()) {
    return std::nullopt;
  }
  SlotHealth health;
  health.seen_at = asked.mono;
  if (const std::optional<std::int64_t> now_ms = rows.number(0, "now_ms")) {
    health.clock_ahead = std::chrono::duration_cast<std::chrono::milliseconds>(
        WallTime(std::chrono::milliseconds(*now_ms)) - asked.wall);
  }
  health.write_delay = std::chrono::milliseconds(rows.number(0, "delay_ms").value_or(0));
  health.exists = rows.text(0, "found") == "t";
  health.active = rows.text(0, "active") == "t";
  health.server_in_recovery = rows.text(0, "recovery") == "t";
  health.wal_end = position(rows.text(0, "wal_end"));
  health.confirmed_lsn = position(rows.text(0, "confirmed"));
  health.restart_lsn = position(rows.text(0, "restart"));
  health.wal_status = rows.text(0, "wal_status");
  health.safe_wal_bytes = amount(rows.number(0, "safe_wal_size"));
  health.catalog_xmin_age = amount(rows.number(0, "xmin_age"));
  health.spilled_transactions = amount(rows.number(0, "spill_txns"));
  health.spilled_bytes = amount(rows.number(0, "spill_bytes"));
  health.decoded_transactions = amount(rows.number(0, "total_txns"));
  health.invalidation_reason = rows.text(0, "reason");
  return health;
}

std::string SlotWatch::ask(int server_version, Now now) {
  asked_ = now;
  next_ = now.mono + interval_;
  std::string more_columns = peers != nullptr ? peers->ask() : "";
  if (shutdown != nullptr) more_columns += shutdown->ask();
  if (share != nullptr) more_columns += share->ask(now.mono);
  if (wal_only != nullptr) more_columns += wal_only->ask();
  return slot_health_sql(slot_, server_version, more_columns);
}

std::optional<PeerWatch::Request> SlotWatch::next_request() const {
  if (auto sql = shutdown != nullptr ? shutdown->next_statement() : std::nullopt) {
    return PeerWatch::Request{std::move(*sql)};
  }
  return peers != nullptr ? peers->next_request() : std::nullopt;
}

// The server spills while a large transaction is open. After the commit it reads all of that back,
// and finishes no other transaction meanwhile.
void SlotWatch::take(const Answer& answer, bool sender_works, bool at_one_commit) {
  if (peers != nullptr) peers->take(answer);
  if (shutdown != nullptr) shutdown->take(answer, asked_);
  if (share != nullptr) share->take(answer);
  if (!answer.error) {
    trouble_.clear();
    if (wal_only != nullptr) wal_only->take(answer.rows);
    const auto before = std::exchange(health_, read_slot_health(answer.rows, asked_));
    if (!before || !health_) return;
    const bool spills = health_->spilled_bytes.value_or(0) > before->spilled_bytes.value_or(0);
    const bool reads_back = (at_one_commit || (before->large_transaction_since && sender_works)) &&
                            health_->decoded_transactions == before->decoded_transactions;
    decoding_advances_ += spills ? 1 : 0;
    if (spills || reads_back) {
      health_->large_transaction_since = before->large_transaction_since.value_or(before->seen_at);
      if (sender_works) tell_delay();
    }
    return;
  }
  health_.reset();
  std::string trouble =
      describe(classify_server_error("cannot ask the server about the slot", *answer.error));
  if (trouble != trouble_) {
    note_(
        SourceNote{LogLevel::warn, "the slot's statistics are unavailable", {{"error", trouble}}});
    trouble_ = std::move(trouble);
  }
}

void SlotWatch::tell_delay() {
  const MonoTime now = health_->seen_at;
  if (now - *health_->large_transaction_since < kDelayWorthTelling || now < next_delay_note_) {
    return;
  }
  next_delay_note_ = now + kDelayNoteInterval;
  note_({LogLevel::warn,
         "PostgreSQL is decoding a large transaction; later events wait for it, and none is lost",
         {{"hint", "see docs/guides/large-transactions.md"}}});
}

void SlotWatch::lost() {
  if (shutdown != nullptr) shutdown->connection_lost();
  if (share != nullptr) share->connection_lost();
  if (peers != nullptr) peers->connection_lost();
  health_.reset();
  next_ = MonoTime{};
}

}  // namespace outrider
