#include "postgres/peers/peer_watch.h"

#include <fmt/core.h>

#include <utility>

#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"
#include "postgres/peers/slot_ownership.h"

namespace outrider {

void PeerWatch::streams(int walsender_pid, Lsn confirmed) {
  link_ = {};
  link_.walsender_pid = walsender_pid;
  link_.confirmed = confirmed;
}

void PeerWatch::closed() {
  link_ = {};
  if (ownership != nullptr) ownership->closed();
}

bool PeerWatch::admits(const StoredPosition& stored) {
  return ownership == nullptr || ownership->admits(owner_of(stored));
}

void PeerWatch::connection_lost() {
  if (ownership != nullptr) ownership->connection_lost();
  session_ = {};
  requests_.connection_lost();
  link_.confirmed = Lsn();
}

void PeerWatch::check_hold() {
  link_.check = Check::wanted;
  session_.asks_for_check = has_failed_ = false;
}

std::string PeerWatch::offer_key_sql() const {
  return fmt::format("pg_catalog.hashtextextended({}, 0)",
                     quote_literal("outrider can deliver for " + slot_));
}

std::string PeerWatch::ask() {
  session_.asks_for_check = link_.check == Check::wanted;
  session_.asks_while_cut_off = fitness_ == Fitness::cut_off;
  const bool is_standby = link_.walsender_pid == 0;
  std::string sql = fmt::format(
      ", s.active_pid, {} AS standby_is_able",
      is_standby ? "NULL"
                 : fmt::format("NOT pg_catalog.pg_try_advisory_xact_lock({})", offer_key_sql()));
  if (!reads_tables_) return fmt::format("{}, {} AS has_tables", sql, relay_tables_usable_sql());
  sql += fmt::format(", (SELECT paused_at FROM outrider.pauses WHERE slot = {})",
                     quote_literal(slot_));
  if (!is_standby) return sql + requests_.ask();
  for (const char* column : {"address", "gaps", "has_receipts"}) {
    sql += fmt::format(
        R"(,
  (SELECT a.{column}
   FROM outrider.active_relays a
   WHERE a.slot = {slot} AND a.walsender_pid = s.active_pid))",
        fmt::arg("column", column), fmt::arg("slot", quote_literal(slot_)));
  }
  return sql;
}

void PeerWatch::take(const Answer& answer) {
  requests_.note(answer);
  const bool answers_check = std::exchange(session_.asks_for_check, false);
  session_.standby_is_able = false;
  session_.has_standby.reset();
  if (answer.error || answer.rows.rows.empty()) {
    // A role that may not look at the slot still streams, unless the database has a pause to read.
    if (answers_check && !has_tables_) link_.check = Check::done;
    reads_tables_ = false;
    has_failed_ = true;
    return;
  }
  const QueryResult& rows = answer.rows;
  if (rows.value(0, "standby_is_able")) session_.has_standby = rows.is_true(0, "standby_is_able");
  // An answer from before this relay's trouble may be from before the standby's too.
  session_.standby_is_able = session_.asks_while_cut_off && session_.has_standby.value_or(false);
  if (ownership != nullptr && link_.walsender_pid == 0) {
    ownership->saw_holder(rows.number(0, "active_pid").value_or(0));
  }
  if (reads_tables_) {
    take_tables(rows);
  } else {
    reads_tables_ = has_tables_ = rows.is_true(0, "has_tables");
    if (has_tables_) return;
    paused_at_.reset();
    session_.shown.reset();
  }
  if (!answers_check) return;
  // A WAL sender that fails at a row frees the slot, and its stream must be read to learn why.
  const std::optional<std::int64_t> holder = rows.number(0, "active_pid");
  const bool is_untouched = !holder && Lsn::parse(rows.text(0, "confirmed")) == link_.confirmed;
  link_.check = holder == link_.walsender_pid || is_untouched ? Check::done : Check::lost;
}

void PeerWatch::take_tables(const QueryResult& rows) {
  paused_at_ = rows.value(0, "paused_at");
  if (link_.walsender_pid != 0) return;
  link_.active_address = rows.text(0, "address");
  link_.active_gaps.reset();
  if (const std::optional<std::string>& text = rows.value(0, "gaps")) {
    GapBook& gaps = link_.active_gaps.emplace();
    gaps.set_reconciled(rows.is_true(0, "has_receipts"));
    gaps.adopt(*text);
  }
}

bool PeerWatch::can_offer() const {
  return !address_.empty() && link_.walsender_pid == 0 && fitness_ == Fitness::able;
}

std::string PeerWatch::pooled_locks_sql() const {
  if (!is_pooled()) return {};
  if (can_offer()) {
    return fmt::format("SELECT pg_catalog.pg_advisory_xact_lock_shared({})", offer_key_sql());
  }
  return ownership != nullptr ? ownership->pooled_announcement() : std::string();
}

std::optional<PeerWatch::Request> PeerWatch::next_request() {
  if (auto request = ownership != nullptr ? ownership->next_request() : std::nullopt)
    return request;
  if (auto request = ownership != nullptr && !is_pooled() ? ownership->announce() : std::nullopt)
    return request;
  if (address_.empty()) return std::nullopt;
  if (auto statement = requests_.next_statement(link_.walsender_pid)) {
    return Request{std::move(statement->sql), std::move(statement->then)};
  }
  const bool offers = can_offer() && !is_pooled();
  if (std::exchange(session_.offers, offers) != offers) {
    return Request{fmt::format("SELECT pg_catalog.pg_advisory_{}_shared({})",
                               offers ? "lock" : "unlock", offer_key_sql())};
  }
  if (link_.walsender_pid == 0) return next_as_standby();
  const GapBook* const gaps = link_.gaps;
  const Presence presence{paused_at_,
                          gaps != nullptr ? std::optional(gaps->revision()) : std::nullopt,
                          gaps != nullptr && gaps->is_reconciled()};
  if (!has_tables_ || session_.shown == presence) return std::nullopt;
  session_.shown = presence;
  return Request{fmt::format(
      R"({begin}INSERT INTO outrider.active_relays
  (slot, walsender_pid, address, paused_at, gaps, has_receipts)
SELECT slot_name, active_pid, {address}, {paused_at}, {gaps}, {has_receipts}
FROM pg_catalog.pg_replication_slots
WHERE slot_name = {slot} AND active_pid = {pid}
ON CONFLICT (slot) DO UPDATE
SET walsender_pid = excluded.walsender_pid,
  address = excluded.address,
  paused_at = excluded.paused_at,
  gaps = excluded.gaps,
  has_receipts = excluded.has_receipts)",
      fmt::arg("begin", kUnawaitedWriteSql), fmt::arg("address", quote_literal(address_)),
      fmt::arg("paused_at", paused_at_ ? quote_literal(*paused_at_) : "NULL"),
      fmt::arg("gaps", gaps != nullptr ? quote_literal(gaps->encode()) : "NULL"),
      fmt::arg("has_receipts", presence.has_receipts), fmt::arg("slot", quote_literal(slot_)),
      fmt::arg("pid", link_.walsender_pid))};
}

// A standby has no replication connection to ask, and needs the identifier to find its dead
// letters.
std::optional<PeerWatch::Request> PeerWatch::next_as_standby() {
  if (!link_.is_behind_relay || std::exchange(session_.has_asked_for_system, true)) {
    return std::nullopt;
  }
  const auto take_system = [this](const Answer& answer, Now) {
    if (!answer.error) {
      const std::int64_t id = answer.rows.number(0, "system_identifier").value_or(0);
      link_.system_id = std::to_string(static_cast<std::uint64_t>(id));
    }
    return Result<>();
  };
  return Request{"SELECT system_identifier FROM pg_catalog.pg_control_system()", take_system};
}

}  // namespace outrider
