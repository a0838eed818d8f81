"""With `on_missed_rows: send`, the rows of a lost slot are sent from the table."""

import contextlib
import re

import pytest

from support.cleanup import wait_until
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.control import obeyed
from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.neighbours import outrider
from support.rigs.pair import PARKING, TOO_LARGE
from support.rigs.receipts import PARTITIONED, PLAIN, payloads, rows_sql, status_of
from support.rigs.recovering import PATIENCE_S, Bank, EveryRequest, advance_sql, drop_sql
from support.rigs.sending import COMPLETE, REPORTING, receipts_held
from support.servers.postgres_majors import MajorCluster
from support.servers.webhook_receiver import WebhookReceiver

GUARANTEES = pytest.mark.parametrize("guarantee", [{}, EXACTLY_ONCE], ids=["at_least", "exactly"])
UNCOMPRESSED = {"kafka": {"properties": {"compression.codec": "none"}}}


@GUARANTEES
def test_a_slot_that_is_dropped_under_the_relay_is_replaced(sending, guarantee):
    r = sending(guarantee)
    r.lose_under_relay(rows_sql(2_500))
    assert r.read_all() == ["before", *payloads(2_500)]
    r.relay.wait_for_log(COMPLETE)
    assert re.search(rf"{COMPLETE}.* rows=250[01] until=\S+ from=", r.relay.log_text())
    assert r.relay.metric("outbox_recoveries_total") == 1
    assert r.relay.metric("outbox_recovered_rows_total") in (2_500, 2_501)
    r.wait_confirmed(PATIENCE_S)
    assert (r.count_missing(), r.gaps()) == (0, [])


@pytest.mark.parametrize(("plugin", "sql"), [("pgoutput", PLAIN), ("wal2json", PARTITIONED)])
def test_rows_that_an_advanced_slot_still_has_come_once_and_last(sending, plugin, sql):
    r = sending(plugin=plugin, sql=sql)
    r.stop()
    r.sql(rows_sql(1_500))
    r.advance_slot()
    r.sql(rows_sql(1_500, "streamed"))
    assert r.start().read_all() == ["before", *payloads(1_500), *payloads(1_500, "streamed")]
    assert status_of(r.relay)["recovery"]["all_rows"] == 1_500


def test_the_new_slot_is_of_the_same_kind_and_gets_no_snapshot(sending):
    r = sending({"source": {"snapshot": "initial"}}, sql=f"{PLAIN}; {rows_sql(1, 'older')}")
    r.count_missing()
    r.wait_confirmed(PATIENCE_S)
    r.lose().configure({"source": {"plugin": "auto"}})
    assert r.start().read_all() == ["older1", "before", "missed"]
    assert r.slot_state()["plugin"] == "pgoutput"


def test_a_failover_slot_is_replaced_by_one():
    with (
        MajorCluster(17, dead_letters=False) as cluster,
        WebhookReceiver() as receiver,
        Bank(f"host=127.0.0.1 port={cluster.port}", EveryRequest(receiver)) as bank,
    ):
        bank.sql(drop_sql(bank.name))
        make = f"pg_create_logical_replication_slot('{bank.name}', 'pgoutput', failover => true)"
        bank.sql(f"SELECT {make}")
        bank.start().sql(bank.burst(10))
        bank.catch_up().sql(f"{bank.burst(10)}; {drop_sql(bank.name)}")
        assert bank.catch_up().sql("SELECT failover FROM pg_replication_slots") == [(True,)]


def test_the_status_names_the_transaction_that_holds_up_the_new_slot(sending):
    r = sending({"source": {"lock_timeout_ms": 600_000}})
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as writer:
        writer.cursor().execute("INSERT INTO outbox (payload) VALUES ('open')")
        r.lose_under_relay("SELECT 1")
        named = f"waits for the open transaction of process {writer.get_backend_pid()}"
        wait_until(lambda: named in status_of(r.relay)["message"], PATIENCE_S, "the status")
        assert named in status_of(r.relay)["database_trouble"]
        writer.commit()
    assert r.read_all() == ["before", "open"]


def test_an_open_writer_is_named_and_awaited(sending):
    r = sending()
    r.stop()
    r.write("missed")
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as writer:
        writer.cursor().execute("INSERT INTO outbox (payload) VALUES ('open')")
        r.advance_slot()
        r.start(wait_ready=False)
        named = f"waits for the open transaction of process {writer.get_backend_pid()}"
        r.relay.wait_for_log(named)
        assert named in r.relay.get("/readyz")[1]
        assert not r.relay.ready() and r.read() == ["before"]
        writer.commit()
    assert r.read_all() == ["before", "missed", "open"]


@GUARANTEES
def test_rows_that_the_reconciliation_finds_are_sent(sending, guarantee):
    r = sending(guarantee)
    leave, join = (f"ALTER PUBLICATION {r.slot} {verb} TABLE outbox" for verb in ("DROP", "ADD"))
    r.sql(f"{leave}; {rows_sql(20)}; {join}")
    r.relay.wait_for_log(COMPLETE, PATIENCE_S)
    assert r.read_all() == ["before", *payloads(20)]
    r.wait_no_gap()


@GUARANTEES
def test_recovered_rows_pass_the_filter_and_follow_a_parked_key(sending, guarantee):
    manual = {"dead_letters": {"automatic_retry": "off"}, "filter": {"exclude": ["secret"]}}
    r = sending(guarantee, PARKING, UNCOMPRESSED, manual)
    r.kafka.admin.alter_topic(r.topic, {"max.message.bytes": 5_000})
    r.insert("a1" + TOO_LARGE, key="a")
    r.lose()
    r.write("withheld", event_type="'secret'")
    for payload in ("a2", "b1", "b2" + TOO_LARGE, "b3", "c1"):
        r.insert(payload, key=payload[0])
    assert r.start().read_all() == ["before", "missed", "b1", "c1"]
    assert "one that is polled" not in r.relay.log_text()
    r.kafka.admin.alter_topic(r.topic, {"max.message.bytes": 1_000_000})
    r.wait_confirmed(PATIENCE_S)
    r.stop()
    r.start()
    for key in "ab":
        obeyed(r.relay, "dead-letters", "release", "--key", key)
    assert r.read()[5:] == ["a1", "a2", "b2", "b3"]


@pytest.mark.parametrize("loses_again", [False, True])
def test_exactly_once_resumes_after_a_kill_between_commit_and_receipt(sending, loses_again):
    r = sending(EXACTLY_ONCE).lose(rows_sql(2_500))
    with receipts_held(r):
        r.start(wait_ready=False)
        wait_until(lambda: len(r.read()) > 1, PATIENCE_S, "recovered rows", 0.2)
        assert status_of(r.relay)["recovery"]["total"] == 2_500
        r.kill()
    if loses_again:
        r.drop_slot()
    assert r.start(timeout_s=PATIENCE_S).read_all() == ["before", *payloads(2_500)]


def test_an_unfinished_recovery_stays_a_gap_for_a_relay_that_reports(sending):
    r = sending(EXACTLY_ONCE).lose(rows_sql(2_500))
    with receipts_held(r):
        r.start(wait_ready=False)
        wait_until(lambda: len(r.read()) == 1_001, PATIENCE_S, "the first page", 0.2)
        r.kill()
    r.configure(REPORTING).assert_stops("not all recovered")


def test_exactly_once_stops_if_streamed_events_lack_their_receipts(sending):
    r = sending(EXACTLY_ONCE)
    with receipts_held(r):
        r.write("unreceipted")
        wait_until(lambda: "unreceipted" in r.read(), PATIENCE_S, "the event", 0.2)
        r.kill()
    r.drop_slot()
    r.write("missed")
    r.assert_stops("would be sent twice", "outrider repair --apply")
    r.configure({"delivery": {"on_slot_lost": "recreate"}}).start(timeout_s=PATIENCE_S)
    r.wait_missing(2)
    assert r.count_missing() == 2
    assert r.read_all() == ["before", "unreceipted"]


def test_a_commit_whose_answer_was_lost_in_an_outage_stops_nothing(sending, victim_kafka):
    def lose_the_answer(request):
        if request.api != "EndTxn" or not produced:
            produced.extend([True] * (request.api == "Produce" and request.topic == r.topic))
            return None
        proxy.script = lambda _request: Action(drop_request=True)
        return Action(drop_response=True)

    produced = []
    with KafkaProxy(victim_kafka.bootstrap_servers) as proxy:
        r = sending(EXACTLY_ONCE, {"kafka": {"bootstrap_servers": proxy.bootstrap_servers}})
        proxy.script = lose_the_answer
        r.write("unanswered")
        wait_until(lambda: "unanswered" in r.read(), PATIENCE_S, "the commit", 0.2)
        proxy.cut()
        r.lose_under_relay(rows_sql(3))
        proxy.script = None
        assert r.read_all() == ["before", "unanswered", *payloads(3)]
        r.stop()


@GUARANTEES
def test_no_slot_is_made_while_kafka_is_down_or_after_teardown(sending, victim_kafka, guarantee):
    with KafkaProxy(victim_kafka.bootstrap_servers) as proxy:
        own_way = {"kafka": {"bootstrap_servers": proxy.bootstrap_servers}}
        r = sending(guarantee, own_way, {"source": {"reconnect_max_ms": 3_000}}).lose()
        proxy.script = lambda _request: Action(drop_request=True)
        r.start(wait_ready=False)
        with pytest.raises(TimeoutError):
            wait_until(lambda: r.slot_state() or not r.relay.running(), 8, "a slot", 0.2)
        admin = ["--dsn", r.cluster.dsn(r.dbname)]
        outrider("teardown", "--yes", "--accept-loss", *admin, "-c", r.relay.config_path)
        proxy.script = None
        assert r.relay.wait(PATIENCE_S) != 0
        assert r.slot_state() is None


@contextlib.contextmanager
def failing_recovery(cluster, failing):
    """Thirty rows are recovered, one for each key in turn. Those in `failing` get a 500."""
    with WebhookReceiver() as receiver:
        destination = EveryRequest(receiver, patience_ms=100)
        receiver.script = lambda request: 500 if int(request.body) in failing else 200
        with Bank(f"host=127.0.0.1 port={cluster.port}", destination, PARKING) as bank:
            bank.sql(bank.burst(30))
            bank.sql(advance_sql(bank.name))
            yield bank.start()


def test_a_failing_row_at_the_end_of_a_recovery_holds_up_only_its_key(victim_postgres):
    with failing_recovery(victim_postgres, {29}) as bank:
        bank.sql(bank.burst(10))
        others = set(range(40)) - {29, 39}
        wait_until(lambda: bank.arrived().keys() == others, PATIENCE_S, "the other keys")
        bank.assert_in_order()


def test_an_outage_during_a_recovery_makes_no_dead_letter(victim_postgres):
    failing = set(range(30))
    with failing_recovery(victim_postgres, failing) as bank:
        requests = bank.destination.receiver.requests
        wait_until(
            lambda: requests and requests[-1].arrived > requests[0].arrived + 1, PATIENCE_S, "tries"
        )
        assert not bank.sql("SELECT 1 FROM outrider.dead_letters")
        failing.clear()
        bank.catch_up().assert_in_order()


def test_a_row_has_the_same_id_in_every_recovery(victim_postgres):
    with (
        WebhookReceiver() as receiver,
        Bank(f"host=127.0.0.1 port={victim_postgres.port}", EveryRequest(receiver)) as bank,
        receipts_held(bank),
    ):
        bank.sql(bank.burst(1))
        for recoveries in (1, 2):
            bank.sql(advance_sql(bank.name))
            bank.relays[0].start(wait_ready=False)
            wait_until(lambda n=recoveries: len(receiver.accepted()) == n, PATIENCE_S, "the row")
            bank.relays[0].kill()
        first, second = receiver.accepted()
        assert first.webhook_id == second.webhook_id


def test_adopt_since_finds_rows_with_a_local_time_and_is_never_ignored(sending):
    local = "ALTER TABLE outbox ALTER created_at TYPE timestamp, ALTER created_at SET DEFAULT"
    r = sending(sql=f"{PLAIN}; {local} now() AT TIME ZONE 'America/New_York'").lose()
    adopt = ("adopt", "-c", r.relay.config_path, "--since", "1h", "--apply")
    assert "republish --since" in outrider(*adopt, code=78).stderr
    r.sql("DELETE FROM outrider.receipts")
    assert re.search(r"rows to send +2\n", outrider(*adopt).stdout)
    assert r.start().read_all() == ["before", "before", "missed"]
