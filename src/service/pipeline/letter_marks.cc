#include "service/pipeline/letter_marks.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <string_view>

#include "base/hex.h"
#include "core/model/change.h"
#include "core/model/superseded_letter.h"
#include "core/relay/relay.h"
#include "postgres/client/binary_values.h"
#include "postgres/client/sql_text.h"
#include "postgres/dead_letters/discards.h"
#include "service/pipeline/dsn_provider.h"

namespace outrider {
namespace {

constexpr std::size_t kListedPerPage = 5'000;
/// The holder wakes nobody when its retry has ended.
constexpr std::chrono::milliseconds kRetryPollInterval{5};

std::size_t hash_of_event(std::string_view table, std::string_view id) {
  return std::hash<std::string>()(fmt::format("{} {}", table, id));
}

std::string letter_page_sql(const std::string& slot, std::int64_t after) {
  return fmt::format(
      R"(SELECT number, pg_catalog.encode(table_name, 'hex') AS name,
  pg_catalog.encode(event_id, 'hex') AS id
FROM outrider.dead_letters
WHERE slot = {} AND number > {}
ORDER BY number
LIMIT {})",
      quote_literal(slot), after, kListedPerPage);
}

// A letter that only waits, and equals the row, undoes nothing: its key may go on by itself. Any
// other counts as refused from now on, so that an operator sees it.
Statement mark_statement(const std::string& slot, const std::string& numbers,
                         const OutboxEvent& event, const Record& record) {
  Statement statement;
  const auto bytes = [&statement](std::optional<std::string_view> value) {
    return value ? statement.own(kByteaOid, std::string(*value)) : "NULL";
  };
  statement.sql = fmt::format(
      R"(UPDATE outrider.dead_letters d
SET code = '{code}', message = {message}, attempts = greatest(attempts, 1)
WHERE slot = {slot} AND ({numbers}) AND table_name = {table} AND event_id = {id}
  AND NOT ({waits} AND mapped
    AND key IS NOT DISTINCT FROM {key} AND payload IS NOT DISTINCT FROM {payload})
RETURNING number)",
      fmt::arg("code", kRepublishedCode), fmt::arg("message", bytes(kRepublishedMessage)),
      fmt::arg("slot", quote_literal(slot)), fmt::arg("numbers", numbers),
      fmt::arg("table", bytes(event.table)), fmt::arg("id", bytes(event.event_id)),
      fmt::arg("waits", only_waits_sql()), fmt::arg("key", bytes(record.key)),
      fmt::arg("payload", bytes(record.value)));
  return statement;
}

tl::unexpected<Error> unmarked_letter(const char* what, const ServerError& cause) {
  Error error = classify_server_error(
      fmt::format("{}, and an older copy of the event could then arrive last", what), cause);
  if (error.kind != ErrorKind::transient) {
    error.hint =
        "that row and the later ones were not sent; let the relay's role read and update "
        "outrider.dead_letters, as \"outrider init --apply\" does, and run the command again";
  }
  return fail(std::move(error));
}

}  // namespace

LetterMarks::LetterMarks(EventLoop& loop, const PipelineConfig& config, Relay* live)
    : slot_(config.source.slot),
      live_(live),
      runner_(loop, SideConnection::Purpose::dead_letters, config.source,
              dsn_provider(discards_dsn(config))) {}

bool LetterMarks::lets_pass(const OutboxEvent& event, const Record& record) {
  if (!is_listed_) step_ = Step::list;
  if (step_ != Step::none && step_ != Step::pass) return false;
  std::string numbers;
  const std::size_t hash = hash_of_event(event.table, event.event_id);
  for (auto letter = std::ranges::lower_bound(letters_, std::pair(hash, std::int64_t{0}));
       letter != letters_.end() && letter->first == hash; ++letter) {
    numbers += fmt::format(" OR number = {}", letter->second);
  }
  if (letters_.size() >= kListedMax) numbers += fmt::format(" OR number > {}", listed_until_);
  if (numbers.empty()) return true;
  // A row that has passed comes again if the sink is busy.
  if (step_ == Step::pass && hash == marked_) return true;
  marked_ = hash;
  mark_ = mark_statement(slot_, "false" + numbers, event, record);
  step_ = Step::mark;
  return false;
}

Result<> LetterMarks::drive(Now now) {
  driven_at_ = now.mono;
  const Step before = step_;
  if ((step_ == Step::mark || step_ == Step::await_holder) && live_ != nullptr &&
      live_->source_state() != SourceState::streaming) {
    return fail(ErrorKind::fatal,
                "a row has a dead letter, which the relay that holds the slot may be sending now",
                "that row and the later ones were not sent; give the command to the active relay");
  }
  if (step_ == Step::list || step_ == Step::mark) {
    Result<> advanced = advance(now);
    if (!advanced && advanced.error().kind != ErrorKind::transient) return advanced;
    if (!advanced) runner_.note_failure(std::move(advanced).error(), now);
  }
  if (step_ == Step::await_holder && live_->drop_read_letters()) step_ = Step::pass;
  has_advanced_ = step_ != before;
  return {};
}

Result<> LetterMarks::advance(Now now) {
  OUTRIDER_TRY(runner_.drive(now));
  if (is_listed_ && letters_.empty()) runner_.close();
  if (!runner_.idle()) return {};
  if (step_ == Step::list) {
    return runner_.send(letter_page_sql(slot_, listed_until_), now,
                        [this](const Answer& answer, Now) { return take_page(answer); });
  }
  if (step_ != Step::mark) return {};
  return runner_.submit(mark_.sql, mark_.parameters, now, runner_.timeout(),
                        [this](const Answer& answer, Now) { return take_mark(answer); });
}

Result<> LetterMarks::take_page(const Answer& answer) {
  constexpr std::string_view kNoSuchTable = "42P01";
  if (answer.error && answer.error->sqlstate != kNoSuchTable) {
    return unmarked_letter("the dead letters cannot be read", *answer.error);
  }
  runner_.note_success();
  const QueryResult& page = answer.rows;
  for (std::size_t row = 0; row < page.rows.size(); ++row) {
    listed_until_ = page.number(row, "number").value_or(listed_until_);
    letters_.emplace_back(
        hash_of_event(from_hex(page.text(row, "name")), from_hex(page.text(row, "id"))),
        listed_until_);
  }
  if (page.rows.size() == kListedPerPage && letters_.size() < kListedMax) return {};
  std::ranges::sort(letters_);
  is_listed_ = true;
  step_ = Step::none;
  return {};
}

Result<> LetterMarks::take_mark(const Answer& answer) {
  if (answer.error) return unmarked_letter("a row's dead letter cannot be marked", *answer.error);
  runner_.note_success();
  // Outside a relay there is no retry to wait for. `verify` selects no row that has a letter, and
  // `repair` sends such a row only ahead of the stream, while no relay retries.
  step_ = answer.rows.rows.empty() || live_ == nullptr ? Step::pass : Step::await_holder;
  return {};
}

Trouble LetterMarks::trouble() const {
  if (step_ != Step::await_holder) return runner_.trouble();
  return transient("a retry of dead letters has to end first",
                   "wait, or end it with \"outrider dead-letters cancel\"");
}

std::optional<MonoTime> LetterMarks::deadline() const {
  if (has_advanced_) return driven_at_;
  if (step_ == Step::await_holder) return driven_at_ + kRetryPollInterval;
  if (step_ != Step::list && step_ != Step::mark) return std::nullopt;
  return runner_.deadline_for(runner_.retry_at());
}

}  // namespace outrider
