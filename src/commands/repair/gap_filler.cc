#include "commands/repair/gap_filler.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "commands/repair/repair_text.h"
#include "commands/verify/receipt_check.h"

namespace outrider {
namespace {

/// A search fails if the relay reconnects meanwhile, as it does to recover the rows just found.
constexpr int kSearchAttempts = 3;
/// A relay begins to recover missed rows within this time of finding them, if it does so at all.
constexpr std::chrono::seconds kRecoveryGrace{6};
/// One round ends a gap of missing rows. The next may end the possible gap around it, once the new
/// receipts are old enough to be evidence.
constexpr int kSettlingRounds = 3;
constexpr std::chrono::seconds kSettlingRest{1};

}  // namespace

GapFiller::GapFiller(const Parts& parts, SqlSession& session, SlotHolder& relay)
    : parts_(parts),
      session_(session),
      relay_(relay),
      choice_(parts.found, parts.plan),
      sender_(parts.config, parts.plan.allows_repeats, relay, session, parts.activity, parts.log,
              parts.timeout) {}

Result<BatchResult> GapFiller::carry_out(const Batch& batch) {
  if (const std::string step = RepairText::step_of(batch); !step.empty()) {
    parts_.activity.begin(step);
  }
  Result<BatchResult> result = sender_.send(batch);
  parts_.activity.clear_progress();
  if (result) RepairText::print_sent(sent_.emplace_back(SentBatch{batch, *result}));
  return result;
}

Result<> GapFiller::carry_out_all(const std::vector<Batch>& batches) {
  for (const Batch& batch : batches) {
    const Result<BatchResult> result = carry_out(batch);
    // A table that cannot be sent must not keep the stream from the others. It fails again later.
    const bool can_wait = batch.is_ahead() && batch.way == Batch::Way::direct;
    if (!result && !(can_wait && result.error().kind == ErrorKind::configuration)) {
      return fail(result.error());
    }
  }
  return {};
}

Result<BatchResult> GapFiller::clear_suspects() { return carry_out(choice_.suspects()); }

Result<> GapFiller::fill_ahead(std::uint32_t slot_xmin) {
  OUTRIDER_TRY(const auto tables, list_outbox_tables(session_, parts_.config));
  return carry_out_all(choice_.ahead(tables, slot_xmin, parts_.activity.now().wall));
}

Result<GapFiller::Outcome> GapFiller::fill_late() {
  OUTRIDER_TRY(state_, relay_.await_stream());
  if (state_.has_receipts) OUTRIDER_TRY(fill_missing());
  OUTRIDER_TRY(fill_possible_gaps());
  OUTRIDER_TRY(settle_gaps());
  std::erase_if(state_.gaps, [](const Gap& gap) { return gap.is_accepted; });
  // Rows that were refused or undecided ahead of the stream have been tried again since.
  std::erase_if(sent_, [](const SentBatch& sent) { return sent.batch.is_ahead(); });
  return Outcome{state_.gaps, sent_};
}

Result<ReceiptState> GapFiller::read_receipts() {
  const SourceConfig& source = parts_.config.source;
  verify::Database database(parts_.activity, source, source.dsn, "source.dsn");
  return verify::read_usable_receipts(parts_.config, database);
}

Result<RepublishProgress> GapFiller::find_missing() {
  for (int attempt = 1;; ++attempt) {
    Result<RepublishProgress> counted = relay_.republish_missing({.only_counts = true});
    if (!counted && (attempt == kSearchAttempts || counted.error().stops ||
                     counted.error().code == verify::kInterruptedCode)) {
      return counted;
    }
    OUTRIDER_TRY(state_, relay_.await_stream());
    if (counted) return counted;
  }
}

/// Rows that the relay is about to recover would be sent twice.
Result<RepublishProgress> GapFiller::find_left_by_relay() {
  for (std::uint64_t before = 0;;) {
    OUTRIDER_TRY(const RepublishProgress found, find_missing());
    const std::uint64_t count = found.matched.value_or(1);  // Counting many rows can time out.
    if (count == 0 || !state_.recovers || (before > 0 && count >= before)) return found;
    before = count;
    OUTRIDER_TRY(rest_for(parts_.activity, kRecoveryGrace));
  }
}

Result<> GapFiller::fill_missing() {
  parts_.activity.begin("comparing the outbox with its receipts");
  OUTRIDER_TRY(const RepublishProgress found, find_left_by_relay());
  if (found.matched == 0) return {};
  const MissingSeconds missing = found.search.value_or(SearchReport()).missing;
  OUTRIDER_TRY(const ReceiptState receipts, read_receipts());
  std::optional<SentBatch> doubtful;
  if (const std::optional<Batch> batch = choice_.doubtful(receipts, missing)) {
    OUTRIDER_TRY(const std::uint64_t rows, sender_.count(batch->scope));
    if (rows > 0) {
      OUTRIDER_TRY(carry_out(*batch));
      doubtful = sent_.back();
    }
  }
  return carry_out_all(choice_.trusted(receipts, missing, doubtful));
}

Result<> GapFiller::fill_possible_gaps() {
  if (std::ranges::count(state_.gaps, Gap::Kind::possible, &Gap::kind) == 0) return {};
  OUTRIDER_TRY(const ReceiptState receipts, read_receipts());
  OUTRIDER_TRY(const auto tables, list_outbox_tables(session_, parts_.config));
  std::vector<Batch> unproven;
  for (const CandidateTable& table : tables) {
    std::optional<Batch> batch =
        choice_.unproven(table, state_.gaps, receipts, state_.has_receipts, sent_);
    if (!batch) continue;
    OUTRIDER_TRY(const std::uint64_t rows, sender_.count(batch->scope));
    if (rows > 0) unproven.push_back(std::move(*batch));
  }
  return carry_out_all(choice_.with_ways(std::move(unproven)));
}

Result<> GapFiller::settle_gaps() {
  OUTRIDER_TRY(state_, relay_.await_stream());
  for (int round = 0; state_.has_receipts && round < kSettlingRounds; ++round) {
    if (std::ranges::all_of(state_.gaps, &Gap::rows_may_be_gone)) break;
    if (round > 0) OUTRIDER_TRY(rest_for(parts_.activity, kSettlingRest));
    OUTRIDER_TRY(find_missing());
  }
  return {};
}

}  // namespace outrider
