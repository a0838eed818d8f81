"""A repair by hand gets a safe time, keeps a key's order, and is not advised for delivered rows."""

import contextlib
import re

import pytest

from support.cleanup import wait_until
from support.rigs.control import command, obeyed
from support.rigs.failovers import refused_start
from support.rigs.neighbours import outrider
from support.rigs.pair import PARKING
from support.rigs.receipts import ACCEPTING, PARTITIONED, PLAIN, payloads, rows_sql
from support.rigs.recovering import Bank, EveryRequest, advance_sql, drop_sql
from support.rigs.sending import REPORTING
from support.servers import successors
from support.servers.webhook_receiver import WebhookReceiver

pytestmark = pytest.mark.usefixtures("reporting")

BACKWARDS = "now() - n * interval '1 ms'"
WITHOUT_NUMBER = f"{PLAIN}; ALTER TABLE outbox DROP number"


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_the_time_in_the_error_covers_the_gap(init_rig, end):
    r = init_rig(PLAIN, receipts=False).init().start()
    r.write("old", created_at="now() - interval '1 hour'")
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as slow:
        slow.cursor().execute("INSERT INTO outbox (payload) VALUES ('slow')")
        for _ in range(5):
            r.wait_confirmed()
            r.sql("SELECT pg_sleep(0.2)")
        getattr(r.relay, end)()
        r.drop_slot()
        slow.commit()
    r.write("missed")
    since = re.search(r"the gap begins at (\d[\w:.-]+)", refused_start(r.relay))
    assert since, r.relay.log_text()
    r.configure(ACCEPTING).start()
    (gap,) = obeyed(r.relay, "status")["pipelines"][0]["gaps"]
    assert gap["from"] == since[1]
    obeyed(r.relay, "republish", "--since", gap["republish_since"])
    assert r.arrived() == ["old", "slow", "missed"]


@pytest.mark.parametrize("lose_sql", [drop_sql, advance_sql])
def test_the_time_is_named_from_the_checkpoint_table_too(victim_postgres, lose_sql):
    server = f"host=127.0.0.1 port={victim_postgres.port}"
    with WebhookReceiver() as receiver, Bank(server, EveryRequest(receiver), REPORTING) as bank:
        relay = bank.relays[0].start()

        def has_a_time():
            # On an idle server, a new time alone writes no checkpoint.
            bank.sql("SELECT pg_switch_wal(), txid_current()")
            return "all rows before" in bank.run("adopt").stdout

        wait_until(has_a_time, 60, "a time in the checkpoint", 0.5)
        assert relay.stop() == 0
        bank.sql(bank.burst(10))
        bank.sql(lose_sql(bank.name))
        since = re.search(r"the gap begins at (\d[\w:.-]+)", refused_start(relay))
        assert since, relay.log_text()
        assert bank.sql(f"SELECT count(*) FROM outbox WHERE created_at >= '{since[1]}'") == [(10,)]


@pytest.mark.parametrize(
    ("sql", "time"),
    [
        (PLAIN, BACKWARDS),
        (PARTITIONED, BACKWARDS),
        (WITHOUT_NUMBER, "CASE WHEN n > 1 THEN now() + n * interval '1 us' END"),
    ],
    ids=["number", "partitioned", "time"],
)
def test_republish_sends_in_the_order_of_insertion(init_rig, sql, time):
    r = init_rig(f"{sql}; {rows_sql(2_500, created_at=time)}").init().start()
    obeyed(r.relay, "republish", "--where", "true")
    assert r.arrived() == payloads(2_500)


def test_verify_repairs_in_that_order_across_its_batches(init_rig):
    r = init_rig(PLAIN, receipts=False).init().start()
    r.stop()
    r.sql(rows_sql(4_500))
    r.drop_slot()
    r.configure(ACCEPTING).start()
    command(r.relay, "verify", "--republish-missing", "--include-undecidable")
    assert r.arrived() == payloads(4_500)


def check_of(r, number):
    (report,) = command(r.relay, "doctor")[1]
    return next((each for each in report["checks"] if each["number"] == number), {})


def test_the_order_column_can_be_named_and_doctor_tells_the_order(init_rig):
    r = init_rig(f"{PLAIN}; {rows_sql(20, created_at=BACKWARDS)}").init()
    assert "go by number" in check_of(r, 123)["found"]
    r.configure({"delivery": {"order_by": "sequence"}})
    assert check_of(r, 123)["verdict"] == "fail"
    r.configure({"delivery": {"order_by": "created_at"}}).start()
    obeyed(r.relay, "republish", "--where", "true")
    assert r.arrived() == payloads(20)[::-1]
    r.sql("ALTER TABLE outbox ALTER number SET CACHE 20")
    r.configure({"delivery": {"order_by": "", "on_missed_rows": "send"}})
    assert check_of(r, 123)["verdict"] == "warn"


@contextlib.contextmanager
def moved_by_hand(r, has_letters=False, has_receipts=True):
    """A drained move by `forget-position` and `init`. Yields the server and init's warnings."""
    r.stop()
    with successors.restored_dump(r.cluster, r.dbname, r.slot) as new:
        r.configure({"source": {"dsn": new.dsn(r.dbname, r.slot)}})
        file = ["-c", r.relay.config_path]
        flags = ["--accept-loss"] if has_letters or not has_receipts else []
        warning = outrider("forget-position", *file, *flags).stderr
        assert ("1 dead letter(s)" in warning) == has_letters
        done = outrider("init", *file, "--apply", "--role", r.slot, "--dsn", new.dsn(r.dbname))
        yield new, done.stderr


def test_dead_letters_and_parked_keys_follow_to_a_new_server(init_rig):
    r = init_rig(PLAIN, over=PARKING)
    r.pipeline["route"] = {"replacement": "${routedByValue}"}
    r.configure({"dead_letters": {"automatic_retry": "off"}}).init().start()
    r.write("x" * 1_100_000, event_type=f"'{r.topic}'")
    with moved_by_hand(r, has_letters=True) as (new, _warnings):
        assert check_of(r, 124).get("verdict") == "fail", "doctor passes over the dead letters"
        outrider("adopt", "--apply", "-c", r.relay.config_path)
        assert check_of(r, 124)["verdict"] == "pass"
        r.start()
        rows = f"('follower', 'k', '{r.topic}'), ('other', 'o', '{r.topic}')"
        new.psql(f"INSERT INTO outbox (payload, aggregate_id, event_type) VALUES {rows}", r.dbname)
        r.expect(["other"])
        assert r.relay.stop() == 0
        letters = command(r.start().relay, "dead-letters", "list")[1]
        assert [each["reason"] for each in letters if "reason" in each] == [
            "too_large",
            "key_parked",
        ]


def test_a_move_gives_up_rows_that_are_deleted_at_once_only_when_told_to(init_rig):
    r = init_rig(PLAIN).init().start()
    r.write("kept")
    r.expect(["kept"])
    r.sql(f"{rows_sql(1)}; DELETE FROM outbox")
    r.expect(["kept", *payloads(1)])
    r.stop()
    with successors.restored_dump(r.cluster, r.dbname, r.slot) as new:
        r.configure({"source": {"dsn": new.dsn(r.dbname, r.slot)}})
        forget = ("forget-position", "-c", r.relay.config_path)
        assert "somebody deletes rows" in outrider(*forget, code=78).stderr
        assert "given up" in outrider(*forget, "--accept-loss").stderr


def test_adopt_can_go_by_time_if_the_receipts_are_far_behind_the_checkpoint(sending):
    r = sending()
    r.stop()
    delivered = rows_sql(500, created_at="now() - interval '5 minutes'")
    with successors.restored_dump(r.cluster, r.dbname, r.slot) as new:
        r.start().sql(delivered)
        r.stop()
        new.psql(delivered, r.dbname)
        r.configure({"source": {"dsn": new.dsn(r.dbname, r.slot)}})
        adopt = ("adopt", "--apply", "-c", r.relay.config_path)
        new.psql(rows_sql(1, "missed"), r.dbname)
        outrider(*adopt, "--since", "4m")
        r.start()
        wait_until(lambda: "missed1" in r.read(), 60, "the unsent row", 0.2)
        assert [each for each in r.read() if each != "before"] == [*payloads(500), "missed1"]


@pytest.mark.parametrize("receipts", [True, False])
def test_no_advice_sends_a_delivered_table_again(init_rig, receipts):
    r = init_rig("SELECT", receipts=receipts).init().start()
    r.write("1", "2", aggregate_type="'order'", aggregate_id="'k'", event_type="'made'")
    with moved_by_hand(r, has_receipts=receipts) as (_new, warnings):
        advice = warnings + outrider("doctor", "-c", r.relay.config_path, code=None).stdout
        assert "processed_at IS NULL" not in advice and "--where true" not in advice
