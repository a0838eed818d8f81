#include "postgres/peers/request_box.h"

#include <fmt/core.h>

#include "base/hex.h"
#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"

namespace outrider {
namespace {

constexpr int kClaimedAtOnceMax = 8;

}  // namespace

std::vector<RequestBox::Taken> RequestBox::take() {
  is_served_ = true;
  return std::exchange(taken_, {});
}

void RequestBox::answer(const std::string& id, std::string line, bool is_last) {
  unwritten_[id] = {std::move(line), is_last};
}

std::string RequestBox::waiting_sql() const {
  return fmt::format(
      "SELECT id FROM outrider.requests WHERE slot = {} AND taken_by IS NULL "
      "AND expires_at > pg_catalog.clock_timestamp()",
      quote_literal(slot_));
}

std::string RequestBox::ask() {
  if (!is_served_) return {};
  asked_ = has_table_ ? Asked::for_requests : Asked::for_table;
  return has_table_ ? fmt::format(", EXISTS ({}) AS requests_wait", waiting_sql())
                    : fmt::format(", {} AS has_requests", requests_usable_sql());
}

void RequestBox::note(const Answer& answer) {
  const Asked asked = std::exchange(asked_, Asked::nothing);
  if (answer.error || answer.rows.rows.empty()) {
    has_table_ = false;
  } else if (asked == Asked::for_table) {
    has_table_ = answer.rows.is_true(0, "has_requests");
  } else if (asked == Asked::for_requests) {
    has_waiting_ = answer.rows.is_true(0, "requests_wait");
  }
}

std::optional<RequestBox::Statement> RequestBox::next_statement(int walsender_pid) {
  if (!unwritten_.empty()) {
    const auto first = *unwritten_.begin();
    // An answer is written again if the connection is lost meanwhile.
    const auto forget = [this, first](const Answer&, Now) {
      std::erase_if(unwritten_, [&first](const auto& each) { return each == first; });
      return Result<>();
    };
    return Statement{
        fmt::format("{}UPDATE outrider.requests "
                    "SET answer = pg_catalog.decode('{}', 'hex'), is_done = {} WHERE id = {}",
                    kUnawaitedWriteSql, to_hex(first.second.line), first.second.is_last,
                    quote_literal(first.first)),
        forget};
  }
  if (!std::exchange(has_waiting_, false) || walsender_pid == 0) return std::nullopt;
  const auto keep = [this](const Answer& claimed, Now) {
    for (std::size_t row = 0; !claimed.error && row < claimed.rows.rows.size(); ++row) {
      taken_.push_back({claimed.rows.text(row, "id"), from_hex(claimed.rows.text(row, "request"))});
    }
    return Result<>();
  };
  return Statement{fmt::format(R"({}WITH claimed AS (
  UPDATE outrider.requests SET taken_by = {}
  WHERE id IN ({} ORDER BY expires_at LIMIT {} FOR UPDATE SKIP LOCKED)
  RETURNING id, request, expires_at)
SELECT id, pg_catalog.encode(request, 'hex') AS request FROM claimed ORDER BY expires_at)",
                               kUnawaitedWriteSql, walsender_pid, waiting_sql(), kClaimedAtOnceMax),
                   keep};
}

}  // namespace outrider
