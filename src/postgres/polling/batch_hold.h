// BatchHold finds out when a polled batch that the sink does not take is in somebody's way.
//
// The batch's lock holds up DDL on the outbox, and inserts queue behind that. Giving the batch back
// may repeat its rows in flight, so one that advances is left to finish. It asks within the batch's
// own transaction, which works behind a pooler too. Thread: loop. Errors: those of the connection,
// which it borrows.
#pragma once

#include <chrono>

#include "postgres/client/side_connection.h"

namespace outrider {

class BatchHold {
 public:
  static constexpr std::chrono::seconds kStandstillMax{2};
  static constexpr std::chrono::milliseconds kQuestionInterval{200};

  explicit BatchHold(SideConnection& connection) : connection_(connection) {}

  /// Rows were loaded or acknowledged.
  void advanced(MonoTime now);
  /// When ask() is due.
  MonoTime deadline() const { return next_question_; }
  /// Requires an idle connection.
  Result<> ask(Now now);
  bool is_in_the_way() const { return is_in_the_way_; }

 private:
  SideConnection& connection_;
  MonoTime next_question_{};
  bool is_in_the_way_ = false;
};

}  // namespace outrider
