#include "service/pipeline/republish_letters.h"

#include <chrono>

#include "core/relay/relay.h"
#include "postgres/dead_letters/discards.h"
#include "service/pipeline/dsn_provider.h"

namespace outrider {
namespace {

/// The holder has its own turns, and wakes nobody when it has done its part.
constexpr std::chrono::milliseconds kHolderPollInterval{20};

}  // namespace

RepublishLetters::RepublishLetters(EventLoop& loop, const PipelineConfig& config, Relay* live,
                                   bool rows_are_missed, bool has_letter_table)
    : loop_(loop),
      config_(config),
      live_(live),
      witness_(rows_are_missed && has_letter_table ? Witness::undecided : Witness::nobody) {
  if (has_letter_table) marks_.emplace(loop, config, live);
}

bool RepublishLetters::knows_keys() const {
  if (witness_ == Witness::holder) return live_->takes_missed_rows();
  return witness_ == Witness::table ? table_->is_done() : witness_ == Witness::nobody;
}

bool RepublishLetters::holds_back(std::string_view key, std::string_view topic) const {
  if (witness_ == Witness::nobody || key.empty()) return false;
  if (!knows_keys()) return true;
  return table_ ? table_->is_parked(key, topic) : live_->has_parked(key, topic);
}

Result<> RepublishLetters::drive(Now now) {
  driven_at_ = now.mono;
  if (marks_) OUTRIDER_TRY(marks_->drive(now));
  if (witness_ == Witness::undecided) {
    witness_ = live_ != nullptr && live_->takes_missed_rows() ? Witness::holder : Witness::table;
    if (witness_ == Witness::table) {
      table_.emplace(loop_, config_, dsn_provider(config_.source.dsn),
                     dsn_provider(discards_dsn(config_)));
    }
  }
  if (witness_ == Witness::holder) return follow_holder();
  return table_ ? table_->drive(now) : Result<>();
}

Result<> RepublishLetters::follow_holder() {
  const bool has_dropped_rows = !handed_.empty() && live_->counters().tenures_ended != tenure_;
  if (has_dropped_rows || live_->stopping() || live_->source_state() == SourceState::waiting) {
    return fail(ErrorKind::fatal, "the relay has left its stream while missed rows were sent",
                "the other rows are still in their table; run the command again");
  }
  for (; !handed_.empty() && live_->has_stored_missed(handed_.front().ticket);
       handed_.pop_front()) {
    settled_.push_back(handed_.front().sequence);
  }
  return {};
}

Result<ProduceStatus> RepublishLetters::store(const DeadLetter& letter, std::uint64_t sequence,
                                              Now now) {
  const bool follows = letter.reason == DeadLetterReason::key_parked;
  if (follows && !knows_keys()) return ProduceStatus::busy;
  if (follows && witness_ == Witness::holder) {
    OUTRIDER_TRY(const std::optional<std::uint64_t> ticket, live_->store_missed(letter, now));
    is_holder_busy_ = !ticket;
    if (!ticket) return ProduceStatus::busy;
    tenure_ = live_->counters().tenures_ended;
    handed_.push_back({sequence, *ticket});
    ++parked_;
    return ProduceStatus::accepted;
  }
  held_ += follows ? 1 : 0;
  receipts_->withhold(sequence);
  settled_.push_back(sequence);
  return ProduceStatus::accepted;
}

bool RepublishLetters::next_stored(std::uint64_t& sequence) {
  if (settled_.empty()) return false;
  sequence = settled_.front();
  settled_.pop_front();
  return true;
}

Trouble RepublishLetters::trouble() const {
  if (Trouble of_marks = marks_ ? marks_->trouble() : Trouble()) return of_marks;
  if (knows_keys()) return handed_.empty() ? Trouble() : live_->trouble();
  if (witness_ != Witness::holder) return table_ ? table_->trouble() : Trouble();
  return transient("only the relay's stream can tell which keys are parked, and it does not run",
                   "wait, or see \"outrider status\"");
}

std::optional<MonoTime> RepublishLetters::deadline() const {
  return earliest(own_deadline(), marks_ ? marks_->deadline() : std::nullopt);
}

std::optional<MonoTime> RepublishLetters::own_deadline() const {
  if (!settled_.empty()) return driven_at_;
  if (table_) return table_->deadline();
  const bool waits = !knows_keys() || !handed_.empty() || is_holder_busy_;
  return waits ? std::optional(driven_at_ + kHolderPollInterval) : std::nullopt;
}

}  // namespace outrider
