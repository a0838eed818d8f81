// Publisher sends rows to the sink, and handles the delivery reports.
//
// A row is sent, has to wait, or goes to the DeadLetterer; between rows, DeadLetterRetry sends
// stored dead letters again. Owns those two, and the Outlet and LetterBook that all three share. An
// error from any call means that the relay has to stop. Thread: loop. Pure. Rules:
// docs/reference/delivery.md.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/relay/dead_letter_retry.h"
#include "core/relay/dead_letterer.h"
#include "core/relay/letter_book.h"
#include "core/relay/outlet.h"

namespace outrider {

class Publisher {
 public:
  Publisher(const RelayOptions& options, const RelayPorts& ports, AckTracker& tracker,
            const StreamHandshake& handshake, RelayCounters& counters, Traffic& traffic);
  Publisher(const Publisher&) = delete;
  Publisher& operator=(const Publisher&) = delete;

  /// Sends the row or dead-letters it. Returns false if the row must wait and be passed in again.
  Result<bool> publish(const OutgoingRow& row, Now now);
  /// See Outlet.
  void mark(const ResumePoint& point, bool whole, Now now) { outlet_.mark(point, whole, now); }
  bool awaits_whole_mark() const { return outlet_.awaits_whole_mark(); }
  MonoTime held_until() const { return outlet_.held_until(); }
  /// Tells the operator why no rows are delivered, if so.
  Trouble trouble() const;
  /// Stops reporting that a row holds up delivery, once the relay no longer awaits that row's
  /// acknowledgement. Called after each event loop iteration that leaves no row to send.
  void review_holdup();

  void accepted(const Accepted& report);
  void delivered(const Delivered& report, Now now);
  /// Handles a rejection caused by the record, its route or its topic. A sink restart follows.
  Result<> refused(Refused refused, Now now);
  /// Restarts the sink and marks its in-flight rows for resending.
  void restart_sink(Now now);
  void stream_joined(const StreamHandshake::Joined& joined, Now now);
  void forget_flushed() { outlet_.refusals().forget_before(tracker_.flushed_lsn()); }

  const PoisonIsolator& isolator() const { return outlet_.isolator(); }
  std::size_t suspects() const { return outlet_.refusals().suspects() + retry_.suspects(); }
  std::size_t parked_keys() const { return book_.lanes.size(); }
  ParkedLanes& lanes() { return book_.lanes; }
  DeadLetterer& letters() { return letters_; }
  const DeadLetterer& letters() const { return letters_; }
  DeadLetterRetry& retry() { return retry_; }
  const DeadLetterRetry& retry() const { return retry_; }

 private:
  Result<bool> offer(const OutgoingRow& row, Now now);
  Result<bool> send_row(const OutgoingRow& row, Now now);
  bool rows_wait_in_sink() const;
  void in_broker_log(std::uint64_t sequence);

  const RelayPorts ports_;
  const bool is_transactional_;
  const bool limits_only_streaks_;
  AckTracker& tracker_;
  const StreamHandshake& handshake_;
  RelayCounters& counters_;

  Outlet outlet_;
  LetterBook book_;
  DeadLetterRetry retry_;
  DeadLetterer letters_;
};

}  // namespace outrider
