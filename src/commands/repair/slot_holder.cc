#include "commands/repair/slot_holder.h"

#include <algorithm>
#include <utility>

namespace outrider {

Result<> RepublishWatch::check(const RepublishProgress& progress) {
  const MonoTime now = activity_.now().mono;
  const SearchReport search = progress.search.value_or(SearchReport());
  const std::uint64_t settled = progress.delivered + progress.refused + progress.parked;
  const std::uint64_t done = std::max(search.compared + settled, done_);
  const std::uint64_t more = done - std::exchange(done_, done);
  const bool waits = (progress.waiting && !search.is_at_server) || progress.sent > settled;
  if (more > 0 || !waits) progress_at_ = now;
  if (now - progress_at_ < timeout_) return activity_.advance(more);
  return fail(repair_stalled(progress.waiting ? describe(progress.waiting)
                                              : "the sink does not acknowledge the rows"));
}

Result<RepublishProgress> run_republish(Republish& republish, verify::Activity& activity,
                                        std::chrono::seconds timeout) {
  RepublishWatch watch(activity, timeout);
  while (true) {
    republish.turn(activity.now());
    const RepublishProgress progress = republish.progress();
    if (progress.done && progress.error) return fail(*progress.error);
    if (progress.done) return progress;
    OUTRIDER_TRY(watch.check(progress));
    OUTRIDER_TRY(activity.wait(republish.deadline()));
  }
}

std::chrono::milliseconds age_of(MonoTime since, const verify::Activity& activity) {
  return std::chrono::floor<std::chrono::milliseconds>(activity.now().mono - since);
}

Result<> rest_for(verify::Activity& activity, std::chrono::milliseconds time) {
  for (const MonoTime end = activity.now().mono + time; activity.now().mono < end;) {
    OUTRIDER_TRY(activity.wait(end));
  }
  return {};
}

Error repair_stalled(const std::string& reason) {
  return never_retried(
      {ErrorKind::fatal, "the repair does not get on: " + reason,
       "remove the cause or raise --timeout, and run the command again; it gives no event up",
       "REPAIR_STALLED"});
}

}  // namespace outrider
