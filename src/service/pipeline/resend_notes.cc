#include "service/pipeline/resend_notes.h"
#include "service/pipeline/dsn_provider.h"

#include <utility>

namespace outrider {

ResendNotes::ResendNotes(EventLoop& loop, const PipelineConfig& config, NoteSink note, WallTime now)
    : slot_(config.source.slot),
      note_(std::move(note)),
      journal_(events_.open(config.name, now)),
      runner_(loop, SideConnection::Purpose::dead_letters, config.source,
              dsn_provider(discards_dsn(config))) {}

void ResendNotes::drive(Now now) {
  if (has_ended_) return;
  if (events_.last_number() > taken_) {
    events_.each_settled(taken_, [this](const RecentEvent& event) {
      if (event.stage != EventStage::delivered) return;
      unwritten_.push_back({std::string(event.table), std::string(event.id)});
    });
    taken_ = events_.last_number();
  }
  if (!has_unwritten() && runner_.closed()) return;
  if (const Result<> written = write(now); !written) {
    note_({LogLevel::warn,
           "cannot note which discarded events were sent again, so trace may still call them "
           "discarded; the events themselves are sent",
           {{"error", describe(written.error())}}});
    end();
  }
}

Result<> ResendNotes::write(Now now) {
  OUTRIDER_TRY(runner_.drive(now));
  if (access_ && !access_->takes_resends) end();
  if (!runner_.idle() || unwritten_.empty()) return {};
  const auto take = [this](const Answer& answer, Now) -> Result<> {
    if (answer.error) return fail(classify_server_error("cannot use the discards", *answer.error));
    if (!access_) access_ = DiscardAccess::of(answer.rows);
    return {};
  };
  if (!access_) return runner_.send(DiscardAccess::sql(), now, take);
  return runner_.send(note_resends_sql(slot_, std::exchange(unwritten_, {}), access_->has_letters),
                      now, take);
}

void ResendNotes::end() {
  has_ended_ = true;
  unwritten_.clear();
  runner_.close();
}

}  // namespace outrider
