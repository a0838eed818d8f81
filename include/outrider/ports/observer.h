// The port through which the core reports what it does.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "outrider/base/clock.h"
#include "outrider/base/lsn.h"
#include "outrider/base/result.h"
#include "outrider/model/change.h"
#include "outrider/model/dead_letter.h"
#include "outrider/model/kafka_record.h"

namespace outrider {

enum class Phase : std::uint8_t {
  starting,
  streaming,
  paused,
  backing_off,
  draining,   ///< Asked to stop: reading to the end of the transaction, waiting for acks.
  finishing,  ///< Everything acknowledged; CopyDone exchange.
  stopped,
};

const char* to_string(Phase phase);

/// Implementations write logs and metrics; they never influence the core.
class RelayObserver {
 public:
  virtual ~RelayObserver() = default;

  virtual void on_phase(Phase from, Phase to) = 0;
  /// Streaming has started at `from`.
  virtual void on_stream_start(Lsn from, bool resumed) = 0;
  /// The source connection was lost, and is retried after `delay`.
  virtual void on_source_lost(const Error& error, std::chrono::milliseconds delay) = 0;
  /// The producer is being replaced and the stream rewound to `rewind_to`.
  virtual void on_sink_restart(const Error& error, Lsn rewind_to) = 0;
  /// A row could not be decoded, routed or sent. `event` may be partly empty.
  virtual void on_row_refused(const OutboxEvent& event, Lsn commit_lsn, const Error& error) = 0;
  /// A row became a dead letter. `event` may be partly empty.
  virtual void on_dead_letter(const OutboxEvent& event, const RowPlace& row,
                              DeadLetterReason reason, const Error& error) = 0;
  /// The broker rejected a batch, so its rows are resent one by one.
  virtual void on_isolation(const Error& error, std::size_t suspects) = 0;
  /// Rows are held, for example by a failing topic or the dead-letter rate limit. Called when the
  /// reason changes; an empty `why` ends the hold.
  virtual void on_rows_held(const std::string& why) = 0;
  /// Reports the result and the warnings of slot validation.
  virtual void on_slot_verdict(bool adopted, const std::vector<std::string>& warnings) = 0;
  /// A dead letter was retried. `refused` is null if it was delivered.
  virtual void on_retried(std::int64_t number, const std::string& event_id,
                          const Error* refused) = 0;
  /// Every record of one PostgreSQL transaction is acknowledged.
  virtual void on_transaction_acked(WallTime commit_time, std::uint64_t records, Now now) = 0;
  /// Several transactions were acknowledged together. `since` is when the first record of the
  /// oldest went to the sink.
  virtual void on_group_acked(MonoTime since, std::uint64_t transactions, Now now) {
    static_cast<void>(since);
    static_cast<void>(transactions);
    static_cast<void>(now);
  }
  /// The pipeline is stopping because of `error`.
  virtual void on_stop_reason(const Error& error) = 0;
};

}  // namespace outrider
