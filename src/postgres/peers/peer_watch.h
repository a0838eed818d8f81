// PeerWatch exchanges what the relays of one slot have to know of each other, through the source
// database (sql/relays.sql).
//
// It has no connection. Its questions are further columns of SlotWatch's query, and whoever has the
// control connection sends its rare statements. An able standby holds a shared advisory lock, which
// ends with its session. Thread: loop. Errors: none; a stream waits while its pause is unknown.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/lsn.h"
#include "core/ports/peers.h"
#include "postgres/client/sql_runner.h"
#include "postgres/gaps/gap_book.h"
#include "postgres/peers/request_box.h"

namespace outrider {

class SlotOwnership;

class PeerWatch final : public Peers {
 public:
  explicit PeerWatch(std::string slot) : slot_(std::move(slot)), requests_(slot_) {}

  /// How operators reach this process. Without it, as in a dry run, the relay shows no presence.
  void set_address(std::string address) { address_ = std::move(address); }

  /// Has its statements sent with ours, and judges a checkpoint by `owner_of` it. May stay null.
  SlotOwnership* ownership = nullptr;
  std::function<std::string(const StoredPosition&)> owner_of;
  /// Whether the control connection's session is shared, and so must hold no lock.
  std::function<bool()> is_pooled = [] { return false; };

  // The source tells what becomes of each attempt to get the slot.

  void waits(bool behind_relay) { link_.is_behind_relay = behind_relay; }
  void streams(int walsender_pid, Lsn confirmed);
  /// The stream has read its gaps, which outlive this.
  void joined(const GapBook& gaps) { link_.gaps = &gaps; }
  void closed();
  void connection_lost();
  /// True if check_hold() has found that the stream must be closed.
  bool has_lost_slot() const { return link_.check == Check::lost; }

  /// Whether the slot should be looked at now.
  bool is_urgent() const { return link_.check == Check::wanted && !has_failed_; }
  /// Returns the columns for the next query about the slot `s`, each after a comma.
  std::string ask();
  void take(const Answer& answer);

  struct Request {
    std::string sql;
    SqlRunner::OnAnswer then = [](const Answer&, Now) { return Result<>(); };
  };
  /// The statement to send now, if any. One that the server refuses is not repeated.
  std::optional<Request> next_request();
  /// The statement for PooledLocks. It is empty if the control connection holds the locks itself.
  std::string pooled_locks_sql() const;

  bool another_relay_holds() const override { return link_.is_behind_relay; }
  void check_hold() override;
  bool hold_is_checked() const override { return link_.check == Check::done; }
  bool admits(const StoredPosition& stored) override;
  bool is_paused() const override { return paused_at_.has_value(); }
  void set_fitness(Fitness fitness) override { fitness_ = fitness; }
  bool standby_is_able() const override { return session_.standby_is_able; }

  /// Whether a standby could deliver; nothing unless the server has told this as the slot's holder.
  std::optional<bool> has_standby() const { return session_.has_standby; }
  /// Whether the database has a place for the pause, as far as is known.
  bool has_tables() const { return has_tables_; }

  RequestBox& requests() { return requests_; }

  // What a standby knows. Each is empty or null until the server or the active relay has told it.

  const std::string& system_id() const { return link_.system_id; }
  const std::string& active_address() const { return link_.active_address; }
  const GapBook* active_gaps() const { return link_.active_gaps ? &*link_.active_gaps : nullptr; }

 private:
  enum class Check : std::uint8_t { none, wanted, done, lost };

  /// What is valid for one attempt, and for its stream.
  struct Link {
    int walsender_pid = 0;  ///< Zero until it streams.
    /// The slot's position at the start; invalid once a restart may have taken the slot back.
    Lsn confirmed;
    const GapBook* gaps = nullptr;
    Check check = Check::none;
    bool is_behind_relay = false;
    std::string system_id;
    std::string active_address;
    std::optional<GapBook> active_gaps;
  };
  /// What the active relay's row depends on.
  struct Presence {
    std::optional<std::string> paused_at;
    std::optional<std::uint64_t> gaps_revision;
    bool has_receipts = false;

    bool operator==(const Presence&) const = default;
  };
  /// What is valid for one control connection.
  struct Session {
    bool asks_for_check = false;  ///< The query in flight was sent after check_hold().
    bool has_asked_for_system = false;
    bool offers = false;
    bool asks_while_cut_off = false;
    bool standby_is_able = false;
    std::optional<bool> has_standby;
    std::optional<Presence> shown;
  };

  void take_tables(const QueryResult& rows);
  std::optional<Request> next_as_standby();
  std::string offer_key_sql() const;
  bool can_offer() const;

  const std::string slot_;
  RequestBox requests_;
  std::string address_;
  Fitness fitness_ = Fitness::unsure;
  bool has_tables_ = false;
  bool reads_tables_ = false;  ///< The next query reads the tables; else it only looks for them.
  bool has_failed_ = false;    ///< The last query has failed, so the next one is not urgent.
  std::optional<std::string> paused_at_;
  Link link_;
  Session session_;
};

}  // namespace outrider
