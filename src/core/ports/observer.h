// The interface through which the relay reports its activity for logs and metrics.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/lsn.h"
#include "base/result.h"
#include "core/model/change.h"
#include "core/model/dead_letter.h"
#include "core/model/kafka_record.h"

namespace outrider {

enum class Phase : std::uint8_t {
  starting,
  streaming,
  paused,
  backing_off,
  /// The relay is stopping: it reads to the end of the transaction and waits for acknowledgements.
  draining,
  finishing,  ///< All records are acknowledged, and the stream is ending with CopyDone.
  stopped,
};

const char* to_string(Phase phase);

/// Implementations write logs and metrics; they never influence the core.
class RelayObserver {
 public:
  virtual ~RelayObserver() = default;

  virtual void on_phase(Phase from, Phase to) = 0;
  /// Called when streaming starts at position `from`.
  virtual void on_stream_start(Lsn from, bool resumed) = 0;
  /// Called when the source connection is lost. The relay reconnects after `delay`.
  virtual void on_source_lost(const Error& error, std::chrono::milliseconds delay) = 0;
  /// Called when the producer is replaced and the stream is rewound to `rewind_to`.
  virtual void on_sink_restart(const Error& error, Lsn rewind_to) = 0;
  /// Called when a row cannot be decoded, routed or sent. `event` may be partly empty.
  virtual void on_row_refused(const OutboxEvent& event, Lsn commit_lsn, const Error& error) = 0;
  /// Called when a row becomes a dead letter. `event` may be partly empty.
  virtual void on_dead_letter(const OutboxEvent& event, const RowPlace& row,
                              DeadLetterReason reason, const Error& error) = 0;
  /// Called when the broker rejects a batch, whose rows are then resent one by one.
  virtual void on_isolation(const Error& error, std::size_t suspects) = 0;
  /// Called when the relay starts or stops holding back rows, or the cause changes. `why` names the
  /// cause, such as a failing topic or the dead-letter rate limit, and is nothing once rows flow.
  virtual void on_rows_held(const Trouble& why) = 0;
  /// Called after the slot is validated against the checkpoint. `adopted` is true if there was no
  /// checkpoint yet, so that the slot's position was accepted as it is.
  virtual void on_slot_verdict(bool adopted, const std::vector<Error>& warnings) = 0;
  /// Called after a dead letter is retried. `refused` is the error, or null on delivery.
  virtual void on_retried(std::int64_t number, const std::string& event_id,
                          const Error* refused) = 0;
  /// Called when every record of one PostgreSQL transaction is acknowledged.
  virtual void on_transaction_acked(WallTime commit_time, std::uint64_t records, Now now) = 0;
  /// Called when several transactions are acknowledged together. `since` is when the oldest
  /// transaction's first record went to the sink.
  virtual void on_group_acked(MonoTime since, std::uint64_t transactions, Now now) {
    static_cast<void>(since);
    static_cast<void>(transactions);
    static_cast<void>(now);
  }
  /// Called when the pipeline is stopping because of `error`.
  virtual void on_stop_reason(const Error& error) = 0;
};

}  // namespace outrider
