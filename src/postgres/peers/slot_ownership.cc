#include "postgres/peers/slot_ownership.h"

#include <bit>
#include <utility>

#include "core/model/remedy.h"
#include "postgres/client/sqlstate.h"
#include "postgres/peers/unfinished_setup.h"

namespace outrider {
namespace {

/// A holder announces itself once it has read the checkpoint, and another program never does.
/// Reading the server's locks is not free, so a standby asks ever more rarely, down to this.
constexpr int kLooksPerInquiryMax = 32;

constexpr char kReturnCause[] =
    "for a time the pipeline ran with other tables or a narrower filter, and left out events that "
    "it now takes again";

}  // namespace

SlotOwnership::SlotOwnership(const PipelineConfig& config, NoteSink note)
    : source_(config.source),
      profile_(PipelineProfile::of(config)),
      note_(std::move(note)),
      may_want_older_rows_(may_want_older_rows(config)) {}

void SlotOwnership::inquire(const ServerFacts& facts) {
  inquiry_.emplace(source_, profile_, facts);
  holder_pid_ = facts.slot ? facts.slot->active_pid : 0;
  looks_at_holder_ = 0;
}

void SlotOwnership::closed() {
  inquiry_.reset();
  differences_.clear();
  pooled_announcement_.clear();
  walsender_pid_ = 0;
}

void SlotOwnership::saw_holder(std::int64_t pid) {
  if (!inquiry_ || inquiry_->next_statement() || pid == 0) return;
  const bool is_new = std::exchange(holder_pid_, pid) != pid;
  looks_at_holder_ = is_new ? 1 : looks_at_holder_ + 1;
  const bool is_due = std::has_single_bit(static_cast<unsigned>(looks_at_holder_)) ||
                      looks_at_holder_ % kLooksPerInquiryMax == 0;
  if (is_new || (is_due && !inquiry_->holder())) inquiry_->ask_again();
}

std::optional<PeerWatch::Request> SlotOwnership::next_request() {
  if (!inquiry_) return std::nullopt;
  if (walsender_pid_ == 0) {
    std::optional<std::string> sql = inquiry_->next_statement();
    if (!sql) return std::nullopt;
    return PeerWatch::Request{std::move(*sql),
                              [this](const Answer& answer, Now) { return take(answer); }};
  }
  if (inquiry_->can_record() && !is_recorded_) {
    const auto on_answer = [this](const Answer& answer, Now) {
      is_recorded_ = true;
      if (answer.error) {
        note_({LogLevel::warn,
               "cannot record the slot's owner; the next stream tries again",
               {{"error", answer.error->message}}});
      }
      return Result<>();
    };
    return PeerWatch::Request{inquiry_->record_sql(walsender_pid_), on_answer};
  }
  return std::nullopt;
}

std::optional<PeerWatch::Request> SlotOwnership::announce() {
  if (!inquiry_ || walsender_pid_ == 0 || std::exchange(is_announced_, true)) return std::nullopt;
  return PeerWatch::Request{announce_sql(inquiry_->profile(), walsender_pid_, false)};
}

Result<> SlotOwnership::take(const Answer& answer) {
  if (answer.error) {
    return fail(classify_server_error("cannot read the slot's owner", *answer.error));
  }
  inquiry_->take(answer.rows);
  if (inquiry_->next_statement()) return {};
  OUTRIDER_TRY(inquiry_->verdict());
  if (may_want_older_rows_ && inquiry_->is_setup_unfinished()) {
    return fail(unfinished_setup_error(source_));
  }
  const std::vector<std::string> before = std::exchange(differences_, inquiry_->differences());
  if (!differences_.empty() && differences_ != before) {
    const Error warning = disagreement_warning(differences_);
    note_({LogLevel::warn, warning.message, {{"hint", warning.hint}}});
  }
  return {};
}

bool SlotOwnership::admits(std::string_view stored) {
  const auto owner = PipelineProfile::read(JsonDom::parse(stored).value_or(JsonDom())["profile"]);
  const Result<> judged = owner && inquiry_ ? inquiry_->verdict_by(*owner) : Result<>();
  if (!judged) refusal_ = judged.error();
  return !refusal_;
}

void SlotOwnership::joined(int walsender_pid, std::string_view stored, WallTime delivered_until,
                           WallTime now, GapBook& gaps) {
  if (!inquiry_) return;
  walsender_pid_ = walsender_pid;
  pooled_announcement_ = announce_sql(inquiry_->profile(), walsender_pid, true);
  is_announced_ = is_recorded_ = false;
  differences_.clear();
  // A reconnect may load a checkpoint from before this tenure's first one.
  const JsonDom before = JsonDom::parse(text_.empty() ? stored : text_).value_or(JsonDom());
  SelectionHistory history = SelectionHistory::read(before["former"]);
  if (const std::optional<PipelineProfile> last = PipelineProfile::read(before["profile"])) {
    const std::optional<WallTime> since =
        history.change(last->selection, profile_.selection, inquiry_->tables(), delivered_until);
    // Receipts begin anew with each selection, so they cannot show that this gap is filled.
    if (since) {
      gaps.open({.table = "",
                 .from = *since,
                 .until = now,
                 .found_at = now,
                 .cause = kReturnCause,
                 .rows_may_be_gone = true,
                 .is_only_reported = true});
      note_({LogLevel::warn, kReturnCause, {{"hint", kRepairAdvice}}, ErrorCause::other, true});
    }
  }
  JsonWriter json;
  json.open_object().name("profile").raw(inquiry_->profile().encode());
  history.write(json.name("former"));
  if (source_.snapshot != SnapshotMode::never) json.name("snapshot").boolean(true);
  text_ = json.close_object().json();
}

}  // namespace outrider
