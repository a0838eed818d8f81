// PairSource is one relay's connection to the shared slot. Like a real one, it goes on with what
// its socket holds when the slot has gone to another relay, and learns of that some time later.
#pragma once

#include <algorithm>
#include <deque>
#include <optional>

#include "core/ports/peers.h"
#include "core/ports/source.h"
#include "sim/pair/shared_servers.h"

namespace outrider::sim::pair {

class PairSource final : public ChangeSource, public SlotHandshake, public Peers {
 public:
  explicit PairSource(Servers& servers) : servers_(servers), database_(servers.database) {}
  ~PairSource() override { release_slot(); }
  PairSource(const PairSource&) = delete;
  PairSource& operator=(const PairSource&) = delete;

  bool holds_slot() const { return link_.pid != 0 && database_.slot.holder == link_.pid; }
  int pid() const { return link_.pid; }

  /// The server's part, which goes on while the relay is frozen.
  void fill_socket() {
    if (!holds_slot()) return;
    for (; link_.next_event < database_.events.size(); ++link_.next_event) {
      const std::size_t event = link_.next_event;
      link_.socket.emplace_back(Begin{1, commit_of(event), database_.events[event].committed_at});
      link_.socket.emplace_back(Insert{&relation_, nullptr, {}});
      link_.socket.emplace_back(Commit{commit_of(event), end_before(event + 1)});
    }
    if (link_.socket.empty()) link_.socket.emplace_back(Keepalive{database_.wal_end()});
  }

  void open(std::optional<Lsn> resume_from, Now /*now*/) override {
    link_.state = SourceState::opening;
    link_.resume_from = resume_from.value_or(Lsn());
  }
  void replay_from(Lsn lsn) override { replay_from_ = lsn; }
  void end_tenure(TenureEnd /*why*/) override { link_.resume_from = Lsn(); }

  Result<> drive(Now now) override {
    if (!servers_.happens(0.2)) return {};
    if (holds_slot()) database_.obeyed = {link_.pid, pause_};
    if (link_.wants_check || servers_.happens(0.2)) pause_ = database_.pause;
    if (link_.pid == 0) {
      ask_for_slot(now);
    } else if (holds_slot() || (link_.wants_check && slot_is_untouched())) {
      link_.wants_check = false;
    } else if (servers_.happens(0.5)) {
      close();
      return fail(ErrorKind::transient, "the server has closed the connection");
    }
    return {};
  }

  Result<bool> next(Change& change, Now /*now*/) override {
    if (link_.state == SourceState::finishing) {
      change = StreamEnd{};
      return holds_slot();
    }
    if (link_.socket.empty()) return false;
    change = link_.socket.front();
    link_.socket.pop_front();
    return true;
  }

  Result<> send_status(const StandbyStatus& status, Now now) override {
    if (!holds_slot()) return {};
    database_.slot.last_heard = now.mono;
    database_.slot.confirmed = std::max(database_.slot.confirmed, status.flushed_lsn);
    return {};
  }

  void finish() override { link_.state = SourceState::finishing; }
  void close() override {
    release_slot();
    link_ = {};
  }

  bool has_buffered() const override { return !link_.socket.empty(); }
  void set_reading(bool /*on*/) override {}
  std::optional<MonoTime> deadline() const override { return std::nullopt; }
  SourceState state() const override { return link_.state; }
  SourceTraits traits() const override { return {.replays = true}; }
  const SlotIdentity& identity() const override { return database_.identity; }
  SlotHandshake* handshake() override { return this; }
  std::optional<Lsn> fork_of(std::uint32_t /*timeline*/) const override { return std::nullopt; }
  Lsn wal_end() const override { return database_.wal_end(); }
  void allow_creation() override {}

  bool another_relay_holds() const override { return link_.state == SourceState::waiting; }
  void check_hold() override { link_.wants_check = true; }
  bool hold_is_checked() const override { return !link_.wants_check; }
  bool is_paused() const override { return pause_ != 0; }
  void set_fitness(Fitness /*fitness*/) override {}
  bool standby_is_able() const override { return false; }

  static constexpr std::chrono::seconds kSenderTimeout{2};

 private:
  struct Link {
    SourceState state = SourceState::closed;
    Lsn resume_from;
    int pid = 0;
    std::size_t next_event = 0;
    std::deque<Change> socket;
    bool wants_check = false;
    std::pair<int, Lsn> begun_at;  ///< The server's run, and the slot's position.
  };

  bool slot_is_untouched() const {
    const Slot& slot = database_.slot;
    return slot.holder == 0 && link_.begun_at == std::pair(slot.server_run, slot.confirmed);
  }

  void release_slot() {
    if (holds_slot()) database_.slot.holder = 0;
  }

  void ask_for_slot(Now now) {
    Slot& slot = database_.slot;
    if (slot.holder != 0) {
      link_.state = SourceState::waiting;
      return;
    }
    slot.holder = link_.pid = ++database_.last_pid;
    slot.last_heard = now.mono;
    link_.begun_at = {slot.server_run, slot.confirmed};
    const Lsn start = std::max(slot.confirmed, std::min(link_.resume_from, replay_from_));
    while (commit_of(link_.next_event) < start) ++link_.next_event;
    link_.socket.emplace_back(StreamStart{start, kSenderTimeout, another_relay_holds(), false,
                                          wal_end(), slot.confirmed, slot.saved});
    link_.state = SourceState::streaming;
  }

  Servers& servers_;
  Database& database_;
  const Relation relation_{1, {"public", "outbox"}, {}};
  Lsn replay_from_;
  std::uint64_t pause_ = 0;
  Link link_;
};

}  // namespace outrider::sim::pair
