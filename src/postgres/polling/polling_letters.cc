#include "postgres/polling/polling_letters.h"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

constexpr char kTableIsGone[] = "42P01";
/// For one command, which keeps 16 bytes for each. The other rows stay as they are.
constexpr std::size_t kDiscardedRowsMax = 1'000'000;

/// "reason: message (CODE)", as it stands in last_error.
std::string refusal_text(const DeadLetter& letter) {
  std::string text = to_string(letter.reason) + (": " + std::string(letter.message));
  return letter.code.empty() ? text : text + " (" + std::string(letter.code) + ")";
}

void take_refusal(const std::string& text, StoredLetter& letter) {
  const std::size_t colon = text.find(": ");
  const auto reason = parse_dead_letter_reason(std::string_view(text).substr(0, colon));
  letter.reason = reason.value_or(DeadLetterReason::refused);
  letter.message = reason && colon != std::string::npos ? text.substr(colon + 2) : text;
}

std::optional<WallTime> wall_time(const std::optional<std::int64_t>& microseconds) {
  return microseconds ? std::optional(WallTime(std::chrono::microseconds(*microseconds)))
                      : std::nullopt;
}

}  // namespace

PollingLetters::PollingLetters(EventLoop& loop, PollingSource& source, const Connector& connector)
    : source_(source), runner_(loop, source.options(), connector) {}

// ---- for the core ------------------------------------------------------------------------------

Result<ProduceStatus> PollingLetters::store(const DeadLetter& letter, std::uint64_t sequence, Now) {
  source_.refuse(letter.row.commit_lsn, refusal_text(letter),
                 letter.reason == DeadLetterReason::key_parked);
  if (letter.skipped) source_.use_up_attempts(letter.row.commit_lsn);
  stored_.push_back(sequence);
  return ProduceStatus::accepted;
}

bool PollingLetters::next_stored(std::uint64_t& sequence) {
  if (stored_.empty()) {
    return false;
  }
  sequence = stored_.front();
  stored_.pop_front();
  return true;
}

bool PollingLetters::takes_over_keys() {
  return std::exchange(batches_, source_.batches()) != source_.batches();
}

// ---- for commands ------------------------------------------------------------------------------

void PollingLetters::fetch(const DeadLetterFilter& filter, std::int64_t after, std::uint32_t count,
                           Now) {
  fetched_.reset();
  const bool goes_on = after != 0 && !found_.empty() && found_.back().letter.number == after;
  if (filter.for_discard && goes_on) return give_chosen(count);
  if (filter.for_discard) {
    chosen_.clear();
    chosen_tables_.clear();
  }
  filter_ = filter;
  read_page(after, count);
}

void PollingLetters::read_page(std::int64_t after, std::uint32_t count) {
  found_.clear();
  for (const auto& entry : source_.tables().all()) {
    const TableRotation::Table& table = entry.second;
    if (!table.sql) continue;
    ++fetches_;
    work_.push_back({table.name, table.sql->refused(filter_, after, count),
                     [this, name = table.name, count](const QueryResult& rows) {
                       on_fetched(name, rows, count);
                     }});
  }
  if (fetches_ == 0) on_page(count);
}

// A discard lets the later rows of a key through, which may be refused in turn. So it chooses all
// of its rows before it gets the first.
void PollingLetters::on_page(std::uint32_t count) {
  if (!filter_.for_discard) return give_found();
  for (const Found& each : found_) {
    if (each.letter.number <= 0) continue;  // No list shows it, and a page cannot begin there.
    chosen_.push_back({each.letter.number, &*chosen_tables_.insert(each.table).first});
  }
  const bool is_full = !found_.empty() && found_.size() == count && found_.back().letter.number > 0;
  if (!is_full || chosen_.size() >= kDiscardedRowsMax) return give_chosen(count);
  read_page(found_.back().letter.number, count);
}

void PollingLetters::give_chosen(std::uint32_t count) {
  found_.clear();
  for (; !chosen_.empty() && found_.size() < count; chosen_.pop_front()) {
    found_.emplace_back(Found{{}, *chosen_.front().table}).letter.number = chosen_.front().number;
  }
  give_found();
}

void PollingLetters::give_found() {
  fetched_.emplace();
  for (Found& each : found_) {
    fetched_->push_back(each.letter);
    each.letter.raw_row = std::string();  // A discard needs only the number and the table.
  }
}

std::optional<std::vector<StoredLetter>> PollingLetters::take_fetched() {
  return std::exchange(fetched_, std::nullopt);
}

void PollingLetters::discard(std::int64_t number, Now) {
  const TableRotation& tables = source_.tables();
  const TableRotation::Table* table = nullptr;
  if (!tables.several()) {
    table = &tables.current();
  } else if (const auto found = std::ranges::find(
                 found_, number, [](const Found& each) { return each.letter.number; });
             found != found_.end()) {
    table = tables.find(found->table);
  }
  if (table == nullptr || !table->sql) {
    return;  // The row has gone with its table.
  }
  DeadLetterFilter filter;
  filter.numbers = {number};
  ++discards_;
  work_.push_back({table->name, table->sql->discard(filter),
                   [this](const QueryResult&) { --discards_; }, true});
}

bool PollingLetters::start_retry(const DeadLetterFilter& filter) {
  if (retrying() || !ready()) {
    return false;
  }
  retried_ = 0;
  for (const auto& [name, table] : source_.tables().all()) {
    if (!table.sql) continue;
    ++retries_;
    work_.push_back({name, table.sql->retry(filter), [this](const QueryResult& rows) {
                       --retries_;
                       if (rows.rows.empty()) return;
                       retried_ += static_cast<std::uint64_t>(rows.number(0, "count").value_or(0));
                     }});
  }
  return true;
}

Result<> PollingLetters::drive(Now now) {
  if (const std::optional<std::uint64_t> dead = source_.tables().dead_rows()) {
    summary_ = LetterSummary{*dead, std::nullopt, {}};
  }
  if (work_.empty()) {
    runner_.close();
    return {};
  }
  Result<> driven = runner_.drive(now);
  if (driven && runner_.idle() && !work_.empty()) {
    driven = send_next(now);
  }
  if (!driven) {
    runner_.note_failure(driven.error(), now);
  }
  return {};
}

// A discard that did not happen must not count as done, unless its row is gone anyway.
bool PollingLetters::passes_over(const Work& work, const ServerError& refusal) const {
  // A text that the database's encoding lacks is in no row, and must not block the queue.
  if (refusal.sqlstate == "22P05" && !work.is_discard) return true;
  const TableRotation::Table* table = source_.tables().find(work.table);
  return source_.tables().several() && (table == nullptr || refusal.sqlstate == kTableIsGone ||
                                        (table->has_problem() && !work.is_discard));
}

// The work stays queued until it has succeeded, so it is sent again on the next connection.
Result<> PollingLetters::send_next(Now now) {
  const auto then = [this](const Answer& answer, Now) -> Result<> {
    if (answer.error && !passes_over(work_.front(), *answer.error)) {
      return fail(classify_server_error("the refused rows cannot be read", *answer.error));
    }
    runner_.note_success();
    work_.front().on_rows(answer.error ? QueryResult{} : answer.rows);
    work_.pop_front();
    return {};
  };
  // The table's own triggers have to find what they call.
  return runner_.send("SET LOCAL search_path TO DEFAULT; " + work_.front().sql, now, then);
}

void PollingLetters::on_fetched(const QualifiedName& table, const QueryResult& rows,
                                std::uint32_t count) {
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    StoredLetter& letter = found_.emplace_back(Found{{}, table}).letter;
    letter.number = rows.number(row, "number").value_or(0);
    letter.table = quote_table_name(table);
    letter.event_id = rows.text(row, "event_id");
    letter.event_type = rows.text(row, "event_type");
    letter.aggregate_id = rows.text(row, "aggregate_id");
    letter.raw_row = rows.text(row, "raw_row");
    letter.attempts = static_cast<std::uint32_t>(rows.number(row, "attempts").value_or(0));
    letter.commit_time = wall_time(rows.number(row, "since")).value_or(WallTime{});
    letter.retry_after = wall_time(rows.number(row, "retry_after"));
    take_refusal(rows.text(row, "last_error"), letter);
  }
  if (!rows.rows.empty()) {
    std::ranges::stable_sort(found_, {}, [](const Found& each) { return each.letter.number; });
    if (filter_.newest_first) std::ranges::reverse(found_);
    found_.resize(std::min<std::size_t>(found_.size(), count));
  }
  if (--fetches_ == 0) on_page(count);
}

std::optional<MonoTime> PollingLetters::deadline() const {
  if (!stored_.empty()) {
    return MonoTime{};
  }
  if (work_.empty()) {
    return std::nullopt;
  }
  return runner_.idle() ? MonoTime{} : runner_.deadline();
}

}  // namespace outrider
