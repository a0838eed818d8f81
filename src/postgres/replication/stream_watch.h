// StreamWatch: the control connection's work while the stream runs.
//
// Asks once in a while whether the walsender counts as synchronous (then every commit of the
// database would wait for us: leave at once) and what it is doing (so that silence can be judged),
// asks about the slot for SlotWatch, looks at the catalogue for CatalogWatch, writes the heartbeat
// if there is one, and sends the gate's probes and look-ups in between. Uses, does not own, the
// control connection and both watches: opens it again when it is lost, without disturbing the
// stream; only a server that shuts down ends the stream, a walsender that hangs on its way out, and
// a change that hides rows. Thread: loop. Errors: whatever drive() returns must close the stream.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "config/config.h"
#include "postgres/catalog/catalog_gate.h"
#include "postgres/catalog/catalog_watch.h"
#include "postgres/catalog/near_matches.h"
#include "postgres/catalog/partition_map.h"
#include "postgres/client/notes.h"
#include "postgres/client/sql_runner.h"
#include "postgres/replication/heartbeat.h"
#include "postgres/replication/hung_sender.h"
#include "postgres/replication/slot_watch.h"
#include "postgres/replication/walsender_state.h"

namespace outrider {

class StreamWatch {
 public:
  /// The catalogue is looked at every so many watch_interval_ms.
  static constexpr int kCatalogTurns = 3;

  StreamWatch(SqlRunner& control, const SourceConfig& source, CatalogWatch& catalog,
              PartitionMap& partitions, SlotWatch& slot, const NoteSink& note, SinkKind sink);

  void begin(int walsender_pid, std::string application_name, Now now);
  void end();

  Result<> drive(Now now);

  /// Ask the catalogue once the connection is free; asked again if the connection is lost.
  void look_up(std::string sql) { stream_.lookup = std::move(sql); }
  std::optional<QueryResult> take_lookup();

  /// Ask soon; `activity_since` tells when the answer is there.
  void ask_now(Now now) { stream_.next_ask = now.mono; }
  WalsenderActivity activity_since(MonoTime asked) const;
  /// As last asked; unknown while the control connection is down.
  const WalsenderState& walsender() const { return stream_.walsender; }
  /// Whether the walsender may leave WAL unsent because something else holds it up.
  bool walsender_held() const;
  /// `since`: when the walsender was asked for its position, if it has not answered yet.
  void note_silence(std::optional<MonoTime> since) { stream_.silent_since = since; }
  /// Grows whenever a working walsender is seen at another step of its work.
  std::uint64_t signs_of_work() const { return signs_of_work_; }
  /// Why the catalog has not been checked for a transaction that waits for it.
  Error check_hold_up() const;

  /// Look at the catalogue from now on.
  void watch_catalog();
  /// Until then the stream waits, or a relay that stops at its first look could have confirmed a
  /// gap without storing where that began.
  bool awaits_first_look() const { return stream_.awaits_first_look; }
  GapBook& gaps() { return catalog_.gaps(); }
  const std::string& slot_name() const { return source_.slot; }
  CatalogGate& gate() { return gate_; }
  const CatalogGate& gate() const { return gate_; }

  /// Called after each good look.
  std::function<void()> on_look = [] {};

  /// Asked when nothing else is due; null: nobody wants to know.
  NearMatchWatch* near_matches = nullptr;

  /// The timeline that the server writes, when last asked; 0: not known, or it is a standby.
  std::uint32_t timeline() const { return stream_.timeline; }

  /// Why the stream is about to end, if a change hides rows.
  const Trouble& drift() const { return stream_.drift; }

  std::optional<MonoTime> deadline() const;
  std::uint64_t reconnects() const { return reconnects_; }

 private:
  /// A question takes the server a millisecond; one that takes this long is lost.
  static constexpr std::chrono::seconds kAnswerTimeout{10};

  /// How much the role may ask about the server's state.
  enum class StateQuery : std::uint8_t { full, without_timeline, settings_only };

  enum class Asked : std::uint8_t { other, state, slot };

  struct PerStream {
    int walsender_pid = 0;
    std::string application_name;
    bool probed_last = false;
    Asked last_asked = Asked::other;
    bool awaits_first_look = false;
    Trouble drift;  ///< Ends the stream once its gap is stored, or at `drift_due`.
    MonoTime drift_due{};
    bool must_look = false;  ///< A probe has found a change.
    std::optional<std::string> lookup;
    std::optional<QueryResult> lookup_rows;
    MonoTime next_ask{};
    MonoTime answered_question_at{};
    std::optional<MonoTime> next_look;  ///< Nothing: the catalogue is not watched yet.
    WalsenderState walsender;
    HungSender hung_sender;
    bool was_blocked = false;  ///< The walsender, at the answer before the last.
    std::optional<MonoTime> silent_since;
    StateQuery state_query = StateQuery::full;
    std::uint32_t timeline = 0;
    bool on_standby = false;
    int gone_answers = 0;
    bool shutdown_suspected = false;
    Trouble control_down;
    bool has_synchronous_standby = false;
    bool fresh_connection = false;
  };

  Result<> on_control_lost(const Error& error, Now now);
  Result<> on_control_back(Now now);
  Result<> on_lookup(Answer answer, Now now);
  Result<> probe(bool periodic, Now now);
  Result<> look(Now now);
  Result<> on_state(const Answer& answer, MonoTime asked_at, Now now);
  void take_walsender(WalsenderState state, Now now);
  bool works_in_silence(MonoTime now) const;
  Result<> on_state_refused(const ServerError& refusal, Now now);
  Result<> on_catalog(const Answer& answer, Now now);
  Result<> leave(Error error, Now now);
  void release_waiting_commits(Now now);
  Result<> ask(Now now);
  Result<> submit(const std::string& sql, Now now, SqlRunner::OnAnswer then,
                  std::chrono::seconds timeout = kAnswerTimeout);
  std::string state_sql() const;

  SqlRunner& control_;
  const SourceConfig& source_;
  CatalogWatch& catalog_;
  PartitionMap& partitions_;
  SlotWatch& slot_;
  const NoteSink& note_;
  const SinkKind sink_;
  Heartbeat heartbeat_;
  CatalogGate gate_;
  PerStream stream_;
  Trouble look_trouble_;  ///< The last look's error, told once.
  std::uint64_t reconnects_ = 0;
  std::uint64_t signs_of_work_ = 0;
};

}  // namespace outrider
