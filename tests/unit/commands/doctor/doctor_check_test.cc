#include "commands/doctor/doctor_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "commands/doctor/doctor_input.h"
#include "commands/doctor/doctor_report.h"
#include "postgres/client/advice.h"
#include "postgres/client/sqlstate.h"
#include "unit/postgres/catalog/fake_catalog.h"

namespace outrider {
namespace {

using testing::HasSubstr;

/// A set-up that has nothing wrong with it.
DoctorInput good() {
  DoctorInput in;
  FakeCatalog catalog;
  catalog.have_slot("pgoutput");
  catalog.have_publication();
  in.pipeline.name = "shop";
  in.control_socket = "/run/outrider/shop.sock";
  in.http_listen = "127.0.0.1:9640";
  in.connection = {{"host", "db"}, {"port", "5433"}, {"sslrootcert", "/etc/ca.crt"}};
  Preflight preflight(in.pipeline.source, in.pipeline.outbox, in.pipeline.route);
  while (const auto statement = preflight.next_statement()) {
    preflight.take(catalog.answer(*statement));
  }
  in.server = preflight.facts();
  in.more.max_wal_size_mb = 1024;
  in.more.sees_all_settings = true;
  in.more.records_ddl = true;
  in.more.tables = {{{"public", "outbox"}, 12, 8192, 0, false, "{SELECT}"}};
  in.walsender_asked = true;
  LetterFacts letters;
  letters.facts = rows_of({{{"standby", "f"},
                            {"read_only", "f"},
                            {"database", "app"},
                            {"role", "relay"},
                            {"has_schema", "t"},
                            {"has_version", "t"},
                            {"has_table", "t"},
                            {"is_logged", "t"},
                            {"schema.USAGE", "t"},
                            {"v.SELECT", "t"},
                            {"d.SELECT", "t"},
                            {"d.INSERT", "t"},
                            {"d.DELETE", "t"},
                            {"d.UPDATE", "t"}}});
  letters.version = rows_of({{{"version", "1"}}});
  letters.columns.has_view = true;
  in.letters = letters;
  in.receipts.state.is_writable = in.receipts.state.is_registered = true;
  return in;
}

Outcome outcome_of(const DoctorInput& in, int number) {
  for (const Check& check : judge_all(in)) {
    if (check.number == number) return check.outcome;
  }
  ADD_FAILURE() << "no check " << number;
  return {};
}

Verdict verdict_of(const DoctorInput& in, int number) { return outcome_of(in, number).verdict; }

Error error_of(const std::string& code) {
  return {ErrorKind::configuration, "refused", "do something", code};
}

TEST(Doctor, FindsNothingWrongWithAGoodSetUp) {
  for (const Check& check : judge_all(good())) {
    EXPECT_THAT(check.outcome.verdict, testing::AnyOf(Verdict::pass, Verdict::not_applicable))
        << check.number << " " << check.outcome.found;
    EXPECT_FALSE(check.outcome.found.empty()) << check.number;
  }
}

TEST(Doctor, NumbersAreUniqueAndRise) {
  int last = 0;
  for (const Check& row : all_checks()) {
    EXPECT_GT(row.number, last);
    last = row.number;
  }
}

struct Fault {
  int number;
  Verdict verdict;
  FixKind kind;
  const char* fix;
  void (*make)(DoctorInput&);
};
const Fault kFaults[] = {
    {1, Verdict::fail, FixKind::none, "",
     [](DoctorInput& in) { in.config_problems = {error_of("")}; }},
    {2, Verdict::warn, FixKind::config, "control.socket: auto",
     [](DoctorInput& in) { in.control_socket.clear(); }},
    {2, Verdict::fail, FixKind::config, "control.socket: /run/outrider-orders/control.sock",
     [](DoctorInput& in) {
       in.config_name = "orders";
       in.control_folder_exists = false;
     }},
    {3, Verdict::warn, FixKind::config, "http.listen",
     [](DoctorInput& in) { in.http_listen.clear(); }},
    {4, Verdict::warn, FixKind::config, "on_poison: park_key",
     [](DoctorInput& in) { in.pipeline.dead_letters.on_poison = OnPoison::stop; }},
    {11, Verdict::fail, FixKind::none, "", [](DoctorInput& in) { in.server.version_num = 130005; }},
    {12, Verdict::fail, FixKind::sql, "ALTER SYSTEM SET wal_level = 'logical'",
     [](DoctorInput& in) { in.server.wal_level = "replica"; }},
    {13, Verdict::fail, FixKind::sql, "ALTER ROLE relay REPLICATION",
     [](DoctorInput& in) { in.server.may_replicate = false; }},
    {13, Verdict::fail, FixKind::sql, "GRANT rds_replication TO relay",
     [](DoctorInput& in) {
       in.server.may_replicate = false;
       in.server.lends_replication = true;
     }},
    {14, Verdict::fail, FixKind::none, "",
     [](DoctorInput& in) {
       in.walsender_fault = Error{ErrorKind::configuration, "no", "", ""};
     }},
    {15, Verdict::fail, FixKind::sql, "max_wal_senders = 14",
     [](DoctorInput& in) { in.server.senders_used = 10; }},
    {16, Verdict::fail, FixKind::sql, "max_replication_slots = 14",
     [](DoctorInput& in) {
       in.server.slot.reset();
       in.server.slots_used = 10;
     }},
    {17, Verdict::fail, FixKind::sql, "ALTER SYSTEM SET synchronous_standby_names",
     [](DoctorInput& in) { in.server.synchronous_standby_names = "*"; }},
    {18, Verdict::fail, FixKind::none, "",
     [](DoctorInput& in) { in.server.encoding = "SQL_ASCII"; }},
    {19, Verdict::warn, FixKind::shell, "timedatectl",
     [](DoctorInput& in) { in.clock_ahead_ms = -2'001; }},
    {20, Verdict::warn, FixKind::sql, "max_slot_wal_keep_size = '10GB'",
     [](DoctorInput& in) { in.server.max_slot_wal_keep_mb = -1; }},
    {20, Verdict::warn, FixKind::sql, "SELECT pg_reload_conf()",
     [](DoctorInput& in) { in.server.max_slot_wal_keep_mb = 1023; }},
    {21, Verdict::warn, FixKind::sql, "idle_replication_slot_timeout = 0",
     [](DoctorInput& in) {
       in.server.version_num = 180006;
       in.server.idle_slot_timeout = "3600";
     }},
    {22, Verdict::warn, FixKind::config, "wal_sender_timeout_ms: 30000",
     [](DoctorInput& in) {
       in.pipeline.source.wal_sender_timeout_ms = 0;
       in.server.wal_sender_timeout_ms = 0;
     }},
    {30, Verdict::fail, FixKind::sql,
     "SELECT pg_create_logical_replication_slot('outrider', 'wal2json')",
     [](DoctorInput& in) {
       in.server.slot.reset();
       in.server.publication.reset();
     }},
    {30, Verdict::fail, FixKind::sql,
     "SELECT pg_create_logical_replication_slot('outrider', 'pgoutput')",
     [](DoctorInput& in) { in.server.slot.reset(); }},
    {31, Verdict::fail, FixKind::none, "",
     [](DoctorInput& in) { in.server.slot->database = "other"; }},
    {32, Verdict::fail, FixKind::sql, "SELECT pg_terminate_backend(77)",
     [](DoctorInput& in) {
       in.server.slot->active = true;
       in.server.slot->active_pid = 77;
       in.more.holder_application = "pg_recvlogical";
     }},
    {33, Verdict::fail, FixKind::sql,
     "SELECT pg_drop_replication_slot('outrider'); SELECT "
     "pg_create_logical_replication_slot('outrider', 'pgoutput')",
     [](DoctorInput& in) { in.server.slot->wal_status = "lost"; }},
    {33, Verdict::warn, FixKind::sql, "max_slot_wal_keep_size",
     [](DoctorInput& in) { in.server.slot->wal_status = "unreserved"; }},
    {34, Verdict::warn, FixKind::shell, "ALTER_REPLICATION_SLOT outrider (FAILOVER true)",
     [](DoctorInput& in) {
       in.server.version_num = 170011;
       in.more.physical_slots = 1;
     }},
    {35, Verdict::fail, FixKind::sql, "output_plugin_libraries = 'test_decoding', 'pgoutput'",
     [](DoctorInput& in) { in.server.output_plugin_libraries = "test_decoding"; }},
    {35, Verdict::warn, FixKind::sql, "GRANT pg_read_all_settings TO",
     [](DoctorInput& in) {
       in.pipeline.source.plugin = PluginChoice::wal2json;
       in.server.slot.reset();
       in.more.sees_all_settings = false;
     }},
    {38, Verdict::fail, FixKind::sql, "synchronized_standby_slots = ''",
     [](DoctorInput& in) {
       in.server.slot->failover = true;
       in.more.awaited_slots = {{"b", "is invalidated"}};
     }},
    {39, Verdict::warn, FixKind::none, "",
     [](DoctorInput& in) {
       in.pipeline.outbox.messages.prefixes = {"orders"};
       in.more.physical_slots = 1;
     }},
    {40, Verdict::fail, FixKind::sql, "ALTER TABLE public.outbox SET LOGGED",
     [](DoctorInput& in) { in.server.tables.front().persistence = 'u'; }},
    {41, Verdict::fail, FixKind::sql, "CREATE PUBLICATION outrider FOR TABLE public.outbox",
     [](DoctorInput& in) { in.server.publication.reset(); }},
    {41, Verdict::fail, FixKind::sql, "ALTER PUBLICATION outrider SET (publish = 'insert')",
     [](DoctorInput& in) { in.server.publication->publishes_insert = false; }},
    {44, Verdict::warn, FixKind::shell, "outrider init --apply",
     [](DoctorInput& in) { in.more.records_ddl = false; }},
    {45, Verdict::warn, FixKind::none, "",
     [](DoctorInput& in) { in.server.has_emit_message = true; }},
    {46, Verdict::warn, FixKind::config, "outbox.source_headers: true",
     [](DoctorInput& in) {
       in.numbered = {{"shop", "a.outbox", "1", "all", "events"},
                      {"shop", "b.outbox", "2", "all", "events"}};
     }},
    {42, Verdict::warn, FixKind::config, "cleanup.retention_ms: 604800000",
     [](DoctorInput& in) { in.more.tables.front().rows = 100'000; }},
    {50, Verdict::fail, FixKind::shell, "outrider sql dead_letters | psql -d app -v role=relay",
     [](DoctorInput& in) {
       in.letters->facts.rows[0][in.letters->facts.column("has_table")] = "f";
     }},
    {50, Verdict::fail, FixKind::sql, "GRANT SELECT, INSERT, DELETE",
     [](DoctorInput& in) {
       in.letters->facts.rows[0][in.letters->facts.column("d.INSERT")] = "f";
     }},
    {50, Verdict::fail, FixKind::none, "",
     [](DoctorInput& in) { in.letters->columns.missing = {"raw_row"}; }},
    {51, Verdict::warn, FixKind::shell, "psql",
     [](DoctorInput& in) { in.letters->columns.has_view = false; }},
};

TEST(Doctor, EachFaultIsNamedByItsCheckWithAFix) {
  for (const Fault& fault : kFaults) {
    DoctorInput in = good();
    fault.make(in);
    const Outcome outcome = outcome_of(in, fault.number);
    EXPECT_EQ(outcome.verdict, fault.verdict) << fault.number << " " << outcome.found;
    EXPECT_EQ(outcome.fix.kind, fault.kind) << fault.number;
    EXPECT_THAT(outcome.fix.text, HasSubstr(fault.fix)) << fault.number;
    EXPECT_FALSE(outcome.fix.text.empty() && outcome.fix.note.empty()) << fault.number;
  }
}

TEST(Doctor, AFailureDoesNotHideWhatDoesNotDependOnIt) {
  DoctorInput in = good();
  in.server_fault = error_of("");
  in.sink_checks = {{63, "Kafka", "right to write", failed(error_of(""))}};
  EXPECT_EQ(verdict_of(in, 10), Verdict::fail);
  EXPECT_EQ(verdict_of(in, 12), Verdict::not_applicable);
  EXPECT_EQ(verdict_of(in, 63), Verdict::fail);
}

TEST(Doctor, AWrongCertificateIsFetchedIntoTheFileThatIsUsed) {
  DoctorInput in = good();
  in.server_fault = classify_connect_failure("SSL error: certificate verify failed", false);
  const Outcome outcome = outcome_of(in, 10);
  EXPECT_EQ(outcome.fix.kind, FixKind::shell);
  EXPECT_THAT(outcome.fix.text, HasSubstr("-connect db:5433"));
  EXPECT_THAT(outcome.fix.text, HasSubstr("-out /etc/ca.crt"));
  EXPECT_THAT(outcome.fix.note, HasSubstr("fingerprint"));
}

TEST(Doctor, ARelayThatHoldsItsSlotIsNoFault) {
  DoctorInput in = good();
  in.server.slot->active = true;
  in.more.holder_application = walsender_application_name(in.pipeline.source.slot);
  EXPECT_EQ(verdict_of(in, 32), Verdict::pass);
}

TEST(Doctor, AFailoverSlotIsRightOnlyWhereItsCopyIsSyncedAndNotTemporary) {
  DoctorInput in = good();
  in.server.version_num = 170011;
  in.server.slot->failover = true;
  EXPECT_EQ(verdict_of(in, 34), Verdict::not_applicable);
  in.more.physical_slots = 1;
  EXPECT_EQ(verdict_of(in, 34), Verdict::warn);  // No other host is known.
  in.standbys = {{"b", {}, in.server.slot}};
  in.standbys[0].slot->synced = true;
  EXPECT_EQ(verdict_of(in, 34), Verdict::pass);
  in.standbys.push_back(in.standbys[0]);
  in.standbys[1].slot->temporary = true;
  EXPECT_EQ(verdict_of(in, 34), Verdict::fail);
  in.standbys[1].slot.reset();
  EXPECT_EQ(verdict_of(in, 34), Verdict::fail);
}

TEST(Doctor, UnderPatroniEveryStandbyNeedsACopyAndTheTwoKindsAreNotMixed) {
  DoctorInput in = good();
  in.server.version_num = 170011;
  in.server.platform = Platform::patroni;
  in.more.physical_slots = 2;
  EXPECT_EQ(verdict_of(in, 34), Verdict::not_applicable);
  EXPECT_EQ(verdict_of(in, 36), Verdict::warn);
  in.standbys = {{"b", {}, in.server.slot, {SlotTrial::Finding::whole}}, {"c"}};
  EXPECT_THAT(outcome_of(in, 36).found, HasSubstr("on standby \"c\" does not exist"));
  EXPECT_THAT(outcome_of(in, 36).fix.text, HasSubstr("slots.outrider={type: logical"));
  in.standbys[1].slot = in.server.slot;
  in.standbys[1].trial.obstacle = "permission denied";
  EXPECT_EQ(verdict_of(in, 36), Verdict::warn);
  EXPECT_THAT(outcome_of(in, 36).found, HasSubstr("cannot tell"));
  for (const auto finding :
       {SlotTrial::Finding::skips_commits, SlotTrial::Finding::cuts_transactions,
        SlotTrial::Finding::stalls}) {
    in.standbys[1].trial = {finding};
    EXPECT_EQ(verdict_of(in, 36), Verdict::fail);
  }
  in.standbys[1].trial = {SlotTrial::Finding::whole};
  EXPECT_EQ(verdict_of(in, 36), Verdict::pass);
  in.server.slot->failover = true;
  in.standbys = {{"b"}};
  EXPECT_THAT(outcome_of(in, 34).fix.text, HasSubstr("--pg sync_replication_slots=on"));
  EXPECT_EQ(outcome_of(in, 36).fix.text, "");
  in.standbys[0].slot = in.server.slot;
  EXPECT_EQ(verdict_of(in, 34), Verdict::fail);
  EXPECT_THAT(outcome_of(in, 34).fix.note, HasSubstr("Patroni 5"));
}

TEST(Doctor, OffersTheStatementOfAnAdviceByItself) {
  const auto fix_of = [](const Advice& advice) {
    return failed(advice.error(ErrorKind::configuration, "wrong")).fix;
  };
  // A name may contain the words that follow a statement.
  const std::string sql = R"(ALTER ROLE "a, or b and restart" REPLICATION)";
  EXPECT_EQ(fix_of(Advice::run(sql)).text, sql);
  EXPECT_EQ(fix_of(Advice::run(sql)).note, "");
  const Fix within = fix_of("first " + Advice::sql(sql) + "; mind that");
  EXPECT_EQ(within.kind, FixKind::sql);
  EXPECT_EQ(within.text, sql);
  EXPECT_EQ(within.note, "first " + sql + "; mind that");
  EXPECT_EQ(fix_of(Advice::words("do not ALTER that table")).text, "");
}

constexpr int kPluginCheck = 35;
constexpr int kSpillCheck = 37;

/// Two transactions of this size were spilled under PostgreSQL's default limit.
DoctorInput having_spilled(std::int64_t megabytes) {
  DoctorInput in = good();
  in.more.decoding_memory_bytes = 64 << 20;
  in.more.spilled_transactions = 2;
  in.more.spilled_bytes = 2 * (megabytes << 20);
  return in;
}

TEST(Doctor, SuggestsMemoryThatHoldsWhatWasSpilledAndNamesItsCost) {
  const Fix fix = outcome_of(having_spilled(450), kSpillCheck).fix;
  EXPECT_EQ(fix.text, "pipelines.shop.source.decoding_work_mem_mb: 1024");
  EXPECT_THAT(fix.note, HasSubstr("1.0 GiB of the server's memory"));
  // The server counts each savepoint as a transaction, so the average can be below the limit.
  EXPECT_THAT(outcome_of(having_spilled(1), kSpillCheck).fix.text, testing::EndsWith(": 128"));
  EXPECT_EQ(outcome_of(having_spilled(9'000), kSpillCheck).fix.kind, FixKind::none);
}

TEST(Doctor, DoesNotSuggestMemoryThatTheStreamHasAlready) {
  DoctorInput in = having_spilled(450);
  in.pipeline.source.decoding_work_mem_mb = 1024;
  EXPECT_THAT(outcome_of(in, kSpillCheck).fix.text, HasSubstr("pg_stat_reset_replication_slot"));
  in.pipeline.source.decoding_work_mem_mb = 256;
  EXPECT_THAT(outcome_of(in, kSpillCheck).fix.text, testing::EndsWith(": 1024"));
  in.pipeline.source.decoding_work_mem_mb = 0;
  in.more.decoding_memory_bytes = 1 << 30;  // The role's own setting.
  EXPECT_THAT(outcome_of(in, kSpillCheck).fix.text, HasSubstr("pg_stat_reset_replication_slot"));
}

/// By the server's statistics, a wal2json slot has had four other transactions for each event.
DoctorInput on_a_busy_server() {
  DoctorInput in = good();
  in.server.version_num = 150020;
  in.server.slot->plugin = "wal2json";
  in.more.decoded_transactions = 1'000'000;
  in.more.tables.front().inserted = 200'000;
  in.more.counts_inserts_as_long = true;
  in.more.wal_seconds = 100;
  return in;
}

TEST(Doctor, WarnsOfEmptyTransactionsOnlyWherePgoutputWouldSaveThem) {
  DoctorInput in = on_a_busy_server();
  EXPECT_EQ(verdict_of(in, kPluginCheck), Verdict::warn);
  EXPECT_THAT(outcome_of(in, kPluginCheck).found, HasSubstr("800000 of 1000000, about 8000 a"));
  in.server.version_num = 140018;
  EXPECT_EQ(verdict_of(in, kPluginCheck), Verdict::pass);
  EXPECT_THAT(outcome_of(in, kPluginCheck).found, HasSubstr("only from PostgreSQL 15 on"));
  in = on_a_busy_server();
  in.server.tables.front().generated["payload"] = 's';
  EXPECT_EQ(verdict_of(in, kPluginCheck), Verdict::pass);
  EXPECT_THAT(outcome_of(in, kPluginCheck).found, HasSubstr("pgoutput cannot be used"));
}

TEST(Doctor, SaysNothingOfEmptyTransactionsThatAreFewOrNotCertain) {
  void (*const changes[])(DoctorInput&) = {
      [](DoctorInput& in) { in.server.slot->plugin = "pgoutput"; },
      [](DoctorInput& in) { in.more.tables.front().inserted = 500'000; },
      [](DoctorInput& in) { in.more.tables.front().inserted = 5'000'000; },
      [](DoctorInput& in) { 
        in.more.decoded_transactions = 99'999;
        in.more.tables.front().inserted = 0;
      },
      [](DoctorInput& in) { in.more.slot_counted_seconds = 86'400; },
      [](DoctorInput& in) { in.more.wal_seconds = 0; },
      [](DoctorInput& in) { in.more.counts_inserts_as_long = false; },
      [](DoctorInput& in) { in.server.tables.front().kind = 'p'; },
      [](DoctorInput& in) { in.pipeline.outbox.messages.prefixes = {"outrider"}; },
      [](DoctorInput& in) {
        in.relay = {true, {}, JsonDom::parse(R"({"recent_transactions":{"seconds":300}})")};
      },
  };
  for (std::size_t i = 0; i < std::size(changes); ++i) {
    DoctorInput in = on_a_busy_server();
    changes[i](in);
    EXPECT_THAT(outcome_of(in, kPluginCheck).found, testing::Not(HasSubstr("no event"))) << i;
  }
}

TEST(DoctorReport, IsOneJsonObjectWithEveryCheck) {
  DoctorInput in = good();
  in.server.may_replicate = false;
  const std::vector<Check> checks = judge_all(in);
  const std::string json = doctor_json("shop", checks);
  EXPECT_EQ(std::count(json.begin(), json.end(), '\n'), 1);
  for (const Check& check : checks) {
    EXPECT_THAT(json, HasSubstr("\"number\":" + std::to_string(check.number) + ","));
  }
  EXPECT_THAT(json, HasSubstr("\"fail\":1"));
  EXPECT_THAT(json, HasSubstr(R"("kind":"sql","text":"ALTER ROLE relay REPLICATION")"));
}

TEST(DoctorReport, KeepsACommandOnOneLineAndEndsWithTheFigures) {
  DoctorInput in = good();
  in.server.may_replicate = false;
  const std::string text = doctor_text("shop", judge_all(in));
  EXPECT_THAT(text, HasSubstr("\n            in psql: ALTER ROLE relay REPLICATION;\n"));
  EXPECT_THAT(text, HasSubstr(" 1 fail, "));
  EXPECT_THAT(text, HasSubstr("  FAIL  13  role"));
  EXPECT_THAT(text, testing::EndsWith("\nFailed: 13 (role)\n"));
}

TEST(DoctorReport, ListsWhatPassedOnlyOnRequest) {
  const std::vector<Check> checks = judge_all(good());
  EXPECT_THAT(doctor_text("shop", checks), testing::Not(HasSubstr("wal_level")));
  EXPECT_THAT(doctor_text("shop", checks, true), HasSubstr("  pass  12  wal_level"));
}

TEST(Doctor, ASilentRelayFailsAndOneThatTurnsUsAwayDoesNot) {
  DoctorInput in = good();
  in.relay.error = Error{ErrorKind::fatal, "no answer", {}, {}};
  EXPECT_EQ(verdict_of(in, kRelayCheck), Verdict::fail);
  in.relay.error = error_of("");
  EXPECT_EQ(verdict_of(in, kRelayCheck), Verdict::warn);
}

}  // namespace
}  // namespace outrider
