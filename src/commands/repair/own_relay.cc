#include "commands/repair/own_relay.h"

#include <string_view>
#include <utility>

namespace outrider {

OwnRelay::OwnRelay(PipelineConfig config, RepairTerms terms, verify::Activity& activity, Log& log,
                   std::chrono::seconds timeout)
    : starts_(std::move(config), std::move(terms)),
      activity_(activity),
      log_(log),
      timeout_(timeout),
      made_at_(activity.now().mono) {}

OwnRelay::~OwnRelay() { activity_.companion = nullptr; }

Result<> OwnRelay::catch_up() {
  while (true) {
    Result<> done = start_and_catch_up();
    if (done || !starts_.goes_on_after(done.error())) return done;
    starts_.note_failure(done.error());
    (void)stop();  // Its error is the one above.
  }
}

Result<> OwnRelay::start_and_catch_up() {
  OUTRIDER_TRY(pipeline_,
               Pipeline::create(activity_.loop(), log_, activity_.clock(), starts_.config(),
                                nullptr, {.address = "outrider repair"}));
  starts_.begin(*pipeline_);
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
  starts_.after_turn(*pipeline_, now);
  const std::uint64_t acknowledged = relay.counters().acknowledged;
  if (std::exchange(acknowledged_, acknowledged) != acknowledged || streams()) {
    progress_at_ = now.mono;
  }
  if (relay.paused_by_operator() || now.mono - progress_at_ >= timeout_) {
    return fail(repair_stalled(pipeline_->readiness().reason));
  }
  return pipeline_->deadline(now);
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
  order.are_missed = true;
  order.missing = !rows.ignores_receipts;
  if (order.missing) order.audit_age_max = age_of(made_at_, activity_);
  order.dry_run = rows.only_counts;
  order.table = rows.table;
  order.where = rows.where;
  OUTRIDER_TRY(const auto republish, pipeline_->republish(order));
  return run_republish(*republish, activity_, timeout_);
}

Result<> OwnRelay::await_decision(const std::vector<Gap>& gaps, Gap::Decision decision) {
  OUTRIDER_TRY(await_stream());
  for (const Gap& gap : gaps) pipeline_->gaps()->await_decision(gap.number, decision);
  OUTRIDER_TRY(await_stream());  // That is once the checkpoint has them.
  return {};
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
