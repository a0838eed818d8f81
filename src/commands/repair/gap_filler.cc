#include "commands/repair/gap_filler.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/timestamp_text.h"
#include "commands/repair/repair_text.h"
#include "commands/shared/database/admin_session.h"
#include "commands/verify/receipt_check.h"
#include "core/route/outbox_layout.h"
#include "formats/debezium/outbox_columns.h"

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

std::optional<Gap> possible_gap_of(const std::string& table, const std::vector<Gap>& gaps) {
  std::optional<Gap> all;
  for (const Gap& gap : gaps) {
    if (gap.kind != Gap::Kind::possible || (!gap.table.empty() && gap.table != table)) continue;
    all = merged_gap(all.value_or(gap), gap);
  }
  return all;
}

verify::ScopedRows rows_of_gap(const CandidateTable& table, const Gap& gap) {
  if (!table.definition || gap.from == WallTime()) return {"true", false};
  return {dated_in_gap_sql(*table.definition, gap), true};
}

verify::ScopedRows unreceipted_rows(const TableReceipts& table, const std::string& condition,
                                    const Departures& departures) {
  return {condition + " AND " + lacks_receipt_sql(table),
          !departures.rekeyed.contains(table.outbox)};
}

}  // namespace

Result<std::string> GapFiller::clear_for_recovery() {
  verify::Scope scope;
  for (const auto& [table, point] : terms_.damage.tables) {
    if (!terms_.departures.changed.contains(table.outbox)) continue;
    scope[table.outbox] =
        unreceipted_rows(table, terms_.history.recent_sql(table), terms_.departures);
  }
  KafkaInquiry inquiry(config_, {.scope = scope, .ignores_slot = true}, activity_, log_, timeout_);
  OUTRIDER_TRY(const KafkaInquiry::Answer answer, inquiry.ask());
  if (!answer.why_undecided.empty() && !terms_.allows_repeats) {
    OUTRIDER_TRY(const std::uint64_t rows,
                 answer.is_whole ? Result<std::uint64_t>(answer.undecided) : count_rows(scope));
    return fmt::format("Kafka cannot tell whether {} row(s) were delivered: {}.", rows,
                       answer.why_undecided);
  }
  OUTRIDER_TRY(record_delivered(inquiry, answer));
  return std::string();
}

Result<> GapFiller::send_ahead(const std::string& before_slot) {
  const Damage& damage = terms_.damage;
  const Gap gap{.table = "",
                .from = damage.contents.delivered_until,
                .until = activity_.now().wall,
                .cause = ""};
  verify::Scope uncertain;
  OUTRIDER_TRY(const std::vector<CandidateTable> tables, list_tables());
  for (const CandidateTable& table : tables) {
    const std::string name = quote_table_name(table.name);
    if (damage.mismatched_tables.contains(name)) continue;
    const TableReceipts* const receipts = damage.receipts_of(name);
    verify::ScopedRows rows =
        receipts != nullptr
            ? unreceipted_rows(*receipts, terms_.history.recent_sql(*receipts), terms_.departures)
            : rows_of_gap(table, gap);
    rows.condition += " AND " + before_slot;
    const bool goes_by_time = receipts == nullptr && rows.is_bounded && !asks_kafka();
    if (!goes_by_time && !(receipts != nullptr && terms_.trusts_receipts)) {
      uncertain[name] = rows;
      continue;
    }
    activity_.begin("sending the rows of " + name + " ahead of the stream");
    const Result<RepublishProgress> sent = republish(name, rows.condition, false);
    // A table that cannot be sent must not keep the stream from the others. run() reports it.
    if (!sent && sent.error().kind == ErrorKind::configuration) continue;
    if (!sent) return fail(sent.error());
    tell_sent(sent->delivered, sent->refused,
              "of " + name + (goes_by_time ? " by their time (each may be a repeat)" : ""));
    if (goes_by_time && sent->refused == 0) sent_by_time_[name] = rows.condition;
  }
  if (uncertain.empty() || !asks_kafka()) return {};
  KafkaInquiry inquiry(config_,
                       {.scope = uncertain, .ignores_slot = true, .sends_to_compacted = true},
                       activity_, log_, timeout_);
  OUTRIDER_TRY(inquiry.ask());
  return send_what_kafka_lacks(inquiry);
}

Result<GapFiller::Outcome> GapFiller::run(SlotHolder& holder) {
  holder_ = &holder;
  withheld_.clear();  // Rows that were refused ahead of the stream are tried again.
  OUTRIDER_TRY(state_, holder_->await_stream());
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

Result<std::vector<CandidateTable>> GapFiller::list_tables() {
  const PipelineConfig native = with_native_columns(config_);
  OUTRIDER_TRY(const TableRule rule, TableRule::create(native.outbox));
  if (rule.empty()) return std::vector<CandidateTable>();
  verify::Database database(activity_, config_.source, config_.source.dsn, "source.dsn");
  OUTRIDER_TRY(const QueryResult rows, database.query(candidate_tables_sql(native, rule)));
  return take_candidate_tables(rows, native);
}

Result<std::vector<std::string>> GapFiller::list_undated() {
  std::vector<std::string> names;
  if (asks_kafka()) return names;
  OUTRIDER_TRY(const std::vector<CandidateTable> tables, list_tables());
  for (const CandidateTable& table : tables) {
    if (!table.definition) names.push_back(quote_table_name(table.name));
  }
  return names;
}

Result<std::vector<TableReceipts>> GapFiller::list_receipts() {
  verify::Database database(activity_, config_.source, config_.source.dsn, "source.dsn");
  OUTRIDER_TRY(const ReceiptState state, verify::read_usable_receipts(config_, database));
  std::vector<TableReceipts> tables;
  for (const RegisteredTable& table : state.tables) {
    if (const std::optional<TableReceipts> receipts = table.receipts()) tables.push_back(*receipts);
  }
  return tables;
}

Result<std::uint64_t> GapFiller::count_missing() {
  for (int attempt = 1;; ++attempt) {
    const Result<RepublishProgress> counted = holder_->republish_missing({.only_counts = true});
    if (!counted && (attempt == kAuditAttempts || counted.error().stops ||
                     counted.error().code == verify::kInterruptedCode)) {
      return fail(counted.error());
    }
    OUTRIDER_TRY(state_, holder_->await_stream());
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
  OUTRIDER_TRY(const std::vector<TableReceipts> tables, list_receipts());
  if (!terms_.trusts_receipts) return send_untrusted(tables);
  verify::Scope history;
  for (const TableReceipts& table : tables) {
    history[table.outbox] =
        unreceipted_rows(table, terms_.history.old_sql(table), terms_.departures);
  }
  OUTRIDER_TRY(const std::uint64_t old_rows,
               terms_.history.unsent_rows > 0 ? count_rows(history) : Result<std::uint64_t>(0));
  std::string why_unknown =
      old_rows > 0 ? "their receipts may have been deleted while they were away" : "";
  if (old_rows > 0 && asks_kafka()) {
    KafkaInquiry inquiry(config_, {.scope = history, .sends_to_compacted = true}, activity_, log_,
                         timeout_);
    OUTRIDER_TRY(const KafkaInquiry::Answer answer, inquiry.ask());
    OUTRIDER_TRY(record_delivered(inquiry, answer));
    why_unknown = answer.why_undecided.empty() ? "" : "Kafka cannot tell: " + answer.why_undecided;
    if (!why_unknown.empty() && !terms_.allows_repeats)
      OUTRIDER_TRY(send_what_kafka_lacks(inquiry));
  }
  if (!why_unknown.empty() && !terms_.allows_repeats) {
    OUTRIDER_TRY(send_missing_but_history(tables));
    return withhold_unreceipted(history, "They are much older than the gap, and " + why_unknown);
  }
  activity_.begin("sending the rows without a receipt");
  OUTRIDER_TRY(const RepublishProgress sent, holder_->republish_missing({}));
  tell_sent(sent.delivered, sent.refused, "without a receipt");
  return {};
}

Result<> GapFiller::send_missing_but_history(const std::vector<TableReceipts>& tables) {
  activity_.begin("sending the recent rows without a receipt");
  for (const TableReceipts& table : tables) {
    const std::string recent = terms_.history.recent_sql(table);
    OUTRIDER_TRY(const std::uint64_t rows,
                 count_rows({{table.outbox, unreceipted_rows(table, recent, terms_.departures)}}));
    if (rows == 0) continue;
    OUTRIDER_TRY(const RepublishProgress sent,
                 holder_->republish_missing({.table = table.outbox, .where = recent}));
    tell_sent(sent.delivered, sent.refused, "of " + table.outbox + " without a receipt");
  }
  return {};
}

Result<> GapFiller::send_untrusted(const std::vector<TableReceipts>& tables) {
  verify::Scope scope;
  for (const TableReceipts& table : tables) {
    scope[table.outbox] = unreceipted_rows(table, "true", terms_.departures);
  }
  if (!asks_kafka()) {
    return withhold_unreceipted(scope, "Receipts or sent rows were deleted or changed");
  }
  KafkaInquiry inquiry(config_, {.scope = scope}, activity_, log_, timeout_);
  OUTRIDER_TRY(const KafkaInquiry::Answer answer, inquiry.ask());
  OUTRIDER_TRY(record_delivered(inquiry, answer));
  OUTRIDER_TRY(send_what_kafka_lacks(inquiry));
  if (!answer.why_undecided.empty())
    return withhold_unreceipted(scope, "Kafka cannot tell: " + answer.why_undecided);
  if (answer.held_back > 0) {
    withheld_.push_back(fmt::format(
        "{} missed row(s) are for a topic that may be compacted, where a late event replaces a "
        "newer one.\nTo send them all the same, run: {}",
        answer.held_back, terms_.advice.repair({"--apply", "--allow", "repeats"})));
  }
  return {};
}

Result<> GapFiller::withhold_unreceipted(const verify::Scope& scope, const std::string& why) {
  OUTRIDER_TRY(const std::uint64_t rows, count_rows(scope));
  withheld_.push_back(fmt::format(
      "{0} row(s) without a receipt were not sent, since they may have been delivered.\n{1}.\n"
      "To send them, with up to {0} repeats, run: {2}",
      rows, why, terms_.advice.repair({"--apply", "--allow", "repeats"})));
  return {};
}

Result<> GapFiller::settle_gaps() {
  OUTRIDER_TRY(state_, holder_->await_stream());
  for (int round = 0; state_.has_receipts && round < kSettlingRounds; ++round) {
    if (std::ranges::all_of(state_.gaps, &Gap::rows_may_be_gone)) break;
    if (round > 0) OUTRIDER_TRY(rest_for(activity_, kSettlingRest));
    OUTRIDER_TRY(count_missing());
  }
  return {};
}

Result<GapFiller::UnprovenRows> GapFiller::unproven_rows() {
  UnprovenRows found{{}, WallTime::max()};
  if (state_.gaps.empty()) return found;
  verify::Database database(activity_, config_.source, config_.source.dsn, "source.dsn");
  OUTRIDER_TRY(const ReceiptState state, verify::read_usable_receipts(config_, database));
  OUTRIDER_TRY(const std::vector<CandidateTable> tables, list_tables());
  for (const CandidateTable& table : tables) {
    const std::string name = quote_table_name(table.name);
    const std::optional<Gap> gap = possible_gap_of(name, state_.gaps);
    if (!gap) continue;
    verify::ScopedRows selected = rows_of_gap(table, *gap);
    const bool is_dated = selected.is_bounded;
    selected.is_bounded = is_dated && !was_converted_since(state, name, gap->from);
    if (const auto receipts = state.receipts_of(table.name); receipts && state_.has_receipts) {
      selected.condition += " AND " + earlier_rows_sql(*receipts, *gap);
    }
    if (const auto sent = sent_by_time_.find(name); sent != sent_by_time_.end()) {
      selected.condition += " AND NOT (" + sent->second + ")";
    }
    OUTRIDER_TRY(const std::uint64_t count, count_rows({{name, selected}}));
    if (count == 0) continue;
    found.scope[name] = selected;
    if (!is_dated || !table.definition) {
      found.since.reset();
    } else if (found.since) {
      found.since = std::min(*found.since, first_time_in_gap(*table.definition, *gap));
    }
  }
  return found;
}

Result<> GapFiller::send_unproven() {
  OUTRIDER_TRY(const UnprovenRows unproven, unproven_rows());
  if (unproven.scope.empty()) return {};
  if (asks_kafka()) return send_unproven_that_kafka_lacks(unproven);
  for (const auto& [table, rows] : unproven.scope) {
    if (!rows.is_bounded) {
      OUTRIDER_TRY(const std::uint64_t all, count_rows({{table, {"true"}}}));
      withheld_.push_back(fmt::format(
          "Nothing tells which rows of {} were missed.\nTo send them all, with up to {} repeats, "
          "run beside the running relay: {}",
          table, all, terms_.advice.to_relay({"republish", "--table", table, "--where", "true"})));
      continue;
    }
    activity_.begin("sending the rows of " + table + " that are dated in the gap");
    OUTRIDER_TRY(const RepublishProgress sent, republish(table, rows.condition, false));
    tell_sent(sent.delivered, sent.refused,
              "of " + table + " by their time (each may be a repeat)");
  }
  return {};
}

Result<> GapFiller::send_unproven_that_kafka_lacks(const UnprovenRows& rows) {
  KafkaInquiry inquiry(config_, {.scope = rows.scope}, activity_, log_, timeout_);
  OUTRIDER_TRY(const KafkaInquiry::Answer answer, inquiry.ask());
  OUTRIDER_TRY(send_what_kafka_lacks(inquiry));
  if (answer.why_undecided.empty() && answer.held_back == 0) return {};
  AdvisedCommands::Words words = {"verify", "--republish-missing"};
  std::string text;
  if (!answer.why_undecided.empty()) {
    OUTRIDER_TRY(const std::uint64_t count, answer.is_whole
                                                ? Result<std::uint64_t>(answer.undecided)
                                                : count_rows(rows.scope));
    text = fmt::format("Kafka cannot tell whether {} row(s) were delivered: {}.\n", count,
                       answer.why_undecided);
    words.emplace_back("--include-undecidable");
  }
  if (answer.meets_compaction) {
    text +=
        "Rows were not sent to a topic that may be compacted, where a late event replaces a "
        "newer one.\n";
    words.emplace_back("--allow-compacted");
  }
  if (rows.since) {
    const auto since = std::chrono::floor<std::chrono::milliseconds>(*rows.since);
    words.insert(words.end(),
                 {"--since", rfc3339_text(since.time_since_epoch().count()).value_or("@0")});
  }
  withheld_.push_back(
      text + "To send them at the risk of repeats, run: " + terms_.advice.on_pipeline(words));
  return {};
}

Result<std::uint64_t> GapFiller::count_rows(const verify::Scope& scope) {
  std::uint64_t sum = 0;
  for (const auto& [table, rows] : scope) {
    OUTRIDER_TRY(const RepublishProgress count, republish(table, rows.condition, true));
    if (count.matched) {
      sum += *count.matched;
      continue;
    }
    // That count has timed out. This one is patient, but includes rows that a filter withholds.
    OUTRIDER_TRY(const auto session,
                 open_dsn(config_.source.dsn, {.application_name = "outrider_repair"}));
    OUTRIDER_TRY(const QueryResult all,
                 scan_outbox(*session, fmt::format("SELECT pg_catalog.count(*) FROM {} WHERE {}",
                                                   table, rows.condition)));
    sum += static_cast<std::uint64_t>(all.number(0, "count").value_or(0));
  }
  return sum;
}

Result<RepublishProgress> GapFiller::republish(const std::string& table,
                                               const std::string& condition, bool only_counts) {
  if (!only_counts && terms_.service != nullptr) {
    return terms_.service->republish_missing(
        {.table = table, .where = condition, .ignores_receipts = true});
  }
  RepublishOrder order;
  order.table = table;
  order.where = condition;
  order.dry_run = only_counts;
  OUTRIDER_TRY(const auto run, Republish::create(activity_.loop(), log_, activity_.clock(), config_,
                                                 nullptr, order));
  return run_republish(*run, activity_, timeout_);
}

Result<> GapFiller::record_delivered(KafkaInquiry& inquiry, const KafkaInquiry::Answer& answer) {
  if (answer.delivered == 0) return {};
  OUTRIDER_TRY(inquiry.write_receipts());
  print_repair_line(
      "in Kafka",
      fmt::format("{} row(s) had been delivered, and got receipts instead", answer.delivered));
  return {};
}

Result<> GapFiller::send_what_kafka_lacks(KafkaInquiry& inquiry) {
  OUTRIDER_TRY(const verify::ResendCounts sent, inquiry.send_missing());
  tell_sent(sent.republished, sent.refused, "that Kafka lacked");
  return {};
}

void GapFiller::tell_sent(std::uint64_t delivered, std::uint64_t refused,
                          const std::string& which) {
  activity_.clear_progress();
  if (delivered > 0) {
    print_repair_line("sent", fmt::format("{} row(s) {}, {}", delivered, which,
                                          holder_ != nullptr ? "after newer events of their keys"
                                                             : "ahead of newer events"));
  }
  if (refused == 0) return;
  withheld_.push_back(
      fmt::format("{} row(s) were refused, and stay in the outbox.\nTo send them, remove the "
                  "cause, which a running relay logs, and run: {}",
                  refused, terms_.advice.repair({"--apply"})));
}

}  // namespace outrider
