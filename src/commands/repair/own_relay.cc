#include "commands/repair/own_relay.h"

#include <string_view>
#include <utility>

#include "base/exit_code.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

/// A relay stops once for a lost slot, and once for a schema change that has hidden rows.
constexpr int kOwnStartsMax = 3;

}  // namespace

// A recovery opens a gap itself unless it can prove that none is left. Under `report` the
// reconciliation has to judge the gap too. And a relay without a checkpoint that cannot recover may
// take the new slot for its first.
bool relay_answers_for_gap(const PipelineConfig& config, const Damage& damage, bool recovers) {
  return recovers ? slot_policy(config).recovers : damage.checkpoint.has_value();
}

OwnRelay::OwnRelay(PipelineConfig config, const Damage& damage, verify::Activity& activity,
                   Log& log, std::chrono::seconds timeout)
    : config_(std::move(config)),
      damage_(damage),
      activity_(activity),
      log_(log),
      timeout_(timeout),
      slot_loss_(damage.slot_loss) {}

OwnRelay::~OwnRelay() { activity_.companion = nullptr; }

Result<> OwnRelay::catch_up() {
  for (int starts = 1;; ++starts) {
    Result<> done = start_and_catch_up();
    if (done || starts == kOwnStartsMax) return done;
    const Error& error = done.error();
    if (!error.restarts && !error.events_may_be_missing && error.code != kFencedCode) return done;
    if (damage_.contents.owes_snapshot()) return done;
    if (error.cause == ErrorCause::slot_lost) slot_loss_ = error.headline();
    (void)stop();  // Its error is the one above.
  }
}

Result<> OwnRelay::start_and_catch_up() {
  PipelineConfig config = config_;
  config.cleanup.retention_ms = 0;
  if (!damage_.contents.owes_snapshot()) config.source.snapshot = SnapshotMode::never;
  if (!slot_loss_.empty()) {
    config.source.create_slot = true;
    config.delivery.on_slot_lost = OnSlotLost::recreate;
    if (damage_.receipts_position.is_valid()) config.delivery.on_missed_rows = OnMissedRows::send;
  }
  OUTRIDER_TRY(pipeline_, Pipeline::create(activity_.loop(), log_, activity_.clock(), config,
                                           nullptr, {.address = "outrider repair"}));
  if (RecoverySource* const recovery = pipeline_->recovery()) recovery->vouch_for(vouched_);
  acknowledged_ = 0;
  progress_at_ = activity_.now().mono;
  activity_.companion = [this] { return turn(); };
  OUTRIDER_TRY(await_stream());
  for (const MonoTime began = activity_.now().mono; !pipeline_->published_all_since(began);) {
    OUTRIDER_TRY(activity_.wait());
  }
  return {};
}

Result<std::optional<MonoTime>> OwnRelay::turn() {
  const Now now = activity_.now();
  pipeline_->turn(now);
  const Relay& relay = pipeline_->relay();
  if (const std::optional<Error>& error = relay.stop_error()) return fail(*error);
  record_slot_gap(now);
  const std::uint64_t acknowledged = relay.counters().acknowledged;
  if (std::exchange(acknowledged_, acknowledged) != acknowledged || streams()) {
    progress_at_ = now.mono;
  }
  if (relay.paused_by_operator() || now.mono - progress_at_ >= timeout_) {
    return fail(repair_stalled(pipeline_->readiness().reason));
  }
  return pipeline_->deadline(now);
}

void OwnRelay::record_slot_gap(Now now) {
  GapBook* const book = pipeline_->gaps();
  if (slot_loss_.empty() || book == nullptr || !pipeline_->relay().ever_streamed() ||
      std::exchange(has_recorded_gap_, true)) {
    return;
  }
  if (relay_answers_for_gap(config_, damage_, pipeline_->sends_older_rows())) return;
  const WallTime server_now = now.wall + pipeline_->wal()->clock_ahead();
  book->open({.table = "",
              .from = damage_.contents.delivered_until,
              .until = server_now,
              .found_at = server_now,
              .cause = slot_loss_,
              .rows_may_be_gone = !config_.outbox.messages.prefixes.empty()});
}

bool OwnRelay::streams() const {
  const GapBook* const book = pipeline_->gaps();
  return book != nullptr && book->is_stored() && std::string_view(pipeline_->role()) == "active" &&
         !pipeline_->sends_older_rows() && !pipeline_->wal()->awaits_first_look() &&
         pipeline_->readiness().ready;
}

Result<SlotHolder::State> OwnRelay::await_stream() {
  while (!streams()) OUTRIDER_TRY(activity_.wait());
  return State{pipeline_->writes_receipts(), pipeline_->recovery() != nullptr,
               pipeline_->gaps()->gaps()};
}

Result<RepublishProgress> OwnRelay::republish_missing(const MissingRows& rows) {
  RepublishOrder order;
  order.missing = !rows.ignores_receipts;
  order.dry_run = rows.only_counts;
  order.table = rows.table;
  order.where = rows.where;
  OUTRIDER_TRY(const auto republish, pipeline_->republish(order));
  return run_republish(*republish, activity_, timeout_);
}

std::uint64_t OwnRelay::recovered_rows() const {
  const RecoverySource* const recovery = pipeline_->recovery();
  return recovery != nullptr ? recovery->status().all_rows : 0;
}

std::uint64_t OwnRelay::dead_letters() const { return pipeline_->relay().counters().dead_letters; }

Result<> OwnRelay::stop() {
  activity_.companion = nullptr;
  if (!pipeline_ || pipeline_->released()) return {};
  Relay& relay = pipeline_->relay();
  relay.request_stop(activity_.now());
  while (!pipeline_->closed()) {
    pipeline_->turn(activity_.now());
    if (relay.phase() == Phase::stopped && !pipeline_->released()) {
      pipeline_->release(activity_.now());
    }
    OUTRIDER_TRY(activity_.wait(pipeline_->deadline(activity_.now())));
  }
  if (const std::optional<Error>& error = relay.stop_error()) return fail(*error);
  return {};
}

}  // namespace outrider
