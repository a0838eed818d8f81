#include "postgres/catalog/table_examiner.h"

#include <algorithm>
#include <utility>

#include "postgres/client/sqlstate.h"

namespace outrider {
namespace {

/// A migration that comes meanwhile queues behind the look, so the look waits only briefly.
constexpr std::chrono::milliseconds kExamineLockTimeout{200};
constexpr std::chrono::seconds kExamineAnswerTimeout{20};
constexpr char kExamineSettings[] =
    "SET TRANSACTION ISOLATION LEVEL READ COMMITTED READ ONLY; SET LOCAL jit = off; "
    "SET LOCAL max_parallel_workers_per_gather = 0; ";
constexpr char kExamineLimits[] =
    "; SET LOCAL search_path = pg_catalog; SET LOCAL statement_timeout = '10s'; ";

ConnectionOptions with_short_lock_timeout(ConnectionOptions options) {
  options.lock_timeout = kExamineLockTimeout;
  return options;
}

}  // namespace

TableExaminer::TableExaminer(EventLoop& loop, ConnectionOptions options, const RecentRows& recent)
    : recent_(recent),
      options_(with_short_lock_timeout(std::move(options))),
      runner_(libpq_connector(loop, options_)) {}

void TableExaminer::add(std::vector<TableDoubt> doubts) {
  for (TableDoubt& doubt : doubts) {
    Case& added = cases_.emplace_back(Case{std::move(doubt)});
    const CatalogFinding::Evidence evidence = added.doubt.finding.evidence;
    if (evidence == CatalogFinding::Evidence::certain) {
      added.result = LookResult{TableVerdict::missing};
    } else if (evidence == CatalogFinding::Evidence::elsewhere || added.doubt.oid.empty()) {
      end_unseen(added, "the rows would be in a table that is gone or no outbox");
    }
  }
}

void TableExaminer::end_unseen(Case& ended, const std::string& why) {
  const bool faint = ended.doubt.finding.evidence == CatalogFinding::Evidence::faint;
  ended.result = LookResult{faint ? TableVerdict::whole : TableVerdict::unknown, why};
}

void TableExaminer::try_later(Case& failed, const std::string& why, Now now) {
  if (++failed.tries >= kTriesMax) {
    failed.result = LookResult{TableVerdict::unknown, why};
  }
  failed.due = now.mono + std::chrono::milliseconds(std::min(250 * failed.tries, 5'000));
}

/// Returns the case whose look is due first, unless the rows of others still wait for the stream.
const TableExaminer::Case* TableExaminer::next_case() const {
  const Case* next = nullptr;
  std::size_t held = 0;
  for (const Case& each : cases_) {
    if (each.look && each.look->rows) held += each.look->rows->size();
    if (!each.look && !each.result && (next == nullptr || each.due < next->due)) next = &each;
  }
  return held < TableLook::kRowsMax ? next : nullptr;
}

std::vector<SettledDoubt> TableExaminer::drive(Lsn passed, Now now) {
  if (cases_.empty()) return {};
  Result<> ran = current_ != nullptr ? runner_.drive(now) : Result<>();
  for (Case& each : cases_) {
    if (each.look && each.look->lsn <= passed) judge(each, now);
  }
  if (const Case* next = ran && current_ == nullptr ? next_case() : nullptr;
      next != nullptr && next->due <= now.mono) {
    current_ = &*std::ranges::find(cases_, next, [](const Case& each) { return &each; });
    const auto begin = [this](Now at) { return ask(*current_, nullptr, at); };
    ran = runner_.closed() ? runner_.open(now, begin) : begin(now);
  }
  if (!ran) {
    runner_.close();
    current_ = nullptr;
    for (Case& each : cases_) {
      if (!each.look && !each.result && each.due <= now.mono) {
        try_later(each, ran.error().message, now);
      }
    }
  }
  // Results wait for the end of the round, so that one message covers all tables of one change.
  if (current_ != nullptr) return {};
  runner_.close();
  return take_settled();
}

Result<> TableExaminer::ask(Case& asked, const TableLook* facts, Now now) {
  const std::string settings = local_settings_sql(options_, runner_.connection().server_version(),
                                                  std::chrono::milliseconds(0));
  const auto id = facts != nullptr ? recent_.id_column(facts->columns) : std::nullopt;
  return runner_.submit(
      kExamineSettings + settings + kExamineLimits + table_look_sql(asked.doubt, facts, id), now,
      kExamineAnswerTimeout,
      [this, &asked, with_rows = facts != nullptr](const Answer& answer, Now at) {
        return on_answer(asked, answer, with_rows, at);
      });
}

Result<> TableExaminer::on_answer(Case& asked, const Answer& answer, bool with_rows, Now now) {
  std::optional<TableLook> look = answer.error ? std::nullopt : take_table_look(answer.rows);
  if (answer.error && answer.error->sqlstate == "57014") {
    asked.result = LookResult{TableVerdict::unknown, "reading it took too long"};
  } else if (answer.error) {
    try_later(asked, classify_server_error("cannot look at it", *answer.error).message, now);
  } else if (!look) {
    end_unseen(asked, "the table is gone");
  } else if (look->never_had_a_row()) {
    asked.result = LookResult{TableVerdict::whole};
  } else if (look->has_open_writer) {
    try_later(asked, "a transaction that wrote to it then is still open", now);
  } else if (!with_rows && look->may_read && look->bytes <= TableLook::kBytesMax) {
    return ask(asked, &*look, now);
  } else {
    asked.look = std::move(look);
  }
  current_ = nullptr;
  return {};
}

void TableExaminer::judge(Case& judged, Now now) const {
  const TableLook look = *std::exchange(judged.look, std::nullopt);
  const std::optional<DeliveredRows> delivered = recent_.of(judged.doubt.oid);
  if (!delivered) {
    end_unseen(judged, "the table is no outbox any more");
    return;
  }
  judged.doubt.table = look.name;
  const LookResult result = judge_table(judged.doubt, look, *delivered, judged.earlier);
  (result.verdict ? judged.result : judged.earlier) = result;
  judged.due = now.mono + kCountersSettle;
}

std::vector<SettledDoubt> TableExaminer::take_settled() {
  std::vector<SettledDoubt> settled;
  for (Case& each : cases_) {
    if (!each.result) continue;
    settled.push_back({std::move(each.doubt), each.result->verdict.value_or(TableVerdict::unknown),
                       each.result->why});
  }
  cases_.remove_if([](const Case& each) { return each.result.has_value(); });
  return settled;
}

std::vector<SettledDoubt> TableExaminer::give_up(const std::string& why) {
  interrupt();
  for (Case& each : cases_) {
    if (!each.result) each.result = LookResult{TableVerdict::unknown, why};
  }
  return take_settled();
}

void TableExaminer::interrupt() {
  runner_.close();
  current_ = nullptr;
  for (Case& each : cases_) each.look.reset();
}

bool TableExaminer::doubts(const std::string& oid) const {
  return std::ranges::any_of(cases_, [&oid](const Case& each) { return each.doubt.oid == oid; });
}

std::optional<MonoTime> TableExaminer::deadline() const {
  if (current_ != nullptr) return runner_.deadline();
  if (std::ranges::any_of(cases_, [](const Case& each) { return each.result.has_value(); })) {
    return MonoTime{};
  }
  const Case* next = next_case();
  return next != nullptr ? std::optional(next->due) : std::nullopt;
}

}  // namespace outrider
