// The safe point: the WAL position from which pgoutput can read a slot that was made with another
// plugin.
//
// pgoutput decodes each change with the publication as it was when the change was written. So the
// slot must advance past every transaction that wrote before the publication existed, however late
// it commits. Finding the position blocks until those transactions have ended. It is stored in the
// publication's comment, so that a later run can reuse it after the connector has stopped.
#pragma once

#include <string>

#include "base/lsn.h"
#include "commands/take_over/take_over_session.h"

namespace outrider {

struct SafePoint {
  Lsn lsn;  ///< The LSN from which pgoutput can decode; invalid if it can decode the whole slot.
  /// A hash of the publication's state. `lsn` holds only while the publication is unchanged.
  std::string version;
};

/// Returns the WAL position from which pgoutput can decode the slot. First creates the publication,
/// if the plan requires it.
Result<SafePoint> find_safe_point(TakeOverSession& session, const TakeOverPlan& plan);

/// Fails if the publication has changed since `point` was found.
Result<> check_safe_point(TakeOverSession& session, const SafePoint& point);

}  // namespace outrider
