"""A column with a usual name is proposed only if its default and its rows bear the name out."""

import json
import re

import pytest

from support.rigs.installation import leaving_older_rows
from support.rigs.polled_by_init import UUID_EVENT

EXIT_DECISION = 3
WAL = {"source": {"mode": "wal"}}
NEVER_ENQUEUED = '"EnqueueTime" timestamptz, "SentTime" timestamptz NOT NULL'
MARKED = "created_at timestamptz NOT NULL DEFAULT now(), number bigserial, processed_at timestamptz"

#: {case: (columns, those that one row sets, their values, the proposed value)}
INSERTION_TIMES = {
    "null-in-every-row": (NEVER_ENQUEUED, '"SentTime"', "now()", "SentTime"),
    "no-rows-yet": (NEVER_ENQUEUED, None, None, "SentTime"),
    "set-in-every-row": (
        NEVER_ENQUEUED,
        '"EnqueueTime", "SentTime"',
        "now(), now()",
        "EnqueueTime",
    ),
    "nothing-else": ("created timestamptz", "created", "NULL", None),
    "a-placeholder": ("created timestamp NOT NULL", "created", "'0001-01-01'", None),
    "a-constant": ("created timestamptz NOT NULL DEFAULT '2020-01-01'", None, None, None),
    "a-day-to-come": ("event_date timestamptz NOT NULL", "event_date", "'2999-01-01'", None),
    "east-of-utc": ("added timestamp", "added", "now() AT TIME ZONE 'Pacific/Auckland'", "added"),
}
DUE_TIMES = {
    "a-schedule": ("due_at timestamptz", "due_at", "now() + interval '9 days'", "due_at"),
    "an-invoice": ("due_at timestamptz", "due_at, processed_at", "'2999-01-01', now()", None),
    "a-placeholder": ("due_at timestamptz", "due_at", "'9999-12-31'", None),
    "never-by-default": ("due_at timestamptz DEFAULT 'infinity'", None, None, None),
}
MARKS = {
    "set-later": ("sent_at timestamptz", "sent_at", "now() + interval '1 s'", "sent_at"),
    "set-by-the-writer": ("published_at timestamptz", "published_at", "now()", None),
    "set-by-default": ("published boolean NOT NULL DEFAULT true", None, None, None),
}


def make_table(r, columns, filled=None, values=None):
    r.sql(f"DROP TABLE IF EXISTS outbox CASCADE; CREATE TABLE outbox ({UUID_EVENT}, {columns})")
    if filled:
        r.sql(f"INSERT INTO outbox ({filled}) VALUES ({values})")


def proposal(r, option):
    admin = ("--dsn", r.cluster.dsn(r.dbname))
    said = r.outrider("init", *admin, *leaving_older_rows(r.pipeline)).stderr
    found = re.search(rf"--set '?pipelines\.test\.[\w.]+\.{option}=(\w+)", said)
    return found[1] if found else None


@pytest.mark.parametrize(
    ("option", "cases", "others", "over"),
    [
        ("time_column", INSERTION_TIMES, "number bigserial", WAL),
        ("time_column", INSERTION_TIMES, "number bigserial, processed_at timestamptz", {}),
        ("due_column", DUE_TIMES, MARKED, {}),
        ("sent_column", MARKS, "created_at timestamptz NOT NULL DEFAULT now()", {}),
    ],
    ids=["streamed-time", "polled-time", "due-time", "mark"],
)
def test_what_init_proposes(by_init, option, cases, others, over):
    r = by_init(init=None, over=over, create_topic=False)
    found = {}
    for case, (columns, filled, values, _) in cases.items():
        make_table(r, f"{others}, {columns}", filled, values)
        found[case] = proposal(r, option)
    assert found == {case: facts[-1] for case, facts in cases.items()}


def test_the_newest_rows_of_a_large_table_are_in_the_sample(by_init):
    r = by_init(init=None, over=WAL, create_topic=False)
    make_table(r, "created timestamptz")
    r.sql("INSERT INTO outbox (created) SELECT now() FROM generate_series(1, 20000)")
    assert proposal(r, "time_column") == "created"
    r.sql("INSERT INTO outbox (created) VALUES (NULL)")
    assert proposal(r, "time_column") is None


def missed_rows(by_init, time_column, earlier_rows):
    """A relay that starts after its slot was lost, together with 50 rows."""
    over = {
        "source": {"mode": "wal", "watch_interval_ms": 100},
        "delivery": {"on_missed_rows": "send"},
    }
    r = by_init(init=None, over=over)
    make_table(r, f"number bigserial, {NEVER_ENQUEUED}")
    rows = """INSERT INTO outbox (payload, "SentTime", "EnqueueTime")
        SELECT n, now(), {} FROM generate_series({}, {}) n"""
    r.sql(rows.format("now() - n * interval '1 s'", 1, earlier_rows))
    r.pipeline["cleanup"] = {"time_column": time_column or proposal(r, "time_column")}
    r.relay.write_config()
    assert r.init().returncode == 0
    r.start().sql(rows.format("NULL", 0, 0))
    r.expect([0])
    r.wait_confirmed(60)
    assert r.relay.stop() == 0
    r.drop_slot()
    r.sql(rows.format("NULL", 1, 50))
    return r.start()


def test_a_lost_slot_is_recovered_by_the_proposed_time(by_init):
    missed_rows(by_init, None, 0).expect(range(51))


@pytest.mark.parametrize("earlier_rows", [0, pytest.param(120_000, marks=pytest.mark.full)])
def test_rows_without_their_named_time_are_warned_of_and_leave_a_gap(by_init, earlier_rows):
    r = missed_rows(by_init, "EnqueueTime", earlier_rows)
    assert "(cleanup.time_column) is NULL in" in r.outrider("doctor", "--json").stdout
    assert proposal(r, "time_column") == "SentTime"
    r.logs("outrider repair" if earlier_rows == 0 else "events may be missing")
    (pipeline,) = json.loads(r.outrider("status", "--json").stdout)["pipelines"]
    assert pipeline["gaps"]
    done = r.outrider("repair", "--apply")
    # Receipts do not cover the whole of a large table, so there the gap still needs a decision.
    assert done.returncode == (EXIT_DECISION if earlier_rows else 0), done.stdout + done.stderr
    assert {int(value) for value in r.values()} >= set(range(51))


@pytest.mark.parametrize("over", [{}, WAL], ids=["polling", "wal"])
def test_a_headers_column_that_the_file_does_not_send_is_named_until_it_does(by_init, over):
    r = by_init(init=None, over=over)
    assert "outbox.columns.headers" not in r.init().stdout
    r.sql("ALTER TABLE outbox RENAME created_at TO made_at")  # It is now a table of the user's own.
    assert "outbox.columns.headers: headers" in r.init().stdout
    # An application that was written for an earlier release fills the column in either case.
    r.sql(
        "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, headers)"
        """ VALUES ('order', '1', 'made', '{"tenant": "a"}')"""
    )
    assert "outbox.columns.headers" in r.outrider("doctor", "--json").stdout

    r.pipeline.setdefault("outbox", {})["columns"] = {"headers": "headers"}
    r.relay.write_config()
    assert "outbox.columns.headers" not in r.init().stdout
    r.relay.start()
    assert dict(r.records(1)[0].headers)["tenant"] == b"a"
