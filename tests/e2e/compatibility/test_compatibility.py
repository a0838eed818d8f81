"""Everything that the releases offered still exists. tests/compatibility has the lists."""

import contextlib
import functools
import re
import subprocess
import urllib.request
from pathlib import Path

import pytest
import yaml

from support import released_values
from support.cleanup import wait_until
from support.downloads.released import revision_of
from support.rigs.relay import ROOT, binary, check_config, environment
from support.rigs.sending import SendingRig
from support.rigs.shipped_sql import run_file
from support.servers.elasticmq import SqsDestination

DATA = Path(ROOT, "tests", "compatibility")
TOO_LARGE = "x" * 2_000_000


def released(kind):
    """What follows the first word in the lines of that kind."""
    lines = (DATA / "released-interface.txt").read_text().splitlines()
    found = {line.removeprefix(f"{kind} ") for line in lines if line.startswith(f"{kind} ")}
    assert found, f"no lines of kind {kind}"
    return found


@functools.cache
def outrider(*arguments):
    return subprocess.run(
        [binary(), *arguments], capture_output=True, text=True, timeout=30, env=environment()
    )


# The command line and the configuration


def test_commands_and_their_flags():
    def offered(*command, flag):
        done = outrider(*command, "--help")
        # Only the column of names counts: a description may mention a flag that is gone.
        names = ",".join(re.findall(r"^  (-[\w,-]+)", done.stdout, flags=re.M)).split(",")
        usage = " ".join(("Usage: outrider", *command, "[OPTIONS]"))
        return done.returncode == 0 and usage in done.stdout and flag in names

    flags = [line.split() for line in sorted(released("flag"))]
    assert [words for words in flags if not offered(*words[:-1], flag=words[-1])] == []


def paths_in(node, prefix=""):
    if isinstance(node, list):
        for element in node:
            yield from paths_in(element, f"{prefix}[]")
    elif isinstance(node, dict):
        for name, value in node.items():
            path = f"{prefix}.{name}".lstrip(".")
            yield path
            yield from paths_in(value, path)


def test_a_configuration_with_every_option_is_accepted():
    texts = [file.read_text() for file in sorted(DATA.glob("released-options*.yaml"))]
    written = {path for text in texts for path in paths_in(yaml.safe_load(text))}
    assert released("option") - written == set()
    for text in texts:
        done = check_config(text)
        assert done.returncode == 0, done.stderr

    text = (DATA / "released-options.yaml").read_text()
    refused = check_config(text.replace("days_ahead", "weeks_ahead"))
    assert refused.returncode == 78 and "weeks_ahead" in refused.stderr, "no option is passed over"


@pytest.mark.parametrize("revision", released_values.REVISIONS)
def test_each_option_alone_takes_the_values_that_a_release_took(revision):
    withdrawn = released_values.read(DATA / "withdrawn-values.txt")
    settings = [one for one in released_values.recorded(revision) if one not in withdrawn]
    assert len(settings) > 200
    assert released_values.refused(binary(), settings) == {}


def test_a_withdrawn_value_is_refused_and_named_in_the_upgrade_steps():
    page = Path(ROOT, "docs/guides/upgrading.md").read_text()
    steps = re.search(r"^## What changes\n.*?^## ", page, flags=re.M | re.S)[0]
    for setting in released_values.read(DATA / "withdrawn-values.txt"):
        assert released_values.refused(binary(), [setting])
        assert setting.name in steps


def test_the_release_takes_the_values_that_are_recorded_for_it(release):
    revision = revision_of(release)
    assert released_values.refused(release, released_values.recorded(revision)) == {}


# HTTP


def test_routes(rig):
    relay = rig().start().relay
    for path, media_type in map(str.split, released("route")):
        url = f"http://127.0.0.1:{relay.http_port}{path}"
        with urllib.request.urlopen(url, timeout=10) as answer:
            assert (answer.status, answer.headers.get_content_type()) == (200, media_type), path
    assert relay.get("/no-such-route")[0] == 404


#: Has a sample only while a server of version 16 or later gives a reason for losing the slot.
REGISTERED_ONLY = {"outbox_slot_invalidated"}
#: Served for the other sinks in place of Kafka's.
SINK_METRICS = "outbox_sink_"
#: Served under delivery.on_missed_rows: send.
RECOVERY_METRICS = "outbox_recover"


def test_metrics(rig, victim_postgres, victim_kafka):
    """Many have a sample only after some event: a snapshot, a cleanup, a dead letter, a stall."""
    registered = re.findall(r"^\| `(\w+)`", outrider("metrics-docs").stdout, flags=re.M)
    assert released("metric") - set(registered) == set()
    elsewhere = (SINK_METRICS, RECOVERY_METRICS)
    missing = {name for name in released("metric") if not name.startswith(elsewhere)}
    missing -= REGISTERED_ONLY

    def expect_all_but(*later):
        def served():
            missing.difference_update(re.findall(r"# TYPE (\w+)", r.relay.get("/metrics")[1]))
            return missing <= set(later)

        with contextlib.suppress(TimeoutError):
            wait_until(served, 30, "the metrics")
        assert missing - set(later) == set()

    victim_postgres.set("max_slot_wal_keep_size", "1GB")
    victim_postgres.reload()
    r = rig(
        over={
            "source": {"snapshot": "initial", "watch_interval_ms": 50},
            "kafka": {"properties": {"statistics.interval.ms": "100"}},
            "cleanup": {"retention_ms": 1_000},
            "limits": {"stall_timeout_ms": 1_000},
        }
    )
    r.insert("before the slot")
    r.start()
    r.insert(TOO_LARGE, "streamed")
    of_a_stall = ("outbox_front_record_age_seconds", "outbox_stall_seconds")
    expect_all_but(*of_a_stall, "outbox_dead_letter_oldest_age_seconds")
    r.wait_confirmed()
    r.relay.stop()
    r.start()  # Dead letters are counted at the start, and then only every 10 s.
    r.insert("acknowledged")
    r.wait_confirmed()
    victim_kafka.freeze()
    r.insert("stalled")
    expect_all_but()


def unserved(relay, prefix):
    wanted = {name for name in released("metric") if name.startswith(prefix)}
    return wanted - set(re.findall(r"# TYPE (\w+)", relay.get("/metrics", 30)[1]))


def test_metrics_of_the_other_sinks(sink_rig, elasticmq):
    r = sink_rig(SqsDestination(elasticmq)).start()
    assert unserved(r.relay, SINK_METRICS) == set()


def test_metrics_of_recoveries(victim_postgres, victim_kafka):
    with contextlib.closing(SendingRig(victim_postgres, victim_kafka)) as r:
        assert unserved(r.begin().relay, RECOVERY_METRICS) == set()


# Exit codes


def test_help_lists_the_exit_codes():
    listed = outrider("--help").stdout.partition("Exit codes:")[2]
    assert released("exit") - set(re.findall(r"^ +(\d+) ", listed, flags=re.M)) == set()


def test_exit_codes_of_mistakes_before_the_start(rig):
    assert outrider("run", "--no-such-flag").returncode == 64
    r = rig(table=None)
    assert outrider("doctor", "--config", r.relay.config_path).returncode == 1
    assert r.start(wait_ready=False).relay.wait() == 78


def test_exit_codes_of_a_clean_stop_and_of_a_poison_row(rig):
    r = rig(over={"dead_letters": {"on_poison": "stop"}}).start()
    assert r.relay.stop() == 0
    r.insert(TOO_LARGE)
    assert r.start(wait_ready=False).relay.wait() == 65


def test_exit_code_of_a_publication_that_is_gone(rig):
    r = rig(over={"source": {"watch_interval_ms": 50}}).start()
    r.insert("1")
    r.wait_confirmed()
    r.sql(f"DROP PUBLICATION {r.slot}")
    assert r.relay.wait() == 69


def test_exit_code_of_a_stop_with_unconfirmed_records(rig, victim_kafka):
    r = rig(over={"limits": {"shutdown_timeout_ms": 100}}).start()
    r.insert("1")
    r.wait_confirmed()
    victim_kafka.freeze()
    r.insert("2")
    wait_until(lambda: r.relay.metric("outbox_events_pending") == 1, 10, "the row")
    assert r.relay.stop() == 75


def test_exit_code_of_a_fenced_relay(rig, victim_kafka):
    r = rig(over={"delivery": {"guarantee": "exactly_once"}}).start()
    r.insert("1")
    r.wait_confirmed(30)
    ((system,),) = r.sql("SELECT system_identifier FROM pg_control_system()")
    rival = ["kcat", "-P", "-b", victim_kafka.bootstrap_servers, "-t", r.topic]
    rival += ["-X", f"transactional.id=outrider-{system}-{r.dbname}-{r.slot}"]
    subprocess.run(rival, input=b"rival\n", timeout=30, check=True)
    r.insert("2")
    assert r.relay.wait() == 76


# What applications use

#: Written as in the list: callers may name arguments, and leave out those in brackets.
SIGNATURES = """
SELECT format('%s.%s(%s) %s', pronamespace::regnamespace, proname,
         (SELECT string_agg(format(CASE WHEN n > pronargs - pronargdefaults THEN '[%s %s]'
                                        ELSE '%s %s' END,
                                   proargnames[n], proargtypes[n - 1]::regtype), ', ' ORDER BY n)
          FROM generate_series(1, pronargs) AS n),
         coalesce(pg_get_function_result(oid), 'procedure'))
FROM pg_proc WHERE pronamespace::regnamespace::text IN ('outrider', 'public')
"""


def test_sql_files_and_their_functions(postgres, database):
    assert released("sql-file") - {file.name for file in Path(ROOT, "sql").iterdir()} == set()
    for name in ("uuidv7", "outbox_table", "outbox_notify", "emit", "messages", "inbox"):
        run_file(postgres, database, f"{name}.sql")
    run_file(postgres, database, "dead_letters.sql")
    run_file(postgres, database, "outbox_table_partitioned.sql", table="partitioned")
    installed = {signature for (signature,) in postgres.query(SIGNATURES, dbname=database)}
    assert released("sql-function") - installed == set()


#: Uses every public name of the released headers. Structs are filled by position, as callers may.
CLIENT = """
#include <outrider/client/emit.h>
#include <outrider/client/inbox.h>

#include <type_traits>

using namespace outrider;
using std::chrono::milliseconds;
using Bytes = std::optional<std::string_view>;
using Properties = std::map<std::string, std::string>;

#define MEMBER(name, ...) static_assert(std::is_same_v<decltype(name), __VA_ARGS__>)

static_assert(std::is_same_v<SqlValue, std::optional<std::string>>);
static_assert(std::is_same_v<SqlResult, std::unique_ptr<PGresult, decltype(&PQclear)>>);
static_assert(std::is_same_v<InboxHandler, std::function<void(PGconn*, const InboxEvent&)>>);
static_assert(std::is_convertible_v<SqlError*, std::runtime_error*>);
static_assert(std::string_view(kEmitSql).find("$5") != std::string_view::npos);
static_assert(std::string_view(kEmitSql).find("$6") == std::string_view::npos);
MEMBER(NewEvent::event_type, std::string);
MEMBER(NewEvent::aggregate_id, std::string);
MEMBER(NewEvent::payload, SqlValue);
MEMBER(NewEvent::headers, SqlValue);
MEMBER(NewEvent::aggregate_type, SqlValue);
MEMBER(InboxOptions::dsn, std::string);
MEMBER(InboxOptions::consumer, std::string);
MEMBER(InboxOptions::topics, std::vector<std::string>);
MEMBER(InboxOptions::kafka, Properties);
MEMBER(InboxOptions::dead_letter_topic, std::string);
MEMBER(InboxOptions::attempts_max, int);
MEMBER(InboxOptions::retry_first, milliseconds);
MEMBER(InboxOptions::retry_max, milliseconds);
MEMBER(InboxOptions::log, std::function<void(const std::string&)>);
MEMBER(InboxEvent::id, std::string);
MEMBER(InboxEvent::topic, std::string_view);
MEMBER(InboxEvent::key, Bytes);
MEMBER(InboxEvent::payload, Bytes);
MEMBER(InboxEvent::partition, std::int32_t);
MEMBER(InboxEvent::offset, std::int64_t);
MEMBER(InboxEvent::message, const rd_kafka_message_t*);

std::string produce(PGconn* database) {
  SqlResult result = run_sql(database, "BEGIN");
  result = run_sql(database, "SELECT $1, $2", {"text", std::nullopt});
  try {
    emit(database, {"OrderPaid", "17", std::nullopt});
    return emit(database, NewEvent{"OrderPaid", "17", "{}", "{}", "order"});
  } catch (const SqlError& error) {
    throw SqlError(error.what(), error.sqlstate());
  }
}

bool consume() {
  const InboxOptions least{"dbname=shop", "mail", {"orders"}, Properties{}};
  const InboxOptions most{least.dsn, least.consumer, least.topics, least.kafka, "dead", 5,
                          milliseconds(1), milliseconds(2), [](const std::string&) {}};
  Bytes tenant;
  Inbox inbox(most, [&](PGconn*, const InboxEvent& event) { tenant = event.header("tenant"); });
  const bool worked = inbox.work(milliseconds(100));
  inbox.close();
  return worked;
}
"""


def test_a_client_of_the_released_headers_compiles():
    libraries = subprocess.check_output(["pkg-config", "--cflags", "libpq", "rdkafka"], text=True)
    command = ["g++", "-std=c++17", "-fsyntax-only", f"-I{ROOT}/include", *libraries.split()]
    done = subprocess.run([*command, "-xc++", "-"], input=CLIENT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
