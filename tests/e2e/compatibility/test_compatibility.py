"""The routes, metrics, exit codes and SQL names that today's manual shows exist in a running relay.

test_docs.py compares the manual's commands, flags and options with the program's help.
"""

import contextlib
import functools
import re
import subprocess
import urllib.request
from pathlib import Path

from support.cleanup import wait_until
from support.rigs.relay import ROOT, binary, environment
from support.rigs.sending import SendingRig
from support.rigs.shipped_sql import run_file
from support.servers.elasticmq import SqsDestination

TOO_LARGE = "x" * 2_000_000


@functools.cache
def outrider(*arguments):
    return subprocess.run(
        [binary(), *arguments], capture_output=True, text=True, timeout=30, env=environment()
    )


def named(pattern, pages="docs/**/*.md"):
    """What the manual shows. The changelog and the upgrade steps also name what is gone."""
    paths = [path for path in Path(ROOT).glob(pages) if path.stem not in ("CHANGELOG", "upgrading")]
    found = {name for path in paths for name in re.findall(pattern, path.read_text(), flags=re.M)}
    assert found, pattern
    return found


def documented_metrics():
    return named(r"^\| `(outbox_\w+)`", "docs/reference/metrics.md")


# HTTP

ROUTES = {
    "/": "text/html",
    "/livez": "text/plain",
    "/readyz": "text/plain",
    "/readyz/any": "text/plain",
    "/metrics": "text/plain",
    "/status": "application/json",
    "/events": "application/json",
    "/history": "application/json",
}


def test_routes(rig):
    relay = rig().start().relay
    for path, media_type in ROUTES.items():
        url = f"http://127.0.0.1:{relay.http_port}{path}"
        with urllib.request.urlopen(url, timeout=10) as answer:
            assert (answer.status, answer.headers.get_content_type()) == (200, media_type), path
    assert relay.get("/no-such-route")[0] == 404


#: Has a sample only while a server of version 16 or later gives a reason for losing the slot.
REGISTERED_ONLY = {"outbox_slot_invalidated"}
#: Served for the other sinks in place of Kafka's.
SINK_METRICS = "outbox_sink_"
#: Served by a pipeline that sends missed rows.
RECOVERY_METRICS = "outbox_recover"
#: Served with an exporter of spans, whose own tests read them.
SPAN_METRICS = "outbox_spans_"


def test_metrics(rig, victim_postgres, victim_kafka):
    """Many have a sample only after some event: a snapshot, a cleanup, a dead letter, a stall."""
    elsewhere = (SINK_METRICS, RECOVERY_METRICS, SPAN_METRICS)
    missing = {name for name in documented_metrics() if not name.startswith(elsewhere)}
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
    r.insert(TOO_LARGE, "waits", key="parked")
    r.insert("streamed")
    of_a_stall = ("outbox_front_record_age_seconds", "outbox_stall_seconds")
    counted = ("outbox_dead_letter_oldest_age_seconds", "outbox_parked_event_oldest_age_seconds")
    expect_all_but(*of_a_stall, *counted)
    r.wait_confirmed()
    r.relay.stop()
    r.start()  # Dead letters are counted at the start, and then only every 10 s.
    r.insert("acknowledged")
    r.wait_confirmed()
    victim_kafka.freeze()
    r.insert("stalled")
    expect_all_but()


def unserved(relay, prefix):
    wanted = {name for name in documented_metrics() if name.startswith(prefix)}
    return wanted - set(re.findall(r"# TYPE (\w+)", relay.get("/metrics", 30)[1]))


def test_metrics_of_the_other_sinks(sink_rig, elasticmq):
    r = sink_rig(SqsDestination(elasticmq)).start()
    assert unserved(r.relay, SINK_METRICS) == set()


def test_metrics_of_recoveries(victim_postgres, victim_kafka):
    with contextlib.closing(SendingRig(victim_postgres, victim_kafka)) as r:
        assert unserved(r.begin().relay, RECOVERY_METRICS) == set()


# Exit codes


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


def test_the_sql_names_of_the_manual_exist(postgres, database):
    files = {file.name for file in Path(ROOT, "sql").iterdir()}
    assert named(r"\bsql/(\w+\.sql)") - files == set()
    for name in ("uuidv7", "outbox_table", "emit", "messages", "inbox", "dead_letters"):
        run_file(postgres, database, f"{name}.sql")
    functions = "SELECT proname FROM pg_proc WHERE pronamespace = 'outrider'::regnamespace"
    installed = {name for (name,) in postgres.query(functions, dbname=database)}
    assert named(r"\boutrider\.(\w+)\(") - installed == set()
