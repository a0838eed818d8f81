#include "commands/repair/slot_holder.h"

namespace outrider {

Result<RepublishProgress> run_republish(Republish& republish, verify::Activity& activity,
                                        std::chrono::seconds timeout) {
  std::uint64_t delivered = 0;
  MonoTime progress_at = activity.now().mono;
  while (true) {
    const Now now = activity.now();
    republish.turn(now);
    const RepublishProgress progress = republish.progress();
    if (progress.done && progress.error) return fail(*progress.error);
    if (progress.done) return progress;
    const std::uint64_t more = progress.delivered - delivered;
    delivered = progress.delivered;
    if (more > 0 || !progress.waiting) progress_at = now.mono;
    if (now.mono - progress_at >= timeout) return fail(repair_stalled(describe(progress.waiting)));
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
