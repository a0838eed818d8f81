#include "postgres/replication/stream_watch.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <string_view>
#include <utility>

#include "postgres/client/sql_text.h"
#include "postgres/preflight/preflight.h"

namespace outrider {
namespace {

/// A look takes time in proportion to the outbox tables, of which there may be thousands.
constexpr std::chrono::seconds kLookTimeout{60};

/// How long a stop for a harmful change waits for the checkpoint that has its gap.
constexpr std::chrono::seconds kDriftStoreTimeout{3};

/// Events wait at most this long for their probe of the catalog to be sent.
constexpr std::chrono::microseconds kProbePause{2'000};

/// Commits without events are confirmed at most this much later under wal2json.
constexpr std::chrono::seconds kUncheckedCommitsPause{1};

/// A walsender answers between any two WAL records, so after this long it is still at one commit.
constexpr std::chrono::milliseconds kLongSilence{500};
/// How often such a walsender is looked at.
constexpr std::chrono::milliseconds kWorkSampleInterval{200};

void pass_gate(CatalogGate& gate, const CatalogFacts& facts) {
  gate.checked(facts.snapshot, facts.digest, facts.vouches_for_filter ? facts.lsn : Lsn());
}

}  // namespace

StreamWatch::StreamWatch(SqlRunner& control, const SourceConfig& source, CatalogWatch& catalog,
                         PartitionMap& partitions, SlotWatch& slot, const NoteSink& note,
                         SinkKind sink)
    : control_(control),
      source_(source),
      catalog_(catalog),
      partitions_(partitions),
      slot_(slot),
      note_(note),
      sink_(sink),
      heartbeat_(source, note),
      gate_(std::min(std::chrono::microseconds(source.read_pause_us), kProbePause),
            std::min<std::chrono::milliseconds>(std::chrono::milliseconds(source.watch_interval_ms),
                                                kUncheckedCommitsPause)) {}

void StreamWatch::begin(int walsender_pid, std::string application_name, Now now) {
  end();
  stream_.walsender_pid = walsender_pid;
  stream_.application_name = std::move(application_name);
  stream_.next_ask = now.mono;
  control_.retry_at(now.mono);
}

void StreamWatch::end() {
  control_.cancel();
  stream_ = PerStream{};
  gate_.reset();
  gate_.connection_lost();
}

Result<> StreamWatch::drive(Now now) {
  if (stream_.drift) {
    if (catalog_.gaps().is_stored() || now.mono >= stream_.drift_due) return fail(*stream_.drift);
    return {};
  }
  if (control_.closed()) {
    if (now.mono < control_.retry_at()) {
      return {};
    }
    control_.retry_at(now.mono + std::chrono::milliseconds(source_.watch_interval_ms));
    ++reconnects_;
    if (Result<> opened = control_.open(now, std::bind_front(&StreamWatch::on_control_back, this));
        !opened) {
      return on_control_lost(opened.error(), now);
    }
  }
  if (Result<> polled = control_.poll(now); !polled) {
    return on_control_lost(polled.error(), now);
  }
  OUTRIDER_TRY(control_.dispatch(now));
  return control_.idle() && !stream_.drift ? ask(now) : Result<>();
}

Result<> StreamWatch::on_control_back(Now now) {
  stream_.control_down.reset();
  note_(SourceNote{LogLevel::info, "control connection is back", {}});
  if (stream_.next_look) {
    stream_.next_look = now.mono;
  }
  return {};
}

// A lost control connection says nothing about the stream, unless the server goes down: then it
// waits for the walsender, which waits for our confirmation, and only leaving lets it finish.
Result<> StreamWatch::on_control_lost(const Error& error, Now now) {
  slot_.lost();
  gate_.connection_lost();
  stream_.fresh_connection = true;
  if (error.code == "57P03" || stream_.shutdown_suspected) {
    Error down = error;
    down.kind = ErrorKind::transient;
    down.message = "the server is shutting down: " + error.message;
    return fail(std::move(down));
  }
  if (error.code == "57P01" || error.code == "57P02") {
    // An administrator, or the server's end: the next connect tells.
    stream_.shutdown_suspected = true;
    control_.retry_at(now.mono);
    stream_.next_ask = now.mono;
  }
  stream_.walsender = {};
  stream_.was_blocked = false;
  if (!std::exchange(stream_.control_down, error)) {
    note_(SourceNote{LogLevel::warn,
                     "control connection lost; events are still being streamed",
                     {{"error", describe(error)}}});
  }
  return {};
}

Result<> StreamWatch::on_lookup(Answer answer, Now) {
  if (answer.error) {
    return fail(classify_server_error("cannot query the system catalog", *answer.error));
  }
  stream_.lookup.reset();
  stream_.lookup_rows = std::move(answer.rows);
  return {};
}

// A probe also fails if the event trigger's log was dropped, which a look finds out.
Result<> StreamWatch::probe(bool periodic, Now now) {
  const auto on_answer = [this, periodic](const Answer& answer, Now) {
    stream_.probed_last = true;
    const CatalogFacts probed = answer.error ? CatalogFacts() : take_probe(answer.rows);
    if (answer.error) gate_.connection_lost();
    if (answer.error || !gate_.is_unchanged(probed.digest)) {
      stream_.must_look = true;
    } else {
      pass_gate(gate_, probed);
      if (periodic) catalog_.unchanged(probed);
    }
    return Result<>();
  };
  const bool is_pooled = control_.connection().pooled();
  return submit(gate_.ask(catalog_.probe(), now.mono, is_pooled), now, on_answer);
}

Result<> StreamWatch::look(Now now) {
  stream_.must_look = false;
  gate_.looking(now.mono);
  const auto on_answer = [this](const Answer& answer, Now at) { return on_catalog(answer, at); };
  const std::string sql = catalog_.statement(control_.connection().settings_after_commit());
  return submit(sql, now, on_answer, kLookTimeout);
}

Result<> StreamWatch::on_state(const Answer& answer, MonoTime asked_at, Now now) {
  if (answer.error) {
    return on_state_refused(*answer.error, now);
  }
  const QueryResult& rows = answer.rows;
  stream_.answered_question_at = asked_at;
  if (rows.rows.empty()) {
    return {};
  }
  std::string sync_state = rows.text(0, "sync_state");
  std::string names = rows.text(0, "names");
  if ((!sync_state.empty() && sync_state != "async") ||
      counts_as_synchronous(names, stream_.application_name)) {
    return leave(synchronous_error(stream_.application_name, names, sink_), now);
  }
  const std::string timeline = rows.text(0, "timeline");
  std::from_chars(timeline.data(), timeline.data() + timeline.size(), stream_.timeline, 16);
  if (std::exchange(stream_.on_standby, timeline.empty()) && timeline == "0") {
    return fail(ErrorKind::transient, "the standby was promoted",
                "nothing to do: a new connection learns its timeline");
  }
  stream_.has_synchronous_standby = !names.empty();
  if (stream_.state_query != StateQuery::settings_only) {
    take_walsender(WalsenderState::read(rows), now);
  }
  if (stream_.hung_sender.hangs()) {
    return fail(hung_sender_error(stream_.walsender_pid,
                                  "nothing to do: the relay closes the stream to free the server, "
                                  "and then checks whether the slot still has its events"));
  }
  const bool gone = stream_.walsender.activity == WalsenderActivity::gone;
  bool fresh = std::exchange(stream_.fresh_connection, false);
  stream_.gone_answers = gone ? stream_.gone_answers + 1 : 0;
  if (stream_.gone_answers >= 2 || (stream_.gone_answers == 1 && fresh)) {
    return fail(ErrorKind::transient, "the walsender is gone from the server");
  }
  return {};
}

// While it reads a large transaction back, the walsender sends nothing and no statistics move. Its
// wait event then changes between reading and computing, unlike that of a process that hangs.
void StreamWatch::take_walsender(WalsenderState state, Now now) {
  const WalsenderState before = std::exchange(stream_.walsender, std::move(state));
  stream_.was_blocked = before.activity == WalsenderActivity::blocked;
  stream_.hung_sender.observe(stream_.walsender_pid, stream_.walsender.wait_event, now.mono);
  stream_.next_ask =
      std::min(stream_.next_ask, stream_.hung_sender.decides_at().value_or(stream_.next_ask));
  if (!works_in_silence(now.mono)) return;
  stream_.next_ask = std::min(stream_.next_ask, now.mono + kWorkSampleInterval);
  if (before.activity == WalsenderActivity::working &&
      before.wait_event != stream_.walsender.wait_event) {
    ++signs_of_work_;
  }
}

bool StreamWatch::works_in_silence(MonoTime now) const {
  return stream_.walsender.activity == WalsenderActivity::working && stream_.silent_since &&
         now - *stream_.silent_since >= kLongSilence;
}

// A blocked walsender wakes for each of our messages, and may be seen at work just then.
bool StreamWatch::walsender_held() const {
  return stream_.walsender.activity == WalsenderActivity::blocked || stream_.was_blocked ||
         stream_.walsender.replay != ReplayTrouble::none;
}

// The stream is safe without the timeline and the walsender's state, so ask for less.
Result<> StreamWatch::on_state_refused(const ServerError& refusal, Now now) {
  Error error = classify_server_error("cannot ask the server about its state", refusal);
  if (error.kind == ErrorKind::transient || stream_.state_query == StateQuery::settings_only) {
    return fail(std::move(error));
  }
  const bool first = stream_.state_query == StateQuery::full;
  stream_.state_query = first ? StateQuery::without_timeline : StateQuery::settings_only;
  stream_.next_ask = now.mono;
  note_({LogLevel::info,
         first ? "continuing without asking for the timeline"
               : "continuing without asking for the walsender's state",
         {{"error", error.message}}});
  return {};
}

void StreamWatch::watch_catalog() {
  if (catalog_.has_tables()) {
    stream_.next_look = MonoTime{};  // At once.
    stream_.awaits_first_look = !catalog_.facts();
  }
}

// A look that fails leaves the rest as it is: the bounds of the next report are the wider for it.
Result<> StreamWatch::on_catalog(const Answer& answer, Now now) {
  if (answer.error && catalog_.failed()) {
    stream_.must_look = true;
    return {};
  }
  if (answer.error) {
    stream_.awaits_first_look = false;
    const Error error = classify_server_error("cannot watch the catalogue", *answer.error);
    if (describe(std::exchange(look_trouble_, error)) != describe(error)) {
      note_(SourceNote{LogLevel::warn, "cannot watch the catalogue", {{"error", describe(error)}}});
    }
    return {};
  }
  look_trouble_.reset();
  const CatalogReport report = catalog_.take(answer.rows);
  if (report.kind == CatalogReport::Kind::repeat) {
    stream_.must_look = true;
    return {};
  }
  if (Result<> told = tell_report(report, note_); !told) {
    // The repair may leave no trace, so the next relay has to find the gap in the checkpoint.
    stream_.drift = std::move(told).error();
    stream_.drift_due = now.mono + kDriftStoreTimeout;
    stream_.awaits_first_look = true;
    return {};
  }
  if (const std::optional<CatalogFacts>& facts = catalog_.facts()) {
    on_look();
    OUTRIDER_TRY(partitions_.learn(*facts));
    pass_gate(gate_, *facts);
    stream_.awaits_first_look = false;
  }
  return {};
}

// The last statement must outlive its client. The server's check for a lost client may be due at
// any moment, so it is turned off a statement earlier. That would stay in a pooler's session.
Result<> StreamWatch::leave(Error error, Now now) {
  if (control_.connection().pooled()) {
    release_waiting_commits(now);
    return fail(std::move(error));
  }
  return submit(
      "SELECT pg_catalog.set_config(name, '0', false) FROM pg_catalog.pg_settings "
      "WHERE name = 'client_connection_check_interval'",
      now, [this, error = std::move(error)](const Answer&, Now at) -> Result<> {
        release_waiting_commits(at);
        return fail(error);
      });
}

// Commits that wait for us are released when another standby reports next, which on a quiet server
// takes it up to its status interval (10 s by default). New WAL makes it report at once, so leave
// some behind when the walsender is gone; the statement goes on without its client.
void StreamWatch::release_waiting_commits(Now now) {
  const std::string sql =
      "DO $outrider$ BEGIN FOR i IN 1..1000 LOOP "
      "EXIT WHEN NOT EXISTS (SELECT FROM pg_catalog.pg_stat_replication WHERE pid = " +
      std::to_string(stream_.walsender_pid) +
      "); PERFORM pg_catalog.pg_sleep(0.01); END LOOP; "
      "SET LOCAL synchronous_commit = local; "
      "PERFORM pg_catalog.pg_logical_emit_message(true, 'outrider.left', ''); END $outrider$";
  // Only a help: without it the commits go on later.
  (void)control_.submit(sql, now, kAnswerTimeout, {});
}

std::string StreamWatch::state_sql() const {
  const std::string walsender =
      stream_.state_query == StateQuery::settings_only
          ? "NULL AS sync_state"
          : "(SELECT sync_state FROM pg_catalog.pg_stat_get_wal_senders() WHERE pid = " +
                std::to_string(stream_.walsender_pid) + " LIMIT 1) AS sync_state, " +
                WalsenderState::columns_sql(stream_.walsender_pid);
  // The first eight digits of a WAL file's name are its timeline.
  const std::string timeline =
      stream_.state_query == StateQuery::full
          ? "pg_catalog.substr(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), 1, 8)"
          : "'0'";
  return "SELECT " + walsender +
         ", pg_catalog.current_setting('synchronous_standby_names') AS names, "
         "CASE WHEN pg_catalog.pg_is_in_recovery() THEN '' ELSE " +
         timeline + " END AS timeline";
}

// Rows wait for a probe, so it goes first; but not twice in a row, or nothing else would.
Result<> StreamWatch::ask(Now now) {
  const bool after_probe = std::exchange(stream_.probed_last, false);
  const std::chrono::milliseconds interval(source_.watch_interval_ms);
  if (stream_.lookup) {
    return submit(*stream_.lookup, now, std::bind_front(&StreamWatch::on_lookup, this));
  }
  if (auto request = slot_.next_request()) {
    return submit(request->sql, now, std::move(request->then));
  }
  const auto due = stream_.next_look && !stream_.must_look ? gate_.deadline() : std::nullopt;
  if (due && now.mono >= *due && !after_probe && gate_.has_looked()) {
    return probe(false, now);
  }
  const bool periodic = stream_.next_look && now.mono >= *stream_.next_look;
  const bool look_due =
      periodic || stream_.must_look || (due && now.mono >= *due && !gate_.has_looked());
  // Over a slow link the state and the slot are always due, so the three take turns.
  const Asked last = std::exchange(stream_.last_asked, Asked::other);
  const bool state_yields =
      (last == Asked::state && slot_.due(now.mono)) || (last != Asked::other && look_due);
  if (now.mono >= stream_.next_ask && !state_yields) {
    stream_.last_asked = Asked::state;
    stream_.next_ask = now.mono + interval;
    return submit(state_sql(), now, [this, asked_at = now.mono](const Answer& answer, Now at) {
      return on_state(answer, asked_at, at);
    });
  }
  if (slot_.due(now.mono) && (last != Asked::slot || !look_due)) {
    stream_.last_asked = Asked::slot;
    return submit(slot_.ask(control_.connection().server_version(), now), now,
                  [this](const Answer& answer, Now at) {
                    slot_.take(answer, stream_.walsender.activity == WalsenderActivity::working,
                               works_in_silence(at.mono));
                    return Result<>();
                  });
  }
  if (look_due) {
    stream_.next_look = now.mono + kCatalogTurns * interval;
    const bool is_quiet = !stream_.must_look && gate_.has_looked() && catalog_.probe_suffices();
    return is_quiet ? probe(true, now) : look(now);
  }
  if (heartbeat_.due(now.mono)) {
    return submit(heartbeat_.ask(now), now, [this](const Answer& answer, Now) {
      heartbeat_.take(answer);
      return Result<>();
    });
  }
  if (near_matches != nullptr && near_matches->due(now.mono)) {
    const auto on_answer = [this](const Answer& answer, Now at) {
      near_matches->take(answer, at);
      return Result<>();
    };
    return submit(near_matches->ask(now), now, on_answer, kLookTimeout);
  }
  return {};
}

Result<> StreamWatch::submit(const std::string& sql, Now now, SqlRunner::OnAnswer then,
                             std::chrono::seconds timeout) {
  auto on_answer = [this, then = std::move(then)](Answer answer, Now at) {
    stream_.shutdown_suspected = false;  // Any answer shows that the server is up.
    return then(std::move(answer), at);
  };
  if (Result<> sent = control_.submit(sql, now, timeout, std::move(on_answer)); !sent) {
    return on_control_lost(sent.error(), now);
  }
  return {};
}

std::optional<QueryResult> StreamWatch::take_lookup() {
  return std::exchange(stream_.lookup_rows, std::nullopt);
}

WalsenderActivity StreamWatch::activity_since(MonoTime asked) const {
  if (stream_.answered_question_at < asked) {
    return WalsenderActivity::unknown;
  }
  // A role that may not ask has to assume that a silent walsender is busy.
  return stream_.state_query == StateQuery::settings_only ? WalsenderActivity::working
                                                          : stream_.walsender.activity;
}

Error StreamWatch::check_hold_up() const {
  if (stream_.control_down) {
    return prefixed("events wait for the control connection: ", *stream_.control_down);
  }
  if (look_trouble_) {
    return *look_trouble_;
  }
  if (stream_.has_synchronous_standby && !stream_.lookup) {
    return transient("a commit waits for a standby in synchronous_standby_names",
                     "start that standby, or change the setting", "STANDBY_WAIT");
  }
  return transient("events wait for a query of the catalog",
                   "look for outrider_control in pg_stat_activity", "NO_PROGRESS");
}

std::optional<MonoTime> StreamWatch::deadline() const {
  if (stream_.drift) return catalog_.gaps().is_stored() ? MonoTime{} : stream_.drift_due;
  if (!control_.idle()) {
    return control_.deadline();
  }
  if (stream_.lookup || stream_.must_look) {
    return MonoTime{};
  }
  const MonoTime next = std::min(stream_.next_ask, slot_.deadline());
  return std::min({next, stream_.next_look.value_or(next), heartbeat_.deadline().value_or(next),
                   stream_.next_look ? gate_.deadline().value_or(next) : next});
}

}  // namespace outrider
