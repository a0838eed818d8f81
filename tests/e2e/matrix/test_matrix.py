"""Every pair of features, set up by `init` alone and run with the role that `init` made.

Two rules are asserted. If doctor passes, everything that is configured works. If the relay is
ready, committed rows arrive, each when it is due. Every option that `init` proposes is adopted.
TEST_SEED chooses other set-ups.
"""

import itertools
import json
import os
import re

import pytest

from support.cleanup import wait_until
from support.pairwise import covering, parts
from support.rigs.matrix_setups import DIMENSIONS, Setup, refused, working
from support.rigs.matrix_site import LONG_RETENTION_MS, PATIENCE_S, SHORT_RETENTION_MS
from support.rigs.matrix_tables import POLLING_COLUMNS, quoted
from support.rigs.neighbours import outrider
from support.rigs.relay import EXIT_CONFIGURATION
from support.rigs.verify import EXIT_INCOMPLETE

SEED = int(os.environ.get("TEST_SEED", "1"))
PAIRWISE = covering(working(), SEED)


def fewest_with_each_value(setups):
    """Local due times count as a dimension, so that they occur both east and west of UTC."""
    extended = [(*setup, setup.local_due_times) for setup in setups]
    fewest = min((covering(extended, seed, size=1) for seed in range(50)), key=len)
    return [Setup(*values[:-1]) for values in fewest]


#: ./dev check runs these.
SOME = fewest_with_each_value(PAIRWISE)

POLLED_BATCH_ROWS = 200
SNAPSHOT_PAGE_ROWS = 1_000

#: {command: whether a set-up has to run it}
COMMANDS = {
    **dict.fromkeys(
        """init check-config doctor run status pause resume restart reload log-level republish
        verify repair cleanup change-over forget-position teardown trace tail skip adopt""".split(),
        lambda _setup: True,
    ),
    **{f"dead-letters {verb}": lambda _setup: True for verb in ("list", "show", "discard")},
    **{f"gaps {verb}": lambda setup: not setup.polls for verb in ("list", "accept")},
    "dead-letters cancel": lambda _setup: True,
    "dead-letters retry": lambda setup: not parks(setup),
    "dead-letters release": lambda setup: parks(setup),
}
#: These start from a connector's file, a consumer or nothing, not from what init has set up.
OTHER_COMMANDS = "import-debezium take-over sql demo options completion man inbox".split()


def parks(setup):
    """A polled table keeps its refused rows, and parks no key."""
    return setup.on_poison == "park_key" and not setup.polls


def assert_nothing_is_proposed(text):
    """A hint with --table would offer a pipeline the other's table, and send its rows at once."""
    assert not re.search("--set |--table |has no time zone", text), text


def install_as_advised(s):
    said = s.install().stderr
    if s.follow_hints(said):
        said = s.install().stderr
    assert_nothing_is_proposed(said + str(s.doctor()))


def begin(s):
    install_as_advised(s)
    s.run("check-config")
    if s.setup.source == "snapshot":
        # With random UUIDs a snapshot has no order.
        s.write(SNAPSHOT_PAGE_ROWS + 10, s.layout.oldest_time, 100, s.setup.key == "serial")
        s.doctor()
    s.start()
    if s.schedule:
        s.schedule.write()
        s.schedule.expect_on_time(PATIENCE_S)
    s.expect_arrival()


def add_tenant(s):
    """The event trigger does the rest, except for polling and for whole partitions."""
    table = s.layout.tables[1]
    s.sql_as(s.owner, s.layout.migration(table))
    s.sql(
        f"GRANT USAGE ON SCHEMA {quoted(table.schema)} TO {quoted(s.app)}; "
        + "; ".join(
            f"GRANT {right} IN SCHEMA {quoted(table.schema)} TO {quoted(s.app)}"
            for right in ("USAGE ON ALL SEQUENCES", "INSERT ON ALL TABLES")
        ),
    )
    s.tables.append(table)
    if s.setup.polls or s.setup.ends_partitions:
        s.install()


def hold_cleanup(s):
    """Rows from before the clean-up's first round stay for good, so that round comes first."""

    def has_ended_a_round():
        return any(name.startswith("outbox_cleanup_age_seconds") for name in s.relay.metrics())

    wait_until(has_ended_a_round, PATIENCE_S, "the clean-up's first round")
    s.configure({"cleanup": {"retention_ms": LONG_RETENTION_MS}})
    reload(s)


def reload(s):
    assert s.run("reload", code=None).returncode in (0, EXIT_INCOMPLETE)
    s.relay.wait_ready(PATIENCE_S)


def relay_batches(s):
    """Returns two poison events, which were written between the others."""
    for table in s.tables if s.setup.shape == "range" else []:
        ((owner,),) = s.sql(
            "SELECT pg_get_userbyid(relowner) FROM pg_class WHERE oid = %s::regclass", (str(table),)
        )
        s.sql(s.layout.old_partition(table, owner))
    s.write(len(s.tables) * (POLLED_BATCH_ROWS + 10), s.layout.old_time)
    poison = [s.write_poison(), s.write_poison()]
    s.write(20)
    s.expect_arrival()
    return poison


def operate(s):
    assert s.relay.ready()
    assert s.json("status")
    s.run("log-level", "info")
    assert "skipped" in s.run("skip", "no-such-event", code=EXIT_CONFIGURATION).stderr
    s.run("restart")
    s.run("pause")
    s.write(8)
    s.run("resume")
    s.expect_arrival()
    # The consumer may have the events before the relay has their acknowledgements.
    tail = ("tail", "--no-follow", "--last", "1", "--state", "delivered")
    (event,) = wait_until(lambda: s.json(*tail), PATIENCE_S, "a delivered event")
    assert "delivered" in {answer["state"] for answer in s.json("trace", event["id"])}
    (answer,) = s.json("trace", "999999999", code=EXIT_INCOMPLETE)
    assert answer["reason"] == "not_found", answer


def verify(s, dead_letters):
    if s.setup.sink != "kafka" and not s.setup.has_receipts:
        assert "verify" in s.run("verify", code=EXIT_CONFIGURATION).stderr
        return
    if s.setup.polls:
        wait_until(lambda: unprocessed(s) == dead_letters, PATIENCE_S, "rows to be marked")
    code = EXIT_INCOMPLETE if dead_letters else 0
    summary = s.json("verify", "--wait", str(PATIENCE_S), code=code)[-1]
    assert (summary["rows"], summary["dead_lettered"]) == (count(s), dead_letters)
    assert summary["delivered"] == summary["rows"] - dead_letters
    if s.setup.has_receipts and s.setup.sink == "kafka":
        by_receipts = s.json("verify", "--receipts", "--wait", "0", code=code)[-1]
        assert by_receipts["delivered"] == summary["delivered"]


def count(s, condition="true"):
    return sum(s.sql(f"SELECT count(*) FROM {each} WHERE {condition}")[0][0] for each in s.tables)


def unprocessed(s):
    return count(s, "processed_at IS NULL")


def letters(s):
    return {line["aggregate_id"]: line for line in s.json("dead-letters list") if "number" in line}


def mend_dead_letters(s, mended, discarded):
    wait_until(lambda: len(letters(s)) == 2, PATIENCE_S, "two dead letters", 0.1)
    key, other_key = s.events[mended].key, s.events[discarded].key
    assert key in s.run("dead-letters show", str(letters(s)[key]["number"])).stdout
    verify(s, dead_letters=2)
    s.run("dead-letters discard", "--aggregate-id", other_key)
    s.sql(f"DELETE FROM {s.events[discarded].table} WHERE payload = '{discarded}'")
    s.configure({"route": {"topic": s.topic, "replacement": None}})
    reload(s)
    if parks(s.setup):
        s.run("dead-letters release", key)
    else:
        s.run("dead-letters retry", "--all")
    s.due[mended] = 1
    s.expect_arrival()
    wait_until(lambda: not letters(s), PATIENCE_S, "the dead letters to go", 0.1)
    s.run("dead-letters cancel")
    verify(s, dead_letters=0)


def republish(s):
    last = s.write(8)
    s.expect_arrival()
    s.run("republish", "--since", "2000-01-01", "--where", f"payload::int > {last - 8}")
    s.due.update(range(last - 7, last + 1))
    s.expect_arrival()


def clean_up(s):
    if s.setup.cleanup == "no_cleanup":
        assert "retention_ms" in s.run("cleanup", "--dry-run", code=EXIT_CONFIGURATION).stderr
        return
    old = f"{s.layout.time} = '{s.layout.old_time}'"
    s.configure({"cleanup": {"retention_ms": SHORT_RETENTION_MS}})
    s.run("cleanup", "--dry-run")
    assert count(s, old) > POLLED_BATCH_ROWS
    reload(s)
    if not (s.setup.polls or s.setup.has_receipts):
        wait_until(lambda: s.relay.get("/status")[1].count("keeps no receipts"), PATIENCE_S, "why")
        assert count(s, old) > POLLED_BATCH_ROWS
        return
    wait_until(lambda: count(s, old) == 0, PATIENCE_S, "the old rows to go", 0.1)
    for table in s.tables if s.setup.shape == "range" else []:
        attached = s.sql(
            "SELECT relispartition FROM pg_class WHERE oid = to_regclass(%s)",
            (str(table.member("old")),),
        )
        left = {"rows": [(True,)], "detach_partitions": [(False,)], "drop_partitions": []}
        assert attached == left[s.setup.cleanup]
    if s.setup.ends_partitions:
        ahead = "SELECT count(*) FROM pg_inherits WHERE inhparent = %s::regclass"
        for table in s.tables:
            wait_until(lambda t=table: s.sql(ahead, (str(t),))[0][0] > 7, PATIENCE_S, "new days")


def expect_no_gap(s):
    """Nothing that the set-up has gone through may need an operator."""
    assert "no open gap" in s.run("gaps list").stdout
    assert "no gap is open" in s.run("gaps accept", "--all").stdout


def change_over(s):
    """To the other source mode (docs/guides/change-over.md), with events waiting at each step."""
    assert s.relay.stop() == 0
    s.write(8)
    if s.setup.polls:
        s.use_source("pgoutput")
    else:
        for table in s.tables:
            adds = ", ".join(f"ADD COLUMN IF NOT EXISTS {column}" for column in POLLING_COLUMNS)
            s.sql(f"ALTER TABLE {table} {adds}")
        s.use_source("polling")
        s.configure(
            {
                "source": {"polling": {"order_by": s.layout.columns["time"]}},
                "delivery": {"guarantee": "at_least_once"},
            }
        )
    s.install()
    s.write(8)
    # change-over takes no pattern, and reads the WAL.
    tables = json.dumps([str(table) for table in s.tables])
    flags = ["--set", f"pipelines.0.outbox.tables={tables}"]
    flags += ["--set", f"pipelines.0.source.dsn={s.cluster.dsn(s.dbname, s.role)}"]
    if not s.setup.polls and (s.setup.listing == "pattern" or not s.setup.has_receipts):
        # No receipt vouches for these rows, but the consumer has them all.
        flags.append("--gap-is-filled")
    s.run("change-over", "--to", "wal" if s.setup.polls else "polling", *flags)
    s.doctor()
    s.start()
    s.write(8)
    s.expect_arrival()


def tear_down(s):
    if s.schedule:
        s.schedule.write()
        s.schedule.expect_on_time(PATIENCE_S)
    assert s.relay.stop() == 0
    s.expect_arrival()
    s.run("repair")
    s.run("adopt")
    s.run("forget-position")
    s.run("teardown", "--dsn", s.dsn(), "--tables", "--yes")
    assert s.slot_state() is None
    assert s.sql("SELECT 1 FROM pg_publication") == []
    left = s.sql("SELECT to_regclass(%s) IS NOT NULL", (str(s.tables[0]),))
    assert left == [(s.setup.listing == "pattern",)]


@pytest.mark.parametrize(
    "setup",
    [pytest.param(each, marks=() if each in SOME else pytest.mark.full) for each in PAIRWISE],
    ids=str,
)
def test_what_init_sets_up_works(site, setup):
    s = site(setup)
    begin(s)
    if setup.listing == "pattern":
        add_tenant(s)
    if setup.cleanup != "no_cleanup":
        hold_cleanup(s)
    poison = relay_batches(s)
    operate(s)
    mend_dead_letters(s, *poison)
    republish(s)
    assert_nothing_is_proposed(str(s.doctor()))
    clean_up(s)
    if not setup.polls:
        expect_no_gap(s)
    change_over(s)
    tear_down(s)
    assert s.denials() == []
    assert s.commands_run == {command for command, applies in COMMANDS.items() if applies(setup)}


@pytest.mark.parametrize("setup", refused(), ids=str)
def test_what_cannot_work_is_refused_by_name(site, setup):
    s = site(setup)
    by_init = s.init(code=EXIT_CONFIGURATION).stderr
    assert s.sql("SELECT 1 FROM pg_roles WHERE rolname = %s", (s.role,)) == []
    flags = []
    if setup.ends_partitions:
        # Only the database knows a table's shape, so the relay's role has to be there.
        s.init("--set", "pipelines.0.cleanup.method=rows")
        flags = ["--connect"]
    by_check = s.run("check-config", *flags, code=EXIT_CONFIGURATION).stderr
    by_doctor = str(s.doctor(code=1))
    for word, said in itertools.product(setup.refusal, (by_init, by_check, by_doctor)):
        assert word in said


def test_a_stream_through_a_pooler_is_refused_by_name(site):
    s = site(Setup.having(connection="pooler"))
    s.install()
    s.configure({"source": {"dsn": s.dsn(s.role)}})
    assert "pooler" in s.run("check-config", "--connect", code=EXIT_CONFIGURATION).stderr
    assert "pooler" in str(s.doctor(code=1)[14])
    assert s.relay.start(wait_ready=False).wait(PATIENCE_S) == EXIT_CONFIGURATION


def test_every_pair_of_values_is_run_or_refused():
    run = {pair for setup in PAIRWISE for pair in parts(setup, 2)}
    assert run == {pair for setup in working() for pair in parts(setup, 2)}
    names = list(DIMENSIONS)
    for first, second in itertools.combinations(range(len(names)), 2):
        for one, other in itertools.product(DIMENSIONS[names[first]], DIMENSIONS[names[second]]):
            pair = ((first, one), (second, other))
            is_refused = any(pair in parts(setup, 2) for setup in refused())
            assert pair in run or is_refused or (names.index("creator"), "init") in pair, pair
    assert {value for setup in SOME for value in setup} == set(sum(DIMENSIONS.values(), ()))
    assert {setup.local_due_times for setup in SOME} == {None, "east", "west"}


def test_the_matrix_knows_every_command():
    def listed(*command):
        return re.findall(r"^  ([a-z][a-z-]+)  ", outrider(*command, "--help").stdout, re.MULTILINE)

    ours = set(listed()) - set(OTHER_COMMANDS)
    commands = {f"{name} {verb}".strip() for name in ours for verb in listed(name) or [""]}
    assert commands == set(COMMANDS)
