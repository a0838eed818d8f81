#include "service/admin/discard_search.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/hex.h"
#include "postgres/client/sql_text.h"
#include "service/pipeline/dsn_provider.h"

namespace outrider {

DiscardSearch::DiscardSearch(EventLoop& loop, const PipelineConfig& config,
                             std::vector<std::string> ids, bool with_letters, MonoTime end)
    : slot_(config.source.slot),
      tables_(TableRule::create(config.outbox)),
      ids_(std::move(ids)),
      with_letters_(with_letters),
      end_(end),
      runner_(loop, SideConnection::Purpose::trace, config.source,
              dsn_provider(discards_dsn(config))) {}

bool DiscardSearch::step(Now now) {
  if (done_) return true;
  const Result<> driven = runner_.drive(
      now, [this](Now at) { return send(DiscardAccess::sql(), at, &DiscardSearch::on_access); });
  if (!driven) {
    trouble_ = prefixed("the discards could not be read: ", driven.error());
  } else if (!done_ && now.mono >= end_) {
    trouble_ = transient("the search of the discards timed out");
  }
  done_ = done_ || trouble_;
  return done_;
}

bool DiscardSearch::is_no_letter(const std::string& table, const std::string& id) const {
  return letters_ && !letters_->contains({table, id});
}

Result<> DiscardSearch::send(const std::string& sql, Now now, Take take) {
  const auto left =
      std::max(std::chrono::ceil<SqlRunner::Timeout>(end_ - now.mono), SqlRunner::Timeout(1));
  const std::string limit =
      set_for_transaction_sql("statement_timeout", std::to_string(left.count()));
  const auto then = [this, take](const Answer& answer, Now at) -> Result<> {
    if (answer.error) return fail(classify_server_error("the query failed", *answer.error));
    return (this->*take)(answer.rows, at);
  };
  return runner_.send(fmt::format("SELECT {}; {}", limit, sql), now, then);
}

// The letters come first, because a discard moves an event from there to the discards.
Result<> DiscardSearch::on_access(const QueryResult& rows, Now now) {
  access_ = DiscardAccess::of(rows);
  if (!with_letters_ || !access_.has_letters) return read_discards(now);
  const std::string sql = fmt::format(
      R"(SELECT DISTINCT pg_catalog.encode(table_name, 'hex') AS name,
  pg_catalog.encode(event_id, 'hex') AS id
FROM outrider.dead_letters
WHERE slot = {} AND {})",
      quote_literal(slot_), has_event_id_sql(ids_));
  return send(sql, now, &DiscardSearch::on_letters);
}

Result<> DiscardSearch::on_letters(const QueryResult& rows, Now now) {
  letters_.emplace();
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    letters_->emplace(from_hex(rows.text(row, "name")), from_hex(rows.text(row, "id")));
  }
  return read_discards(now);
}

Result<> DiscardSearch::read_discards(Now now) {
  done_ = !access_.is_readable;
  if (done_) return {};
  return send(discards_page_sql(slot_, has_event_id_sql(ids_)), now, &DiscardSearch::on_discards);
}

Result<> DiscardSearch::on_discards(const QueryResult& rows, Now) {
  if (!tables_) return fail(tables_.error());
  if (rows.rows.size() == kDiscardsPerPage) return fail(transient("too many have these ids"));
  found_ = take_discards(rows, *tables_);
  done_ = true;
  return {};
}

}  // namespace outrider
