"""A file with which 0.5.0 delivered still runs, although the checks have become stricter since."""

import contextlib
import subprocess

import pytest

from support.downloads import released
from support.rigs.polled_by_init import BOOKKEEPING, NUMBERED, ROLE, UUID_EVENT, InitRig
from support.rigs.relay import EXIT_OK, environment
from support.rigs.rig import merged

WAL = {"source": {"mode": "wal"}}
IN_JAKARTA = """DO $$ BEGIN
  EXECUTE format('ALTER DATABASE %I SET timezone = ''Asia/Jakarta''', current_database());
END $$"""


def outbox(columns):
    return f"CREATE TABLE outbox ({UUID_EVENT}, {columns})"


def listing(*tables, **more):
    return {"outbox": {"tables": list(tables), **more}}


#: {case: (the database, the pipeline's options, the flags of init)}
FILES = {
    "an-entry-without-a-schema": (NUMBERED, WAL | listing("outbox", "/events/"), ()),
    "an-excluded-pattern": (NUMBERED, listing("outbox", "t_*.e", exclude_tables=["t_*.*"]), ()),
    "a-due-time-in-utc-on-a-server-that-is-not": (
        outbox(f"{BOOKKEEPING}, number bigserial, due timestamp DEFAULT now()") + f"; {IN_JAKARTA}",
        {"source": {"polling": {"due_column": "due"}}},
        (),
    ),
    "a-time-that-is-null": (
        outbox("enqueued timestamptz"),
        WAL | {"cleanup": {"time_column": "enqueued"}},
        (),
    ),
    "headers-that-are-not-sent": (
        outbox("created_at timestamptz DEFAULT now(), headers jsonb DEFAULT '{\"a\": 1}'"),
        WAL,
        (),
    ),
    "an-emit-that-does-not-know-the-mark": (
        outbox("created_at timestamptz DEFAULT now(), processed boolean NOT NULL DEFAULT false"),
        {},
        ("--with", "emit"),
    ),
}


@pytest.fixture
def make(victim_postgres, victim_kafka):
    with contextlib.ExitStack() as stack:
        yield lambda sql, over: stack.enter_context(
            contextlib.closing(InitRig(victim_postgres, victim_kafka, sql, over=over, init=None))
        )


def assert_both_deliver(r, init_flags=()):
    """0.5.0 sets the database up and delivers. This build goes on without another `init`."""
    former = released.binary(released.SIXTH)
    admin = ["--dsn", r.cluster.dsn(r.dbname), "--role", ROLE, *init_flags]
    init = [former, "init", "--apply", "-c", r.relay.config_path, *admin]
    subprocess.run(init, check=True, env=environment())
    r.start(program=former).insert(1)
    r.expect([1])
    assert r.relay.stop() == EXIT_OK
    r.insert(2)
    r.start().expect([1, 2])


@pytest.mark.parametrize("case", FILES)
def test_a_file_that_now_gets_a_warning(make, case):
    sql, over, init_flags = FILES[case]
    r = make(sql, over)
    assert_both_deliver(r, init_flags)
    for done in (r.outrider("check-config", "--connect"), r.init()):
        assert done.returncode == EXIT_OK, done.stderr


@pytest.mark.parametrize("table", ["t" * 70, "ж" * 35], ids=len)
def test_a_second_polled_table_whose_name_the_server_cuts(make, table):
    both = f"{NUMBERED}; {NUMBERED.replace('outbox', table)}"
    assert_both_deliver(make(both, listing("outbox", table)))


@pytest.mark.parametrize("mode", ["wal", "polling"])
def test_a_file_whose_second_pipeline_can_match_nothing(make, mode):
    r = make(NUMBERED, WAL)
    source = {"slot": f"{r.slot}_idle", "publication": "idle", "mode": mode}
    idle = {"name": "idle", "source": source, **listing("/events/")}
    r.relay.config["pipelines"].append(merged(r.pipeline, idle))
    r.relay.write_config()
    assert_both_deliver(r)
    assert r.relay.stop() == EXIT_OK
