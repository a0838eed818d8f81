#include "postgres/peers/forwarded_request.h"

#include <fmt/core.h>

#include <chrono>
#include <functional>
#include <utility>

#include "base/hex.h"
#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kAnswerPollInterval{100};
constexpr std::size_t kRequestIdBytes = 16;
/// A request waits so long for the holder, and two of the intervals at which that looks for one.
constexpr std::int64_t kRequestPatienceMs = 8'000;

Error with_unknown_outcome(Error error) {
  error.hint =
      "the command may have been carried out; see \"outrider status\" before you repeat it";
  return error;
}

}  // namespace

ForwardedRequest::ForwardedRequest(EventLoop& loop, const SourceConfig& source,
                                   const DsnProvider& dsn, std::string request, Error refusal)
    : source_(source),
      id_(random_hex(kRequestIdBytes)),
      request_(std::move(request)),
      refusal_(std::move(refusal)),
      runner_(loop, SideConnection::Purpose::request, source, dsn) {}

Result<bool> ForwardedRequest::drive(Now now) {
  if (is_abandoned_ && step_ == Step::probe) return true;
  Result<> driven = runner_.drive(now);
  if (driven && step_ != Step::done && runner_.idle() && now.mono >= next_question_) {
    if (is_abandoned_) step_ = Step::remove;
    driven = runner_.send(statement(), now, std::bind_front(&ForwardedRequest::take, this));
  }
  if (driven) return step_ == Step::done;
  if (is_answered_) return true;  // A later request removes the row.
  const bool is_clear = step_ == Step::probe || driven.error().code == refusal_.code;
  return fail(is_clear ? driven.error() : with_unknown_outcome(driven.error()));
}

std::optional<MonoTime> ForwardedRequest::deadline() const {
  return runner_.idle() ? next_question_ : runner_.deadline();
}

void ForwardedRequest::abandon() { is_abandoned_ = true; }

std::string ForwardedRequest::statement() const {
  if (step_ == Step::probe) return "SELECT " + requests_kept_sql(source_) + " AS usable";
  if (step_ == Step::write) {
    return fmt::format(
        R"({}DELETE FROM outrider.requests
WHERE expires_at < pg_catalog.now() - interval '1 day';
INSERT INTO outrider.requests (id, slot, request, expires_at)
VALUES ('{}', {}, pg_catalog.decode('{}', 'hex'),
  pg_catalog.clock_timestamp() + interval '{} ms'))",
        kUnawaitedWriteSql, id_, quote_literal(source_.slot), to_hex(request_),
        kRequestPatienceMs + 2 * source_.watch_interval_ms);
  }
  if (step_ == Step::remove) {
    return fmt::format("{}DELETE FROM outrider.requests WHERE id = '{}' RETURNING taken_by",
                       kUnawaitedWriteSql, id_);
  }
  return fmt::format(
      R"(SELECT pg_catalog.encode(r.answer, 'hex') AS answer, r.is_done,
  CASE WHEN r.taken_by IS NULL THEN r.expires_at > pg_catalog.clock_timestamp()
       ELSE r.taken_by = s.active_pid END AS is_pending
FROM outrider.requests r
LEFT JOIN pg_catalog.pg_replication_slots s ON s.slot_name = r.slot
WHERE r.id = '{}')",
      id_);
}

Result<> ForwardedRequest::take(const Answer& answer, Now now) {
  if (answer.error) return fail(classify_server_error("the server refused", *answer.error));
  const QueryResult& rows = answer.rows;
  if (step_ == Step::probe) {
    if (!rows.is_true(0, "usable")) {
      Error error = refusal_;
      error.hint +=
          "; with the table outrider.requests, which outrider init --apply adds, a standby "
          "passes such commands on, unless a publication has that table";
      return fail(std::move(error));
    }
    step_ = Step::write;
  } else if (step_ == Step::write) {
    step_ = Step::await_answer;
  } else if (step_ == Step::await_answer) {
    take_state(rows, now);
  } else {
    step_ = Step::done;
    if (is_answered_ || is_abandoned_) return {};
    if (!rows.rows.empty() && !rows.value(0, "taken_by")) return fail(refusal_);
    return fail(transient("the relay that took the command has left the slot before its answer"));
  }
  return {};
}

void ForwardedRequest::take_state(const QueryResult& rows, Now now) {
  if (!rows.rows.empty()) {
    answer_ = from_hex(rows.text(0, "answer"));
    is_answered_ = rows.is_true(0, "is_done");
  }
  if (is_answered_ || rows.rows.empty() || !rows.is_true(0, "is_pending")) {
    step_ = Step::remove;
  } else {
    next_question_ = now.mono + kAnswerPollInterval;
  }
}

}  // namespace outrider
