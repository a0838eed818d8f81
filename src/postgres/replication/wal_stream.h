// WalStream reads the changes from one replication connection.
//
// It decodes messages, rate-limits keepalive replies, detects a dead connection and stops at an
// optional LSN or time. It is created once START_REPLICATION succeeds; the objects it refers to
// must outlive it. Thread: loop. After an error the caller closes the connection, unless the error
// concerns only a row or a table.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string_view>

#include "base/stage_timer.h"
#include "core/decode/decoder.h"
#include "postgres/preflight/wal_context.h"
#include "postgres/replication/commit_gate.h"
#include "postgres/replication/planned_reconnect.h"
#include "postgres/replication/relation_resolver.h"
#include "postgres/replication/replication_protocol.h"
#include "postgres/replication/replication_stream.h"
#include "postgres/replication/silence_judge.h"
#include "postgres/replication/stream_watch.h"

namespace outrider {

/// An optional stop point: the stream ends before the first transaction committed at or after this
/// LSN or time.
struct StreamBound {
  std::optional<Lsn> lsn;
  std::optional<WallTime> time;

  bool passed_by(const Change& change) const {
    if (const auto* begin = std::get_if<Begin>(&change)) {
      return (lsn && begin->commit_lsn >= *lsn) || (time && begin->commit_time >= *time);
    }
    // A non-transactional message has no commit time, so only its LSN is compared.
    const auto* message = std::get_if<LogicalMessage>(&change);
    return message != nullptr && !message->transactional && lsn && message->lsn > *lsn;
  }
};

class WalStream {
 public:
  /// The state that carries over from one replication connection to the next.
  struct Progress {
    StreamBound bound;
    bool bound_reached = false;
    /// Returns whether any record or dead letter awaits its acknowledgement.
    std::function<bool()> in_flight = [] { return false; };
    Lsn furthest;    ///< The highest LSN of any XLogData message received.
    Lsn sent_until;  ///< The highest LSN that a keepalive or a commit has named.
    /// Grows whenever the server shows that it gets on, or that it has nothing to decode.
    std::uint64_t advances = 0;
    /// How old this connection's last transaction was when the server sent it.
    std::optional<std::chrono::duration<double>> transaction_age;
    StageTimer receive_time;
    StageTimer decode_time;
  };

  WalStream(const WalSettings& settings, const OpenedSlot& slot, ReplicationStream& connection,
            Decoder& decoder, StreamWatch& watch, const RelationResolver& resolver,
            const TableRule& rule, Progress& progress, Now now);

  // These implement the ChangeSource functions of the same names for one connection.
  Result<> drive(Now now);
  Result<bool> next(Change& change, Now now);
  std::string_view refused_bytes() const { return refused_bytes_; }
  void release_change();
  void set_reading(bool on);
  void send_status(const StandbyStatus& status, Now now);
  void finish();
  bool has_buffered() const;
  std::optional<MonoTime> deadline() const;

  /// Whether a change waits for a query of the catalog.
  bool awaits_catalog() const { return resolver_.holding() || paused_; }
  /// Asks the server where it is, unless it has just said so or owes an answer.
  void ask_position(Now now);

  /// What the server was last told is published.
  Lsn confirmed() const { return last_status_.flushed_lsn; }
  bool finishing() const { return finishing_; }
  /// Whether the last error from next() concerns only a table, so that the connection is usable.
  bool take_table_fault() { return resolver_.take_table_fault(); }
  /// Returns the buffer for in-progress transactions, if the server streams them on this
  /// connection.
  const std::optional<CommitGate>& commit_gate() const { return gate_; }
  /// Requests a reconnect. The stream ends before its next transaction, with a StreamEnd that asks
  /// the caller to reopen it at the flushed LSN.
  void reconnect() { reconnect_at_ = Lsn(); }
  /// Requests a reconnect that can wait. Reading goes on for as long as a record is stuck.
  void reconnect_when_confirmed();

 private:
  Result<> check_silence(Now now);
  Result<bool> pull(Change& change, Now now);
  Result<bool> on_message(std::span<char> message, Change& change, Now now);
  Result<bool> on_data(const XLogData& data, Change& change, Now now);
  bool on_keepalive(const PrimaryKeepalive& keepalive, Change& change, Now now);
  bool reconnect_due() const;
  PlannedReconnect::Delivery delivery() const;
  bool listens() const;
  bool owes_answer() const { return asked_at_ > connection_.last_heard(); }
  void apply_reading();

  const SourceConfig& source_;
  const OpenedSlot& slot_;
  ReplicationStream& connection_;
  Decoder& decoder_;
  StreamWatch& watch_;
  Progress& progress_;

  RelationResolver resolver_;
  SilenceJudge silence_;
  std::optional<CommitGate> gate_;
  Lsn given_end_;  ///< The end LSN of the last transaction passed to the relay core.
  /// The LSN whose confirmation starts the requested reconnect.
  std::optional<Lsn> reconnect_at_;
  std::optional<PlannedReconnect> reconnect_;
  bool start_pending_ = true;
  bool reading_ = true;
  /// True while reading is paused until the outbox tables have first been checked in the catalog.
  bool paused_ = false;
  bool finishing_ = false;
  std::string_view refused_bytes_;
  std::optional<Keepalive> deferred_reply_;
  MonoTime reply_allowed_{};
  StandbyStatus last_status_;
  Lsn last_keepalive_;
  std::uint32_t messages_ = 0;
  MonoTime asked_at_{};
};

}  // namespace outrider
