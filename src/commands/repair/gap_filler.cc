#include "commands/repair/gap_filler.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "commands/repair/repair_text.h"
#include "commands/verify/command.h"
#include "commands/verify/receipt_check.h"
#include "config/time_argument.h"
#include "outrider/base/spill_directory.h"
#include "outrider/base/text.h"
#include "outrider/debezium/outbox_columns.h"
#include "outrider/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/receipts/verified_point.h"

namespace outrider {
namespace {

/// An audit fails if the relay reconnects meanwhile, as it does to recover the rows just found.
constexpr int kAuditAttempts = 3;
/// A relay begins to recover missed rows within this time of finding them, if it does so at all.
constexpr std::chrono::seconds kRecoveryGrace{6};
/// One round ends a gap of missing rows. The next may end the possible gap around it, once the new
/// receipts are old enough to be evidence.
constexpr int kSettlingRounds = 3;
constexpr std::chrono::seconds kSettlingRest{1};
/// A row has the time at which its transaction began, perhaps by the application's clock.
constexpr std::chrono::minutes kRowTimeMargin{10};
constexpr std::chrono::hours kLocalTimeMargin{14};

std::optional<Gap> possible_gap_of(const std::string& table, const std::vector<Gap>& gaps) {
  std::optional<Gap> all;
  for (const Gap& gap : gaps) {
    if (gap.kind != Gap::Kind::possible || (!gap.table.empty() && gap.table != table)) continue;
    all = merged_gap(all.value_or(gap), gap);
  }
  return all;
}

std::string dated_in_gap_sql(const ReceiptDefinition& rows, const Gap& gap) {
  const auto margin =
      kRowTimeMargin + (rows.lacks_zone() ? kLocalTimeMargin : std::chrono::hours());
  return fmt::format("({} BETWEEN {} AND {}) IS NOT FALSE", quote_always(rows.time),
                     quote_literal(sql_time_text(gap.from - margin)),
                     quote_literal(sql_time_text(gap.until + margin)));
}

std::string has_receipt_word_sql(const TableReceipts& table, const char* word) {
  return fmt::format("{} = '{}'", row_receipt_sql(table, quote_literal(row_receipt::kNone)), word);
}

/// Receipts that began during or after a gap have taken its rows for earlier ones.
std::string earlier_rows_sql(const TableReceipts& table, const Gap& gap) {
  return of_unaliased_row_sql(
      table.definition,
      fmt::format("{} AND ({} >= {}) IS NOT FALSE",
                  has_receipt_word_sql(table, row_receipt::kEarlier),
                  table.written_at_sql(kEarlierKinds), quote_literal(sql_time_text(gap.from))));
}

/// Rows that were sent just before the gap then have ids that their records lack.
bool was_converted_since(const ReceiptState& state, const std::string& table, const Gap& gap) {
  const auto known = std::ranges::find(state.tables, table, &RegisteredTable::outbox);
  if (known == state.tables.end()) return false;
  const VerifiedPoint point = VerifiedPoint::decode(known->point).value_or(VerifiedPoint());
  return WallTime(std::chrono::seconds(point.converted_at + 1)) >= gap.from;
}

}  // namespace

Result<GapFiller::Outcome> GapFiller::run() {
  OUTRIDER_TRY(state_, holder_.await_stream());
  if (state_.has_receipts) {
    activity_.begin("comparing the outbox with its receipts");
    OUTRIDER_TRY(const std::uint64_t missing, count_left_by_relay());
    if (missing > 0) OUTRIDER_TRY(send_missing());
  }
  OUTRIDER_TRY(send_unproven());
  OUTRIDER_TRY(settle_gaps());
  std::erase_if(state_.gaps, [](const Gap& gap) { return gap.is_accepted; });
  return Outcome{state_.gaps, withheld_};
}

Result<std::uint64_t> GapFiller::count_missing() {
  for (int attempt = 1;; ++attempt) {
    const Result<RepublishProgress> counted = holder_.republish_missing(true);
    if (!counted && (attempt == kAuditAttempts || counted.error().stops ||
                     counted.error().code == verify::kInterruptedCode)) {
      return fail(counted.error());
    }
    OUTRIDER_TRY(state_, holder_.await_stream());
    if (counted) return counted->matched.value_or(1);  // Counting many rows can time out.
  }
}

/// Rows that the relay is about to recover would be sent twice.
Result<std::uint64_t> GapFiller::count_left_by_relay() {
  for (std::uint64_t before = 0;;) {
    OUTRIDER_TRY(const std::uint64_t count, count_missing());
    if (count == 0 || !state_.recovers || (before > 0 && count >= before)) return count;
    before = count;
    OUTRIDER_TRY(rest_for(activity_, kRecoveryGrace));
  }
}

Result<> GapFiller::send_missing() {
  if (trusts_receipts_) {
    activity_.begin("sending the rows without a receipt");
    OUTRIDER_TRY(const RepublishProgress sent, holder_.republish_missing(false));
    tell_sent(sent, "without a receipt, after newer events of their keys");
    return {};
  }
  if (!capabilities_of(config_.sink()).verifiable) {
    withheld_ =
        "Receipts or sent rows were deleted or changed, so delivered rows may look missing too. "
        "To send them all, run: outrider repair --apply --allow repeats";
    return {};
  }
  verify::Database database(activity_, config_.source, config_.source.dsn, "source.dsn");
  OUTRIDER_TRY(const ReceiptState receipts, verify::read_usable_receipts(config_, database));
  const auto has_none = [](const TableReceipts& table) {
    return has_receipt_word_sql(table, row_receipt::kNone);
  };
  verify::Scope scope;
  for (const auto& [name, condition] : verify::about_receipts(receipts, has_none)) {
    const std::string table = quote_table_name(name);
    scope[table] = {condition, !departures_.rekeyed.contains(table)};
  }
  return send_what_kafka_lacks(std::move(scope));
}

Result<> GapFiller::settle_gaps() {
  OUTRIDER_TRY(state_, holder_.await_stream());
  for (int round = 0; state_.has_receipts && round < kSettlingRounds; ++round) {
    if (std::ranges::all_of(state_.gaps, &Gap::rows_may_be_gone)) break;
    if (round > 0) OUTRIDER_TRY(rest_for(activity_, kSettlingRest));
    OUTRIDER_TRY(count_missing());
  }
  return {};
}

/// The rows that lie in a possible gap, and of which no receipt tells whether they were sent.
Result<verify::Scope> GapFiller::unproven_rows() {
  verify::Scope scope;
  const PipelineConfig native = with_native_columns(config_);
  OUTRIDER_TRY(const TableRule rule, TableRule::create(native.outbox));
  if (rule.empty() || state_.gaps.empty()) return scope;
  verify::Database database(activity_, config_.source, config_.source.dsn, "source.dsn");
  OUTRIDER_TRY(const ReceiptState state, verify::read_usable_receipts(config_, database));
  OUTRIDER_TRY(const QueryResult rows, database.query(candidate_tables_sql(native, rule)));
  for (const CandidateTable& table : take_candidate_tables(rows, native)) {
    const std::string name = quote_table_name(table.name);
    const std::optional<Gap> gap = possible_gap_of(name, state_.gaps);
    if (!gap) continue;
    verify::ScopedRows selected{"true", false};
    if (table.definition && gap->from != WallTime()) {
      selected = {dated_in_gap_sql(*table.definition, *gap),
                  !was_converted_since(state, name, *gap)};
    }
    if (const auto receipts = state.receipts_of(table.name); receipts && state_.has_receipts) {
      selected.condition += " AND " + earlier_rows_sql(*receipts, *gap);
    }
    OUTRIDER_TRY(const RepublishProgress count, republish(name, selected.condition, true));
    if (count.matched.value_or(1) > 0) scope[name] = selected;
  }
  return scope;
}

Result<> GapFiller::send_unproven() {
  OUTRIDER_TRY(verify::Scope scope, unproven_rows());
  if (scope.empty()) return {};
  if (capabilities_of(config_.sink()).verifiable) return send_what_kafka_lacks(std::move(scope));
  for (const auto& [table, rows] : scope) {
    if (!rows.is_bounded) {
      withheld_ += fmt::format(
          "{}Nothing tells which rows of {} were missed. To send them all again, run: outrider "
          "republish --table {} --where true",
          withheld_.empty() ? "" : "\n", table, shell_word(table));
      continue;
    }
    activity_.begin("sending the rows of " + table + " that are dated in the gap");
    OUTRIDER_TRY(const RepublishProgress sent, republish(table, rows.condition, false));
    tell_sent(sent, "of " + table + " by their time; they come late, and each may be a repeat");
  }
  return {};
}

Result<RepublishProgress> GapFiller::republish(const std::string& table,
                                               const std::string& condition, bool only_counts) {
  RepublishOrder order;
  order.table = table;
  order.where = condition;
  order.dry_run = only_counts;
  OUTRIDER_TRY(const auto run, Republish::create(activity_.loop(), log_, activity_.clock(), config_,
                                                 nullptr, order));
  return run_republish(*run, activity_, timeout_);
}

Result<> GapFiller::send_what_kafka_lacks(verify::Scope scope) {
  verify::Options options;
  options.scope = std::move(scope);
  options.republish_missing = true;
  options.spill_directory = spill_directory();
  options.wait_seconds = options.timeout_seconds = timeout_.count();
  OUTRIDER_TRY(const ExitCode code, verify::verify_one(config_, options, activity_, log_));
  if (code != kExitOk) {
    withheld_ =
        "Kafka does not settle all rows above: some may be older than the pipeline, have a new id, "
        "or be expired or compacted.\nTo send them at the risk of repeats, run: outrider verify "
        "--republish-missing --include-undecidable";
  }
  return {};
}

void GapFiller::tell_sent(const RepublishProgress& progress, const std::string& how) {
  activity_.clear_progress();
  print_repair_line("sent", fmt::format("{} row(s) {}", progress.delivered, how));
  if (progress.refused == 0) return;
  withheld_ = fmt::format(
      "{} row(s) were refused, and stay in the outbox. To send them, remove the "
      "cause, which a running relay logs, and run: outrider repair --apply",
      progress.refused);
}

}  // namespace outrider
