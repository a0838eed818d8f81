#include "commands/doctor/doctor_reader.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <utility>

#include "base/loop/shown_wait.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/database/existing_outbox.h"
#include "commands/shared/start/match_faults.h"
#include "commands/shared/start/polling_check.h"
#include "config/secrets.h"
#include "core/route/outbox_layout.h"
#include "core/route/topic_router.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/catalog/event_trigger.h"
#include "postgres/catalog/near_matches.h"
#include "postgres/cleanup/other_slots.h"
#include "postgres/client/brief_look.h"
#include "postgres/client/conninfo.h"
#include "postgres/client/host_search.h"
#include "postgres/client/login_warnings.h"
#include "postgres/client/sql_session.h"
#include "postgres/dead_letters/dead_letter_facts.h"
#include "postgres/preflight/preflight.h"
#include "postgres/preflight/server_abilities.h"
#include "postgres/replication/replication_protocol.h"
#include "postgres/schema/emit_settings.h"
#include "postgres/snapshot/table_pages.h"
#include "postgres/table/row_sample.h"
#include "service/control/automatic_socket.h"
#include "service/pipeline/file_neighbours.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

/// A new table has no statistics yet that would show its headers.
void sample_headers(SqlSession& session, const ServerFacts& server, std::vector<TableUse>& tables) {
  constexpr std::size_t kTablesSampledForHeaders = 20;
  for (TableUse& use : std::span(tables).first(std::min(tables.size(), kTablesSampledForHeaders))) {
    const OutboxFacts* table = server.find_table(use.name);
    if (use.fills_headers || table == nullptr || !find_column(table->columns, "headers")) continue;
    const std::string sample = row_sample_sql(use.name, "headers IS NOT NULL AS is_set");
    use.fills_headers =
        !brief_look(session, "SELECT 1 FROM " + sample + " s WHERE is_set LIMIT 1").rows.empty();
  }
}

constexpr char kName[] = "outrider_doctor";
/// Patroni holds its copy of the slot while it advances it.
constexpr std::chrono::seconds kAdvanceTimeout{5};

/// Where this user may not look, the relay's user may: that counts as there.
bool has_folder(const std::filesystem::path& file) {
  std::error_code ignored;
  const auto folder = std::filesystem::status(file.parent_path(), ignored);
  return !std::filesystem::status_known(folder) || std::filesystem::is_directory(folder);
}

SqlSession::Options as_the_relay(const PipelineConfig& pipeline, bool replication) {
  return {.application_name = kName,
          .replication = replication,
          .connect_timeout = std::chrono::milliseconds(pipeline.source.connect_timeout_ms)};
}

class Reader {
 public:
  Reader(DoctorInput& input, const DoctorFlags& flags) : in_(input), flags_(flags) {}

  Result<> postgres();
  void sink();
  Result<> walsender();

 private:
  using Take = void (*)(const QueryResult&, DoctorFacts&);

  std::vector<std::string> event_topics() const;
  Result<> source_facts(SqlSession& session);
  Result<> clock(SqlSession& session);
  Result<> access(SqlSession& session);
  Result<> trigger(SqlSession& session);
  Result<> more(SqlSession& session, const std::string& statement, Take take);
  void standbys(const std::map<std::string, std::string>& parameters);
  Result<bool> read_standby(const std::string& conninfo, StandbyFacts& facts) const;
  void neighbours(SqlSession& session, const InitOptions& plan);
  void neighbours_elsewhere(const SecretText& dsn, const char* helper);
  void letters(SqlSession* of_source);
  Result<> read_letters(SqlSession* of_source, LetterFacts& facts) const;
  bool reads_wal() const { return !polls(in_.pipeline) && can_decode(in_.server); }

  DoctorInput& in_;
  const DoctorFlags& flags_;
};

// Halfway between sending and receiving is the best guess at when the server looked at its clock.
Result<> Reader::clock(SqlSession& session) {
  const SystemClock here;
  const Now before = here.now();
  OUTRIDER_TRY(const QueryResult rows, session.query(doctor_server_statement()));
  const Now after = here.now();
  take_doctor_server(rows, in_.more);
  const auto middle = before.wall.time_since_epoch() + (after.mono - before.mono) / 2;
  in_.clock_ahead_ms =
      in_.more.clock_ms - std::chrono::duration_cast<std::chrono::milliseconds>(middle).count();
  return {};
}

Result<> Reader::access(SqlSession& session) {
  const TableRule& rule = in_.server.rule;
  OUTRIDER_TRY(QueryResult rows, session.query(outbox_access_sql(rule, in_.pipeline.cleanup)));
  in_.access = take_outbox_access(rows);
  if (in_.pipeline.cleanup.retention_ms > 0 && !polls(in_.pipeline)) {
    OtherSlots others(in_.pipeline);
    OUTRIDER_TRY(rows, session.query(others.statement()));
    others.take(rows);
    const std::optional<CleanupObstacle> missing = others.missing();
    in_.other_slots = missing ? Error{ErrorKind::configuration, missing->message, missing->hint, ""}
                              : others.unheeded();
  }
  if (in_.pipeline.source.snapshot == SnapshotMode::never || in_.server.slot ||
      rule.names().empty()) {
    return {};
  }
  OUTRIDER_TRY(rows, session.query(paged_tables_sql(rule.names())));
  if (auto paged = take_paged_tables(rows, rule.names()); !paged) {
    in_.snapshot_fault = std::move(paged).error();
  }
  return {};
}

Result<> Reader::trigger(SqlSession& session) {
  const SourceConfig& source = in_.pipeline.source;
  OUTRIDER_TRY(in_.more.trigger, session.query(event_trigger_state_sql(source, in_.server.rule)));
  OUTRIDER_TRY(const QueryResult rows,
               session.query(event_trigger_watches_sql(source, in_.server.rule)));
  in_.more.records_ddl = !rows.rows.empty();
  return {};
}

Result<> Reader::more(SqlSession& session, const std::string& statement, Take take) {
  OUTRIDER_TRY(const QueryResult rows, session.query(statement));
  take(rows, in_.more);
  return {};
}

Result<> Reader::source_facts(SqlSession& session) {
  const ServerFacts& server = in_.server;
  OUTRIDER_TRY(read_catalogue(session, in_.pipeline, in_.server));
  OUTRIDER_TRY(clock(session));
  in_.identity = {system_identifier_of(session), server.database, in_.pipeline.source.slot, 0};
  if (reads_wal() && server.version_num >= kHasSlotStatistics) {
    // Only adds an estimate to one check, so a server may refuse it.
    static_cast<void>(more(session, doctor_wal_rate_statement(), take_doctor_wal_rate));
    OUTRIDER_TRY(more(session, doctor_slot_statement(in_.pipeline.source.slot), take_doctor_slot));
  }
  if (!server.wanted.empty()) {
    OUTRIDER_TRY(more(session, doctor_tables_statement(server.rule), take_doctor_tables));
    sample_headers(session, server, in_.more.tables);
    OUTRIDER_TRY(access(session));
  }
  if (reads_wal() && server.version_num >= kHasFailoverSlots) {
    OUTRIDER_TRY(more(session, doctor_awaited_slots_statement(), take_doctor_awaited_slots));
  }
  if (server.rule.has_patterns()) {
    OUTRIDER_TRY(const QueryResult rows, session.query(near_matches_sql(server.rule)));
    in_.near_matches = take_near_matches(rows, server.rule, other_pipelines_of(in_.pipeline));
  }
  if (polls(in_.pipeline)) {
    OUTRIDER_TRY(const PollingFindings polled, find_polling_faults(session, in_.pipeline));
    in_.polling_fault = polled.fault;
    in_.polling_warning = polled.warning;
  } else if (!server.rule.empty()) {
    OUTRIDER_TRY(more(session, doctor_moving_keys_statement(server.rule), take_doctor_moving_keys));
    OUTRIDER_TRY(trigger(session));
    OUTRIDER_TRY(read_receipt_facts(session, in_));
    OUTRIDER_TRY(read_recovery_facts(session, in_));
    read_deleted_rows(session, in_);
    OUTRIDER_TRY(read_stored_pause(session, in_));
  }
  OUTRIDER_TRY(const QueryResult columns, session.query(numeric_columns_statement(in_)));
  in_.numbered = numbered_outboxes(in_, columns);
  OUTRIDER_TRY(in_.owner, examine_owner(session, in_.pipeline, server));
  OUTRIDER_TRY(in_.emit, examine_emit(session, server, in_.pipeline));
  warn_of_other_outboxes(session, in_.pipeline, server, {}, in_.overlooked);
  warn_of_older_rows(session, in_.pipeline, server, {}, in_.overlooked);
  return {};
}

Result<> Reader::postgres() {
  OUTRIDER_TRY(const std::string conninfo, resolve_conninfo(in_.pipeline.source.dsn));
  OUTRIDER_TRY(const auto parameters, connection_parameters(conninfo, {}));
  in_.connection = parameters;
  for (const char* secret : {"password", "sslpassword"}) in_.connection.erase(secret);
  const auto session = SqlSession::open(conninfo, as_the_relay(in_.pipeline, false));
  if (!session) {
    if (!in_.pipeline.dead_letters.dsn.empty()) letters(nullptr);
    return fail(session.error());
  }
  Result<> read = source_facts(**session);
  letters(session->get());
  if (!read) return read;
  neighbours(**session, {.role = ""});
  if (needs_dead_letter_table(in_.pipeline)) {
    neighbours_elsewhere(in_.pipeline.dead_letters.dsn, "dead_letters");
  }
  if (keeps_checkpoints_elsewhere(in_.pipeline)) {
    neighbours_elsewhere(in_.pipeline.delivery.checkpoint_dsn, "checkpoints");
  }
  if (!reads_wal()) return {};
  if (in_.server.may_replicate) {
    if (const Result<> opened = walsender(); !opened) in_.walsender_fault = opened.error();
  }
  if (may_try_own_slot(in_.server)) {
    OUTRIDER_TRY(in_.trial, try_slot(**session, in_.pipeline.source.slot));
  }
  if (!in_.server.in_recovery) standbys(parameters);
  return {};
}

// With the tables that init or the relay is yet to create. Other checks report what fails here.
void Reader::neighbours(SqlSession& session, const InitOptions& plan) {
  const auto planned = init_statements(in_.pipeline, plan);
  const auto query = [&session](const std::string& sql) { return session.query(sql); };
  if (!planned) return;
  if (auto found = survey_neighbours(query, session.server_version(), in_.pipeline, *planned)) {
    in_.neighbours.push_back(std::move(*found));
  }
}

void Reader::neighbours_elsewhere(const SecretText& dsn, const char* helper) {
  if (dsn.empty()) return;
  if (const auto session = open_dsn(dsn, {.application_name = kName})) {
    neighbours(**session, {.role = "", .helpers = {helper}, .helpers_only = true});
  }
}

Result<> Reader::walsender() {
  in_.walsender_asked = true;
  OUTRIDER_TRY(const auto session,
               open_dsn(in_.pipeline.source.dsn, as_the_relay(in_.pipeline, true)));
  OUTRIDER_TRY(const QueryResult rows, session->query("IDENTIFY_SYSTEM"));
  in_.identity.system_id = rows.text(0, "systemid");
  in_.identity.hosts = session->hosts();
  in_.identity.timeline = parse_number<std::uint32_t>(rows.text(0, "timeline")).value_or(0);
  in_.wal_end = Lsn::parse(rows.text(0, "xlogpos")).value_or(Lsn());
  if (in_.identity.timeline <= 1) return {};
  const auto history = session->query("TIMELINE_HISTORY " + rows.text(0, "timeline"));
  if (history) in_.forks = parse_timeline_history(history->text(0, "content"));
  return {};
}

void Reader::standbys(const std::map<std::string, std::string>& parameters) {
  for (const DsnHost& host : split_hosts(parameters)) {
    StandbyFacts facts{host.address};
    Result<bool> is_standby = read_standby(host.conninfo, facts);
    if (!is_standby) facts.unreachable = is_standby.error();
    if (is_standby.value_or(true)) in_.standbys.push_back(std::move(facts));
  }
}

Result<bool> Reader::read_standby(const std::string& conninfo, StandbyFacts& facts) const {
  OUTRIDER_TRY(const auto parameters, parse_conninfo(conninfo, "source.dsn"));
  if (HostSearch::are_all_silent(parameters)) return fail(transient("it does not answer"));
  OUTRIDER_TRY(const auto session, SqlSession::open(conninfo, as_the_relay(in_.pipeline, false)));
  OUTRIDER_TRY(const ServerFacts server, read_server(*session, kName, in_.pipeline.source.slot));
  facts.slot = server.slot;
  if (in_.server.platform == Platform::patroni && server.in_recovery && server.slot &&
      !server.slot->synced && !server.slot->is_invalidated()) {
    OUTRIDER_TRY(facts.trial, try_slot(*session, in_.pipeline.source.slot, kAdvanceTimeout));
  }
  return server.in_recovery;
}

void Reader::letters(SqlSession* of_source) {
  if (!needs_dead_letter_table(in_.pipeline)) return;
  LetterFacts& facts = in_.letters.emplace();
  if (const Result<> read = read_letters(of_source, facts); !read) facts.unreachable = read.error();
}

Result<> Reader::read_letters(SqlSession* of_source, LetterFacts& facts) const {
  std::unique_ptr<SqlSession> own;
  if (const SecretText& dsn = in_.pipeline.dead_letters.dsn; !dsn.empty()) {
    OUTRIDER_TRY(own, open_dsn(dsn, {.application_name = kName, .dsn_name = "dead_letters.dsn"}));
  }
  SqlSession& session = own ? *own : *of_source;
  OUTRIDER_TRY(facts.facts, session.query(dead_letter_facts_sql()));
  OUTRIDER_TRY(const QueryResult columns, session.query(dead_letter_columns_statement()));
  facts.columns = read_dead_letter_columns(columns);
  if (facts.facts.text(0, "v.SELECT") == "t" && facts.facts.text(0, "schema.USAGE") == "t") {
    OUTRIDER_TRY(facts.version, session.query(dead_letter_version_sql()));
  }
  return {};
}

std::vector<std::string> Reader::event_topics() const {
  std::vector<std::string> topics = flags_.topics;
  const Result<TopicRouter> router = TopicRouter::create(in_.pipeline.route);
  if (!router || router->needs_value()) return topics;
  const auto add = [&topics](const std::string& topic) {
    if (std::ranges::count(topics, topic) == 0) topics.push_back(topic);
  };
  // A topic that names no source is known without the database.
  if (const std::string& topic = in_.pipeline.route.topic; router->topics_of({}) == topic) {
    add(topic);
  }
  // The first few matches stand for all, since each tenant may have a topic.
  std::size_t matches = 0;
  for (const OutboxFacts& table : in_.server.tables) {
    if (!in_.server.rule.lists(table.name) && ++matches > kMatchFaultsShown) continue;
    add(router->topics_of(EventSource::of(table.name)));
  }
  for (const std::string& prefix : in_.pipeline.outbox.messages.prefixes) {
    add(router->topics_of(EventSource::of(LogicalMessage{true, {}, prefix, {}})));
  }
  return topics;
}

void Reader::sink() {
  const SinkQuestion question{in_.pipeline, event_topics(), in_.identity, &in_.checkpoint,
                              flags_.test_event};
  const ShownWait shown(std::string("asking ") + words_of(in_.pipeline.sink()).name);
  in_.sink_checks = driver_of(in_.pipeline.sink()).run_doctor(question);
}

}  // namespace

DoctorInput read_input(const Config& config, const PipelineConfig& pipeline,
                       const DoctorFlags& flags, std::vector<Error> problems) {
  DoctorInput input;
  input.pipeline = pipeline;
  input.control_socket = config.control.socket;
  input.control_folder_exists =
      config.control.socket == kAutomaticSocket || has_folder(config.control.socket);
  input.http_listen = config.http.listen;
  input.config_problems = std::move(problems);
  const LoginWarnings kept([&input](const LoginWarning& warning) {
    input.login_warnings[warning.headline()] = transient(warning.message(), warning.hint());
  });
  Reader reader(input, flags);
  if (const Result<> read = reader.postgres(); !read) input.server_fault = read.error();
  for (const PipelineConfig& other : config.pipelines) {
    std::erase(input.server.logical_slots, other.source.slot);
    std::erase(input.server.idle_slots, other.source.slot);
  }
  read_checkpoint_table(input);
  unblock_signals();
  reader.sink();
  // A running relay may have passed the end of the WAL that was read before its checkpoint.
  const std::optional<StoredPosition> stored = input.checkpoint.value_or(std::nullopt);
  const bool is_behind = input.wal_end.is_valid() && stored && input.wal_end < stored->flushed;
  if (is_behind && !reader.walsender()) input.wal_end = {};
  return input;
}

}  // namespace outrider
