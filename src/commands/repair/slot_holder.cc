#include "commands/repair/slot_holder.h"

#include <utility>

namespace outrider {

Result<> RepublishTimeout::check(const RepublishProgress& progress, MonoTime now) {
  const std::uint64_t settled = progress.delivered + progress.refused;
  const bool waits = progress.waiting || progress.sent > settled;
  if (std::exchange(settled_, settled) != settled || !waits) progress_at_ = now;
  if (now - progress_at_ < timeout_) return {};
  return fail(repair_stalled(progress.waiting ? describe(progress.waiting)
                                              : "the sink does not acknowledge the rows"));
}

Result<RepublishProgress> run_republish(Republish& republish, verify::Activity& activity,
                                        std::chrono::seconds timeout) {
  std::uint64_t delivered = 0;
  RepublishTimeout limit(activity.now().mono, timeout);
  while (true) {
    const Now now = activity.now();
    republish.turn(now);
    const RepublishProgress progress = republish.progress();
    if (progress.done && progress.error) return fail(*progress.error);
    if (progress.done) return progress;
    const std::uint64_t more = progress.delivered - delivered;
    delivered = progress.delivered;
    OUTRIDER_TRY(limit.check(progress, now.mono));
    OUTRIDER_TRY(activity.advance(more));
    OUTRIDER_TRY(activity.wait(republish.deadline()));
  }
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
