"""Doctor finds what would stop a polled table, and each statement that it advises works."""

import pytest

from support.rigs.polled_by_init import BOOKKEEPING, EVENT, NUMBERED, ROLE, UUID_EVENT

STATUS = {"status_column": "status", "waiting_values": ["NEW"], "sent_value": "SENT"}
FLAG = {"sent_column": "published"}
TIED = "published bool NOT NULL DEFAULT false, at timestamptz, CHECK (published = (at IS NOT NULL))"
TYPES = """CREATE DOMAIN stage AS text CHECK (VALUE IN ('NEW', 'DONE'));
  CREATE TABLE stages (name text PRIMARY KEY); INSERT INTO stages VALUES ('NEW'), ('DONE');
  GRANT SELECT ON stages TO PUBLIC"""
#: A sequence is not rolled back, so it shows each trigger that has fired.
WITNESS = """CREATE SEQUENCE fired; GRANT ALL ON fired TO PUBLIC;
  CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS
    $$BEGIN PERFORM nextval('public.fired'); RETURN NEW; END$$;
  CREATE TRIGGER fire BEFORE UPDATE OR DELETE ON outbox EXECUTE FUNCTION fire()"""


def marked_by(by_init, columns, polling):
    ddl = f"{TYPES}; CREATE TABLE outbox ({UUID_EVENT}, number bigserial, {columns}); {WITNESS}"
    return by_init(ddl, over={"source": {"polling": polling}})


@pytest.mark.parametrize(
    ("column", "rule"),
    [
        ("text CHECK (status IN ('NEW', 'DONE'))", "outbox_status_check"),
        ("stage", "domain public.stage"),
        ("text REFERENCES stages", "outbox_status_fkey"),
    ],
)
def test_a_refused_status_is_found_without_touching_a_row(by_init, column, rule):
    r = marked_by(by_init, f"status {column} DEFAULT 'NEW'", STATUS)
    assert r.polling_check()["verdict"] == "fail", "the table is still empty"
    r.insert("secret")
    versions = "SELECT ctid, xmin, xmax, is_called FROM outbox, (SELECT is_called FROM fired) f"
    before = r.sql(versions)
    check = r.polling_check()
    assert check["verdict"] == "fail" and rule in check["found"] and "secret" not in str(check)
    r.pipeline["source"]["polling"]["sent_value"] = "DONE"
    r.relay.write_config()
    assert r.polling_check()["verdict"] == "pass"
    assert r.sql(versions) == before and before[0][3] is False
    r.start().until("SELECT status FROM outbox", [("DONE",)])


def test_a_status_that_row_security_hides_is_not_called_refused(by_init):
    r = marked_by(
        by_init, "status text REFERENCES stages DEFAULT 'NEW'", {**STATUS, "sent_value": "DONE"}
    )
    r.sql("ALTER TABLE stages ENABLE ROW LEVEL SECURITY")
    r.insert("1")
    assert r.polling_check()["verdict"] == "warn"
    r.start().until("SELECT status FROM outbox", [("DONE",)])


def test_a_constraint_that_ties_the_mark_to_another_column(by_init):
    r = marked_by(by_init, TIED, FLAG)
    assert "outbox_check of public.outbox may refuse" in r.polling_check()["found"]
    r.insert("1")
    assert r.polling_check()["verdict"] == "fail"
    r.sql("CREATE TRIGGER helps BEFORE UPDATE ON outbox FOR EACH ROW EXECUTE FUNCTION fire()")
    assert r.polling_check()["verdict"] == "warn"
    r.pipeline["source"]["polling"]["sent_time_column"] = "at"
    r.relay.write_config()
    assert r.polling_check()["verdict"] == "pass"
    r.sql(f"REVOKE UPDATE ON outbox FROM {ROLE}; GRANT UPDATE (published) ON outbox TO {ROLE}")
    assert "permission denied" in r.polling_check()["found"]


def test_a_missing_partition_for_sent_rows(by_init):
    r = by_init(
        f"""CREATE TABLE outbox (id bigserial, {EVENT}, status text DEFAULT 'NEW',
          PRIMARY KEY (id, status)) PARTITION BY LIST (status);
        CREATE TABLE waiting PARTITION OF outbox FOR VALUES IN ('NEW')""",
        over={"source": {"polling": STATUS}},
    )
    assert "the partitioning of public.outbox refuses" in r.polling_check()["found"]
    r.sql("CREATE TABLE sent PARTITION OF outbox DEFAULT")
    assert r.polling_check()["verdict"] == "pass"


def test_constraints_that_depend_on_other_rows_are_warned_of(by_init):
    r = marked_by(by_init, "published bool NOT NULL, UNIQUE (aggregate_id, published)", FLAG)
    assert "unique index" in r.polling_check()["found"]
    r.sql("CREATE TABLE notes (event uuid REFERENCES outbox)")
    r.pipeline["source"]["polling"]["on_success"] = "delete"
    r.relay.write_config()
    assert r.init().returncode == 0
    assert "notes_event_fkey" in r.polling_check()["found"]


@pytest.mark.parametrize(
    ("damage", "findings"),
    [
        (
            "ALTER SEQUENCE outbox_number_seq CACHE 20;"
            ' ALTER SEQUENCE outbox_number_seq RENAME TO "it\'s"',
            ["20 numbers ahead"],
        ),
        (
            "ALTER TABLE outbox DROP number CASCADE, DROP created_at CASCADE;"
            " ALTER TABLE outbox ADD n int GENERATED ALWAYS AS IDENTITY (CACHE 9)",
            ["9 numbers ahead", "no index finds"],
        ),
        (
            "ALTER TABLE outbox DROP number CASCADE, DROP created_at CASCADE",
            ["cannot be polled in order", "no index finds"],
        ),
        (
            "ALTER TABLE outbox DROP processed_at CASCADE, DROP retry_after CASCADE",
            ["no column processed_at", "for refused rows", "not processed", "the refused rows"],
        ),
        (f"REVOKE UPDATE ON outbox FROM {ROLE}", ["may not read and mark"]),
    ],
    ids=["serial-cache", "identity-cache", "order", "marks", "grant"],
)
def test_doctors_statements_mend_the_table(by_init, damage, findings):
    r = by_init(NUMBERED)
    r.sql(damage)
    for finding in findings:
        r.follow_doctor(finding)
    assert r.polling_check()["verdict"] == "pass"
    r.start().insert("1")
    r.expect("1")


def test_doctors_statement_lifts_row_security(by_init):
    r = by_init(f"CREATE TABLE outbox (id bigserial PRIMARY KEY, {EVENT}, {BOOKKEEPING})")
    r.sql("ALTER TABLE outbox ENABLE ROW LEVEL SECURITY")
    try:
        r.follow_doctor("row security")
        assert r.polling_check()["verdict"] == "pass"
    finally:
        r.sql(f"ALTER ROLE {ROLE} NOBYPASSRLS")
