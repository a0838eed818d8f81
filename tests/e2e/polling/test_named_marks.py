"""The clean-up, dead letters, verify and change-over follow the marks that the user has named."""

import pytest

from support.rigs.polled_by_init import TOO_LARGE, UUID_EVENT
from support.rigs.relay import EXIT_CONFIGURATION

SENT = "it's sent"
STATUS = {"status_column": "State", "waiting_values": ["new", "again"], "sent_value": SENT}
TABLE = f"""CREATE TYPE stage AS ENUM ('new', 'again', 'it''s sent', 'held');
CREATE TABLE outbox ({UUID_EVENT}, number bigserial, created_at timestamptz DEFAULT now(),
  "State" {{}} DEFAULT 'new', "isSent" boolean NOT NULL DEFAULT false, "sentAt" timestamp)"""
WAITS = "\"State\" IN ('new', 'again')"


def rig(by_init, marks=STATUS, kind="stage", over=None, **options):
    return by_init(
        TABLE.format(kind), over={"source": {"polling": marks}, **(over or {})}, **options
    )


def write_each_state(r):
    for number, state in enumerate([SENT, "new", "held", "again", None]):
        r.sql(
            'INSERT INTO outbox (payload, created_at, "State", "isSent", "sentAt") VALUES'
            " (%s, '2020-01-01', %s, %s, %s)",
            (number, state, state == SENT, "2020-01-02" if state == SENT else None),
        )


def succeeds(r, *words):
    done = r.outrider(*words)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.parametrize(
    ("marks", "kind", "sent", "left"),
    [
        (STATUS, "stage", "13", "24"),
        (STATUS, "char(12)", "13", "24"),
        ({**STATUS, "sent_column": "sentAt"}, "text", "13", "1234"),
        ({"sent_column": "isSent"}, "text", "1234", None),
        ({"sent_column": "sentAt"}, "text", "1234", "1234"),
    ],
    ids=["enum", "padded", "status-and-time", "flag", "time"],
)
def test_the_clean_up_deletes_only_old_sent_rows(by_init, marks, kind, sent, left):
    r = rig(by_init, marks, kind, {"cleanup": {"retention_ms": 3_600_000}})
    write_each_state(r)
    rows = "SELECT string_agg(payload, '' ORDER BY number) FROM outbox"
    with r.cluster.connect(r.dbname) as other:
        other.cursor().execute("SELECT FROM outbox WHERE payload = '1' FOR UPDATE")
        r.start().until(rows, [("1234",)])
    other.close()
    r.expect(sent)
    assert r.relay.stop() == 0
    r.start().until(rows, [(left,)])


@pytest.mark.parametrize(
    ("column", "kind", "sent", "placeholder"),
    [
        ("processed_at", "timestamptz", "2020-01-02", "1970-01-01"),
        ("published_at", "timestamp", "2020-01-02", "0001-01-01"),
        ("sent_at", "bigint", "1577923200000", "-1"),
    ],
)
def test_a_placeholder_is_named_and_its_row_is_kept(by_init, column, kind, sent, placeholder):
    marks = {} if column == "processed_at" else {"sent_column": column}
    r = by_init(
        f"CREATE TABLE outbox ({UUID_EVENT}, created_at timestamptz DEFAULT '2020-01-01',"
        f" {column} {kind}); INSERT INTO outbox (payload, {column})"
        f" VALUES ('waits', '{placeholder}'), ('sent', '{sent}')",
        over={"source": {"polling": marks}, "cleanup": {"retention_ms": 3_600_000}},
    )
    finding = f"whose {column} is '{placeholder}"
    assert finding in r.init().stderr
    check = r.polling_check()
    assert check["verdict"] == "fail" and finding in check["found"]
    done = r.outrider("run")
    assert done.returncode == EXIT_CONFIGURATION and finding in done.stderr
    r.pipeline["source"]["polling"]["zero_waits"] = False
    r.relay.write_config()
    r.start().until("SELECT payload FROM outbox", [("waits",)])
    assert not r.doctor_failures()


def test_a_status_that_the_column_is_too_short_for_is_refused(by_init):
    done = rig(by_init, kind="varchar(8)", init=None, create_topic=False).init()
    assert done.returncode == EXIT_CONFIGURATION and "holds 8 characters" in done.stderr


def test_a_refused_row_keeps_its_status_until_it_is_discarded(by_init):
    r = rig(by_init)
    r.limit_size()
    r.sql(f"INSERT INTO outbox (payload) VALUES ({TOO_LARGE})")
    r.insert("behind")
    r.start().until("SELECT retry_after = 'infinity' FROM outrider.polling_refusals", [(True,)])
    assert r.sql('SELECT "State" FROM outbox') == [("new",), ("new",)]
    assert r.sql("SELECT id::text FROM outbox WHERE number = 1")[0][0] in succeeds(
        r, "dead-letters", "list", "--json"
    )
    succeeds(r, "dead-letters", "discard", "--all")
    r.expect(["behind"])
    r.until('SELECT "State" FROM outbox', [(SENT,), (SENT,)])


@pytest.mark.parametrize("more", [0, 1_100], ids=["one page", "two pages"])
def test_a_discard_leaves_a_row_that_is_refused_while_it_runs(by_init, more):
    r = by_init(
        f"CREATE TABLE outbox ({UUID_EVENT}, number bigserial, processed_at timestamptz,"
        " attempts int NOT NULL DEFAULT 0, retry_after timestamptz, last_error text)"
    )
    r.limit_size()
    r.sql(f"INSERT INTO outbox (number, payload) VALUES (9999, {TOO_LARGE})")
    r.start().until("SELECT retry_after = 'infinity' FROM outbox", [(True,)])
    r.sql(f"""INSERT INTO outbox (number, payload, attempts, retry_after)
      SELECT 1 + n, '1', 1, 'infinity' FROM generate_series(1, {more}) n""")
    r.sql("""CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
        INSERT INTO outbox (number, payload, attempts, retry_after) VALUES (1, '1', 1, 'infinity');
        RETURN NULL; END $$;
      CREATE TRIGGER refuse AFTER UPDATE OF processed_at ON outbox FOR EACH ROW
        WHEN (NEW.number = 9999) EXECUTE FUNCTION refuse()""")
    succeeds(r, "dead-letters", "discard", "--all")
    assert r.sql("SELECT number FROM outbox WHERE processed_at IS NULL") == [(1,)]


def test_verify_misses_a_sent_row_but_none_in_a_third_state(by_init):
    r = rig(by_init)
    write_each_state(r)
    r.start().drained(waiting=WAITS)
    assert r.doctor_failures() == []
    assert r.outrider("verify").returncode == 1
    r.sql("DELETE FROM outbox WHERE payload = '0'")
    succeeds(r, "verify")


def test_a_change_over_and_back_sends_each_waiting_row_once(by_init):
    r = rig(by_init)
    write_each_state(r)
    wal = ("--set", "pipelines.0.source.mode=wal")
    assert r.init(*wal).returncode == 0
    assert "is NULL or held stay as they are" in succeeds(r, "change-over", "--to", "wal")
    r.expect("13")
    r.insert("5")
    succeeds(r, "change-over", "--to", "polling")
    r.insert("6")
    r.start().drained(waiting=WAITS)
    r.expect("1356")
    states = [state for (state,) in r.sql('SELECT "State" FROM outbox ORDER BY number')]
    assert states == [SENT, SENT, "held", SENT, None, SENT, SENT]


def test_init_names_the_values_that_are_left_alone(by_init):
    r = rig(by_init, {**STATUS, "waiting_values": ["NEW"]}, "text", init=None)
    write_each_state(r)
    assert "is NULL or again or held or new are neither sent" in r.init().stderr
    assert "are not sent while they have it" in r.start().relay.log_text()


def test_a_table_that_init_creates_has_the_named_columns(by_init):
    r = by_init(over={"source": {"polling": {**STATUS, "sent_column": "sent_at"}}}).start()
    r.sql(
        "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
        " VALUES ('order', 'k', 'made', '1')"
    )
    r.until('SELECT "State", sent_at IS NOT NULL FROM outbox', [(SENT, True)])
    r.expect("1")
    assert "no index finds" not in r.relay.log_text()


@pytest.mark.parametrize(
    ("marks", "said"),
    [
        ({"sent_column": "sent_at"}, 'no column "sent_at"'),
        ({"sent_column": "created_at"}, "new rows look published"),
        ({**STATUS, "status_column": "state"}, 'no column "state"'),
        ({**STATUS, "status_column": "isSent"}, "is not text"),
        ({**STATUS, "status_column": "number"}, "whole numbers"),
        ({**STATUS, "sent_value": "SENT"}, "its values are new, again"),
        ({**STATUS, "waiting_values": ["held"], "sent_value": "new"}, "as its default"),
        ({**STATUS, "sent_value": "again"}, "without end"),
        ({**STATUS, "sent_column": "State"}, "is the status_column too"),
        ({"status_column": "State"}, "needs waiting_values"),
        ({"sent_column": "payload"}, "any value would count as sent"),
        ({"sent_value": SENT}, "needs status_column"),
    ],
)
def test_marks_that_cannot_work_are_refused(by_init, marks, said):
    done = rig(by_init, marks, init=None, create_topic=False).init()
    assert done.returncode == EXIT_CONFIGURATION and said in done.stderr, done.stderr
