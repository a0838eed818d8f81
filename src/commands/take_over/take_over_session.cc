#include "commands/take_over/take_over_session.h"

#include <fmt/core.h>

#include <cstdio>
#include <utility>

#include "commands/shared/database/admin_session.h"
#include "config/secrets.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/preflight_judge.h"

namespace outrider {
namespace {

constexpr char kName[] = "outrider_take_over";

}  // namespace

Result<TakeOverFacts> TakeOverSession::open() {
  OUTRIDER_TRY(conninfo_, resolve_conninfo(source().dsn));
  OUTRIDER_TRY(slots_, SqlSession::open(conninfo_, {.application_name = kName}));
  const std::string spare = spare_slot_name(source().slot);
  OUTRIDER_TRY(exclude_others(spare));
  TakeOverFacts facts;
  OUTRIDER_TRY(read_catalogue(*slots_, pipeline_, facts.server));
  OUTRIDER_TRY(check_wal_level(facts.server));
  version_num_ = facts.server.version_num;
  OUTRIDER_TRY(open_admin(facts));
  OUTRIDER_TRY(facts.spare, slot(spare));
  facts.new_slot_name = flags_.new_slot;
  if (!flags_.new_slot.empty()) {
    OUTRIDER_TRY(facts.new_slot, slot(flags_.new_slot));
  }
  return facts;
}

// Takes an advisory lock against concurrent take-overs. Behind a pooler a session lock would
// outlive the command, so an open transaction holds the lock. That transaction has no id or
// snapshot, so it does not delay vacuum.
Result<> TakeOverSession::exclude_others(const std::string& key) {
  if (slots_->pooled()) {
    OUTRIDER_TRY(lock_, SqlSession::open(conninfo_, {.application_name = kName}));
    OUTRIDER_TRY(lock_->query("BEGIN ISOLATION LEVEL READ COMMITTED"));
  }
  // Wait up to 5 s for the advisory lock: the backend of a killed take-over may still hold it.
  const std::string sql =
      fmt::format("SET LOCAL lock_timeout = 5000; SELECT {}(hashtextextended({}, 0))",
                  lock_ ? "pg_advisory_xact_lock" : "pg_advisory_lock", quote_literal(key));
  const auto locked = (lock_ ? lock_ : slots_)->query(sql);
  if (locked) return {};
  if (locked.error().code != kLockNotAvailable) return fail(locked.error());
  return fail(ErrorKind::transient, "another take-over of slot \"" + source().slot + "\" runs",
              "let it finish, or end it and run the command again");
}

Result<> TakeOverSession::open_admin(TakeOverFacts& facts) {
  if (flags_.dsn.empty()) {
    facts.admin = facts.server;
    return {};
  }
  OUTRIDER_TRY(const std::string conninfo, resolve_conninfo(SecretText{flags_.dsn}));
  OUTRIDER_TRY(admin_, open_admin_session(conninfo, kName, "--dsn"));
  OUTRIDER_TRY(read_catalogue(*admin_, pipeline_, facts.admin));
  // Both connections must reach the same cluster, or their WAL positions cannot be compared.
  const std::string ours = system_identifier_of(*slots_);
  const std::string theirs = system_identifier_of(*admin_);
  const bool other_cluster = !ours.empty() && !theirs.empty() && ours != theirs;
  const bool other_primary =
      !facts.server.in_recovery && facts.server.slot.has_value() != facts.admin.slot.has_value();
  if (other_cluster || other_primary || facts.admin.database != facts.server.database) {
    return fail(ErrorKind::configuration, "--dsn leads to another database than the slot's",
                "let it name database \"" + facts.server.database + "\" of the same server");
  }
  return {};
}

Result<std::optional<SlotFacts>> TakeOverSession::slot(const std::string& name) {
  OUTRIDER_TRY(const QueryResult rows, slots_->query(slot_statement(version_num_, name)));
  ServerFacts facts;
  take_slot(rows, facts);
  return std::move(facts.slot);
}

// Sets a copied slot's `failover` flag if it is missing. Only some PostgreSQL minor releases
// preserve the flag when they copy a slot.
Result<> TakeOverSession::enable_failover(const std::string& slot) {
  OUTRIDER_TRY(const std::optional<SlotFacts> facts, this->slot(slot));
  if (facts && facts->failover) return {};
  OUTRIDER_TRY(const auto sender,
               SqlSession::open(conninfo_, {.application_name = kName, .replication = true}));
  OUTRIDER_TRY(sender->query("ALTER_REPLICATION_SLOT " + quote_always(slot) + " (FAILOVER true)"));
  return {};
}

void TakeOverSession::say(const std::string& text) {
  if (std::exchange(said_, text) == text) return;
  std::printf("%s\n", text.c_str());
  std::fflush(stdout);
}

Result<> TakeOverSession::wait(const std::string& why, std::chrono::milliseconds pause) {
  say(why);
  if (flags_.timeout_seconds > 0 && now() - began_ > std::chrono::seconds(flags_.timeout_seconds)) {
    return fail(ErrorKind::transient,
                "the take-over is unfinished after " + std::to_string(flags_.timeout_seconds) +
                    " s (--timeout), and nothing is lost",
                "see what it waited for, then run the command again");
  }
  return slots_->pause(pause);
}

}  // namespace outrider
