#include "postgres/peers/pause_change.h"

#include <fmt/core.h>

#include <chrono>
#include <functional>

#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kHolderPollInterval{100};

}  // namespace

PauseChange::PauseChange(EventLoop& loop, const SourceConfig& source, const DsnProvider& dsn,
                         bool pauses, const Connector& connector)
    : slot_(source.slot),
      pauses_(pauses),
      runner_(loop, SideConnection::Purpose::pause, source, dsn, connector) {}

Result<bool> PauseChange::drive(Now now) {
  OUTRIDER_TRY(runner_.drive(now));
  if (step_ != Step::done && runner_.idle() && now.mono >= next_question_) {
    OUTRIDER_TRY(runner_.send(statement(), now, std::bind_front(&PauseChange::take, this)));
  }
  return step_ == Step::done;
}

std::optional<MonoTime> PauseChange::deadline() const {
  return runner_.idle() ? next_question_ : runner_.deadline();
}

const char* PauseChange::wait_reason() const {
  return step_ == Step::await_holder
             ? "the pause is stored, but the relay that holds the slot has not obeyed it yet and "
               "may still publish (if this lasts, it is frozen or too old to know pause --keep)"
             : "PostgreSQL has not answered yet";
}

std::string PauseChange::statement() const {
  const std::string slot = quote_literal(slot_);
  if (step_ == Step::probe) return "SELECT " + relay_tables_usable_sql() + " AS usable";
  if (step_ == Step::write) {
    return "SET TRANSACTION READ WRITE; " +
           (pauses_ ? "INSERT INTO outrider.pauses VALUES (" + slot + ") ON CONFLICT DO NOTHING"
                    : "DELETE FROM outrider.pauses WHERE slot = " + slot);
  }
  return fmt::format(
      R"(SELECT s.active_pid IS NULL
  OR EXISTS (
    SELECT FROM outrider.active_relays a
    WHERE a.slot = p.slot
      AND a.walsender_pid = s.active_pid
      AND a.paused_at = p.paused_at) AS obeyed
FROM outrider.pauses p
LEFT JOIN pg_catalog.pg_replication_slots s ON s.slot_name = {slot}
WHERE p.slot = {slot})",
      fmt::arg("slot", slot));
}

Result<> PauseChange::take(const Answer& answer, Now now) {
  if (answer.error) return fail(classify_server_error("the server refused", *answer.error));
  const QueryResult& rows = answer.rows;
  if (step_ == Step::probe) {
    step_ = rows.is_true(0, "usable") ? Step::write : Step::done;
    if (step_ == Step::write || !pauses_) return {};
    return fail(ErrorKind::configuration,
                "the table outrider.pauses does not exist, or the relay's role cannot write it",
                "run \"outrider init --with relays --apply\" with this file and an administrator's "
                "--dsn, or pause each relay without --keep");
  }
  if (step_ == Step::write) {
    step_ = pauses_ ? Step::await_holder : Step::done;
    return {};
  }
  if (rows.rows.empty()) {
    return fail(transient("somebody has resumed it meanwhile", "run the command again"));
  }
  if (rows.is_true(0, "obeyed")) step_ = Step::done;
  next_question_ = now.mono + kHolderPollInterval;
  return {};
}

}  // namespace outrider
