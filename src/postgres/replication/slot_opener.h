// SlotOpener makes one attempt to connect, prepare the slot and run START_REPLICATION.
//
// On the control connection it runs the preflight, waits as a standby while another process holds
// the slot, and creates the publication. On the replication connection it identifies the server,
// creates the slot once that is allowed, and starts the stream. Borrows both connections. Thread:
// loop; nothing blocks. Errors end the attempt: the caller closes the connections.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "postgres/catalog/partition_map.h"
#include "postgres/client/sql_runner.h"
#include "postgres/preflight/wal_context.h"
#include "postgres/receipts/lost_slot.h"
#include "postgres/replication/hung_sender.h"
#include "postgres/replication/slot_watch.h"
#include "postgres/replication/streaming_switch.h"

namespace outrider {

class SlotOpener {
 public:
  /// The state that carries over between attempts to open the slot.
  struct History {
    MonoTime next_standby_note{};
    /// The plugin of the first stream. It must not change, since one decoder serves all streams.
    std::optional<Plugin> plugin;
    std::uint32_t streamed_timeline = 0;  ///< The server's timeline when the relay last streamed.
    std::string streamed_system_id;
    /// Whether the server was a primary when the relay last streamed from the slot or waited for
    /// it.
    bool was_primary = false;
    StreamingSwitch streaming;
    /// When the server was started whose wal2json cannot leave out empty transactions.
    std::optional<std::string> old_wal2json_since;
    /// The catalog's checks cannot vouch for the table filter, so each transaction has to be seen.
    bool needs_empty_transactions = false;
    /// The walsender that a planned reconnect has left. It may hold the slot a little longer.
    int leaving_pid = 0;
    int last_pid = 0;  ///< The walsender that last streamed to this relay.
    bool has_warned_of_version = false;
    std::vector<std::string> warnings;  ///< Of the last preflight, and so in the log already.
    LostSlot model;                     ///< The next attempt makes a missing slot of this kind.
  };

  /// The stages of opening the slot. Steps share a phase unless the caller or the error handling
  /// treats them differently.
  enum class Phase : std::uint8_t {
    connecting,
    preflight,
    waiting,    ///< Another process holds the slot.
    preparing,  ///< A short set-up statement, such as IDENTIFY_SYSTEM, is running.
    asking,     ///< The slot is missing, and is created once the caller calls allow_creation().
    creating,
    exporting,  ///< The new slot's exported snapshot stays open until snapshot_taken().
    starting,
    started,
  };

  /// The stream starts at `resume_from`, or at `replay_from` if that is earlier, but never before
  /// the slot's confirmed position. `control` and `walsender` must not be connected yet.
  SlotOpener(const WalSettings& settings, SqlRunner& control, SqlConnection& walsender,
             SlotWatch& slot_watch, PartitionMap& partitions, History& history,
             std::optional<Lsn> resume_from, Lsn replay_from);
  ~SlotOpener() { control_.cancel(); }
  SlotOpener(const SlotOpener&) = delete;
  SlotOpener& operator=(const SlotOpener&) = delete;

  Result<> drive(Now now);
  std::optional<MonoTime> deadline() const;

  Phase phase() const { return phase_; }
  /// Returns what is known so far about the slot and server; complete in phase `started`.
  const OpenedSlot& slot() const { return slot_; }
  bool identified() const { return !slot_.identity.slot.empty(); }

  struct Holder {
    std::string words = "another process";
    bool is_foreign = false;  ///< It is known not to be an Outrider.
    bool is_relay = false;    ///< It is known to stream to another Outrider.
    bool is_stuck = false;    ///< It streams to no relay, and the server has not ended it.
    std::string last_reply = {};
    std::string host = {};  ///< The address of its client, if the role may see that.
    MonoTime replied_at{};  ///< By our clock, when `last_reply` was first seen.
    HungSender sender = {};
    Trouble hang = {};  ///< Its walsender cannot exit.
  };
  /// Of the slot, in phase `waiting`.
  const Holder& holder() const { return holder_; }

  /// The transaction that the creation of the slot, or of a new snapshot for it, waits for.
  Trouble creation_wait() const { return may_await_transaction() ? blocker_ : std::nullopt; }

  /// The stream is to start at the slot's own position after all. Valid in phase `waiting`.
  void forget_position() { resume_from_.reset(); }

  /// Of a slot that the creation is going to drop, in phase `asking`.
  const Trouble& invalidation() const { return invalidated_; }
  /// Whether the kind of a new slot is already taken from a lost one.
  bool has_model() const { return lost_ || !model_.kind.empty(); }
  void allow_creation() { creation_allowed_ = true; }
  /// The same for a slot that is replaceable. It gets no snapshot.
  void allow_replacement() { creation_allowed_ = replaces_ = true; }
  const std::string* exported_snapshot() const {
    return phase_ == Phase::exporting ? &exported_snapshot_ : nullptr;
  }
  void snapshot_taken() { exported_snapshot_.clear(); }

 private:
  using OnRows = std::function<Result<>(const QueryResult&, Now)>;

  /// Returns a callback that passes a query's rows to `then`, or fails with `what` on a server
  /// error.
  static SqlRunner::OnAnswer expect_rows(std::string what, OnRows then);

  Result<> begin_preflight(Now now);
  Result<> continue_preflight(Now now);
  Result<> check_owner(Now now);
  Result<> judge_preflight(Now now);
  Result<StartPlan> plan_start() const;
  Result<> plan_recreation(Now now);
  Result<> read_lost_slot(Now now);
  Result<> explain_unfinished_slot(const Error& usual, std::int64_t creator, Now now);
  Result<> drop_invalidated_slot(Now now);
  bool takes_snapshot() const { return source_.snapshot != SnapshotMode::never && !replaces_; }
  void wait_for_slot(Now now, const std::string& holder_pid);
  Result<> poll_holder(Now now);
  Result<> on_holder(const QueryResult& rows, Now now);
  void name_holder(const QueryResult& rows, Now now);
  Result<> end_holder_if_hung(const QueryResult& rows, Now now);
  Result<> unless_claimed(Result<> (SlotOpener::*next)(Now), Now now);
  Result<> prepare(Now now);
  Result<> run_statement(std::size_t index, Now now);
  Result<> identify(Now now);
  Result<> on_identified(const QueryResult& rows, Now now);
  Result<> check_same_server() const;
  Result<> require_slot(Now now);
  Result<> copy_slot(Now now);
  Result<> create_slot(Now now);
  bool may_await_transaction() const {
    return phase_ == Phase::creating || phase_ == Phase::started;
  }
  Result<> poll_blockers(Now now);
  Result<> on_slot_created(const QueryResult& rows, Now now);
  Result<> on_slot_refused(const ServerError& error, Now now);
  Result<> recheck(Now now);
  Result<> start(const QueryResult& rows, Now now);
  bool may_skip_empty_transactions() const;
  Result<> send_start(Now now);
  Result<> poll_walsender(Now now);
  Result<> on_started(const Answer& answer, Now now);
  Error explain(const ServerError& error) const;
  /// Returns the name of the slot to stream. A dry run uses a temporary slot, so it blocks no
  /// relay.
  std::string streamed_slot() const;

  const WalSettings& settings_;
  const SourceConfig& source_;
  SqlRunner& control_;
  SqlRunner walsender_;
  SlotWatch& slot_watch_;
  PartitionMap& partitions_;
  History& history_;
  std::optional<Lsn> resume_from_;
  const Lsn replay_from_;

  Phase phase_ = Phase::connecting;
  std::optional<Preflight> preflight_;
  /// The preflight's error about an invalidated slot, held until the server is identified.
  std::optional<Error> invalidated_;
  std::string drop_sql_;  ///< Of that slot, if `recreate` replaces it.
  OpenedSlot slot_;
  Holder holder_;
  Trouble blocker_;
  /// When to query next which process holds the slot, or which transactions block its creation.
  MonoTime next_poll_{};
  bool creation_allowed_ = false;
  bool replaces_ = false;
  bool has_read_lost_slot_ = false;
  std::optional<LostSlot> lost_;
  LostSlot model_ = std::exchange(history_.model, {});
  std::string exported_snapshot_;
};

}  // namespace outrider
