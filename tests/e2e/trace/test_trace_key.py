"""`outrider trace --key` and `tail --key`, with the role and grants that `init` gives."""

import contextlib
import json
import socket

import psycopg2
import pytest

from support.cleanup import wait_until
from support.rigs.matrix_site import PATIENCE_S
from support.rigs.matrix_tables import quoted
from support.rigs.traced import ILLEGAL_TOPIC, PRIVATE
from support.rigs.verify import EXIT_INCOMPLETE

ODD = """<img src=x onerror="alert(1)"> 'é' \\ $1 %s; --"""
KEY = f"{PRIVATE}-{ODD}"


@contextlib.contextmanager
def asking(s, **arguments):
    """Sends `trace` to the relay, and yields a function that waits for its one pipeline."""

    def answer():
        lines = [json.loads(line) for line in client.makefile(encoding="utf-8")]
        assert PRIVATE not in str(lines)
        return lines[-1].get("error") or lines[-1]["result"]["pipelines"][0]

    with socket.socket(socket.AF_UNIX) as client:
        client.settimeout(PATIENCE_S)
        client.connect(s.relay.config["control"]["socket"])
        request = {"v": 1, "command": "trace", "arguments": arguments}
        client.sendall(json.dumps(request).encode() + b"\n")
        yield answer


def ask(s, **arguments):
    with asking(s, **arguments) as answer:
        return answer()


def states(events):
    return [(event["id"], event["state"]) for event in events]


def gaps(answer):
    return [(gap["source"], gap["code"]) for gap in answer["gaps"]]


def expect(s, key, wanted):
    """Waits until the command lists exactly these ids and states, and returns its events."""
    events = []

    def matches():
        events[:] = s.json("trace", f"--key={key}", code=None)
        return states(events) == wanted

    with contextlib.suppress(TimeoutError):
        wait_until(matches, PATIENCE_S, "the key's events", 0.1)
    assert states(events) == wanted and PRIVATE not in str(events)
    return events


@pytest.mark.parametrize("source", ["pgoutput", "polling"])
def test_the_events_of_a_key_in_order_before_and_after_a_restart(traced, source):
    s = traced(source=source)
    # The rows have to come in one poll: once a row is refused, no later poll reads those behind it.
    s.relay.stop()
    first, _, poison = s.emit(key=ODD), s.emit(key="other"), s.emit(ILLEGAL_TOPIC, key=ODD)
    third = s.emit(key=ODD)
    s.start()
    s.run("log-level", "debug")
    # In a polled table, a refused row holds back its key.
    follower, behind = ("waiting", poison) if source == "polling" else ("delivered", None)
    wanted = [(first, "delivered"), (poison, "dead_letter"), (third, follower)]
    s.trace(poison, source="dead_letters")
    assert expect(s, KEY, wanted)[-1].get("behind") == behind
    s.run("pause")
    fourth = s.emit(key=ODD)
    logged = len(s.relay.log_text())
    events = expect(s, KEY, [*wanted, (fourth, "waiting")])
    assert events[0]["offset"] == s.consumed(first).offset and not s.consumed(fourth)
    (letter,) = s.json("dead-letters list")
    assert (events[1]["number"], events[1]["cause"]) == (letter["number"], letter["message"])
    text = s.run("trace", "--key", KEY).stdout
    assert [line.split()[-1] for line in text.splitlines()[1:4:2]] == ["(unroutable)", "(backlog)"]
    assert events[1]["command"] in text and PRIVATE not in text
    assert sorted(states(s.json("tail", "--key", KEY, "--no-follow"))) == sorted(wanted)

    # The table is searched only on request, and the relay keeps a dead letter's message to itself.
    answer = ask(s, key=KEY)
    assert states(answer["events"]) == wanted and letter["message"] not in str(answer)
    assert answer["events"][1]["number"] == letter["number"]
    since = s.relay.log_text()[logged:]
    assert "command=trace" in since and PRIVATE not in since

    s.relay.stop()
    expect(s, KEY, [*wanted, (fourth, "waiting")])
    s.start()
    s.expect_delivered(s.emit(key="later"), source="relay")
    expect(s, KEY, [*wanted, (fourth, follower)])
    # The relay, unlike the command, does not read Kafka. It reads receipts, which polling lacks.
    known = [event["state"] for event in ask(s, key=KEY, search_table=True)["events"]]
    assert known == ["unknown" if behind else "delivered", "dead_letter", follower, follower]
    s.route_all_to_the_topic()
    s.run_line(events[1]["command"])
    expect(s, KEY, [(each, "delivered") for each in (first, poison, third, fourth)])
    (none,) = s.json("trace", "--key", "nobody", code=EXIT_INCOMPLETE)
    assert none["reason"] == "not_found" and s.denials() == []


def test_deleted_rows_that_are_parked_filtered_or_too_many(traced):
    s = traced({"filter": {"exclude": ["Draft"]}}, on_poison="park_key")
    types = enumerate((None, "Draft", None, None))
    ids = [s.emit(each, key=ODD, deleted=True, too_large=n == 2) for n, each in types]
    wanted = list(zip(ids, ("delivered", "filtered", "dead_letter", "waiting"), strict=True))
    stored = "SELECT count(*) FROM outrider.dead_letters"
    wait_until(lambda: s.sql(stored) == [(2,)], PATIENCE_S, "both dead letters")
    assert expect(s, KEY, wanted)[-1]["behind"] == ids[2]
    kept = s.emit("Draft", key="kept")

    many = [s.emit(key="many", deleted=n % 2 == 0) for n in range(105)]
    expect(s, f"{PRIVATE}-many", [(each, "delivered") for each in many[-100:]])
    assert "older events" in s.run("trace", "--key", f"{PRIVATE}-many").stderr

    s.trace(s.emit(ILLEGAL_TOPIC, key="ü" * 5_000), source="dead_letters")
    listed = s.run("dead-letters list").stdout
    assert "ü" * 20 + "..." in listed and "ü" * 40 not in listed
    s.relay.stop()
    expect(s, KEY, wanted[2:])
    expect(s, f"{PRIVATE}-kept", [(kept, "filtered")])


@pytest.mark.usefixtures("reporting")
def test_a_search_that_is_slow_or_denied_says_so_and_delays_nothing(traced):
    s = traced()
    s.run("log-level", "debug")
    event = s.emit(key=ODD)
    s.expect_delivered(event)
    table, role = s.tables[0], quoted(s.role)
    # Only a reader of the whole table waits for this child's lock, and writers do not.
    s.sql(f"CREATE TABLE public.slow (PRIMARY KEY (id)) INHERITS ({table})")
    searches = (
        "SELECT query FROM pg_stat_activity WHERE application_name = 'outrider_trace'"
        " AND datname = current_database() AND wait_event_type = 'Lock'"
    )
    with contextlib.closing(psycopg2.connect(s.dsn())) as holder:
        holder.cursor().execute("LOCK TABLE public.slow")
        with asking(s, key=KEY, search_table=True, timeout_s="600") as slow:
            assert PRIVATE not in str(wait_until(lambda: s.sql(searches), PATIENCE_S, "a search"))
            second = ask(s, key=KEY, search_table=True)
            assert gaps(second) == [("table", "busy")]
            assert states(second["events"]) == [(event, "delivered")]
            s.expect_delivered(s.emit(key="meanwhile"))
            holder.rollback()
            assert slow()["gaps"] == []
        holder.cursor().execute("LOCK TABLE public.slow")
        done = s.run("trace", "--key", KEY, "--timeout", "1", code=EXIT_INCOMPLETE)
        assert "timed out" in done.stderr and event in done.stdout and s.sql(searches) == []

    s.sql(f"REVOKE SELECT ON {table} FROM {role}")
    denied = ask(s, key=KEY, search_table=True)
    assert gaps(denied) == [("table", "denied")] and "SELECT" in denied["gaps"][0]["message"]
    for bad in ({"key": ""}, {"key": KEY + "\0"}, {"key": KEY, "id": "1"}, {"key": [KEY, KEY]}):
        assert ask(s, **bad)["kind"] == "configuration"
    assert PRIVATE not in s.relay.log_text()


def test_searches_whose_clients_have_left_do_not_queue_up(traced):
    s = traced()
    s.expect_delivered(s.emit(), source="relay")
    wait_until(lambda: gaps(ask(s, key=KEY)) == [], PATIENCE_S, "the dead letters")
    abandoned = 200
    with contextlib.closing(psycopg2.connect(s.dsn())) as holder:
        holder.cursor().execute("LOCK TABLE outrider.dead_letters")
        for _ in range(abandoned):
            with asking(s, key=KEY, timeout_s="600"):
                # This answer shows that the relay has taken the request before it.
                assert ask(s, key="")["kind"] == "configuration"
    assert gaps(ask(s, key=KEY, timeout_s="600")) == []
    # A session reports its scans when it ends, at the latest.
    s.relay.stop()
    sessions = "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND {}"
    relays = sessions.format("starts_with(application_name, 'outrider')")
    wait_until(lambda: s.sql(relays) == [], PATIENCE_S, "the relay's sessions to end")
    scans = "SELECT seq_scan + idx_scan FROM pg_stat_user_tables WHERE relname = 'dead_letters'"
    assert s.sql(scans)[0][0] < abandoned / 2


@pytest.mark.parametrize(
    ("column", "key", "source"),
    [("bigint", "17", "polling"), ("uuid", "0a0b0c0d-0000-4000-8000-00000000000f", "pgoutput")],
)
def test_typed_keys_of_tenants_with_the_same_ids(traced, column, key, source):
    s = traced(
        source=source, creator="migration", listing="pattern", names="quoted", key="serial",
        connection="pooler",
    )  # fmt: skip
    s.relay.stop()
    one, two = s.tables = s.layout.tables
    s.sql_as(s.owner, s.layout.migration(two))
    for table in s.tables:
        s.sql(f'ALTER TABLE {table} ALTER "order" TYPE {column} USING "order"::{column}')
    s.install()
    s.start()
    other = key[:-1] + "0"
    rows = ((one, key), (two, other), (two, key), (one, other), (one, key))
    for second, (table, each) in enumerate(rows):
        s.sql(s.layout.insert(table, second, each, s.topic, f"2026-01-01 00:00:0{second}+00"))
    wanted = [(each, "delivered") for each in "123"]
    wait_until(lambda: len(s.json("tail", "--no-follow")) == 5, PATIENCE_S, "the deliveries", 0.1)
    assert sorted(states(s.json("trace", "--key", key))) == wanted
    s.relay.stop()
    tables = [event["table"] for event in expect(s, key, wanted)]
    assert tables[0] == tables[2] != tables[1]
    (none,) = s.json("trace", "--key", KEY, code=EXIT_INCOMPLETE)
    assert none["reason"] == "not_found" and "onerror" not in s.cluster.log_text()
