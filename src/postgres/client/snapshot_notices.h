// SnapshotNotices collects what the server says while logical decoding looks for its snapshot.
//
// Decoding reads the WAL from the slot's restart position, and skips every commit before its
// *consistent point*. That point lies before the slot's confirmed position, unless the slot was
// copied without `pg_logical/snapshots`. The server names it only in notices (snapbuild.c). Their
// texts are translated, so this class reads just the source function and the numbers. Pure.
#pragma once

#include <string_view>

#include "base/lsn.h"

namespace outrider {

class SnapshotNotices {
 public:
  /// Ignores a notice about anything else.
  void take(std::string_view function, std::string_view message, std::string_view detail);

  /// False if decoding has not begun, or if the server does not send these notices.
  bool has_begun() const { return restart_lsn_.is_valid(); }
  Lsn restart_lsn() const { return restart_lsn_; }
  /// Invalid until the server has reached it.
  Lsn consistent_point() const { return consistent_point_; }
  /// The server has found no saved snapshot, and waits for the transactions that were open.
  bool is_building() const { return has_waited_ && !consistent_point_.is_valid(); }
  /// The server has taken a snapshot that another slot saved after this slot's restart position. A
  /// transaction that was open there comes without its earlier rows, or not at all.
  bool cuts_transactions() const { return is_restored_ && consistent_point_ > restart_lsn_; }

 private:
  Lsn restart_lsn_;
  Lsn consistent_point_;
  bool has_waited_ = false;
  bool is_restored_ = false;
};

}  // namespace outrider
