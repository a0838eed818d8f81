"""Sweeps give way to a backlog, and a relay that never catches up still does all their work."""

import threading
import time

import pytest

from support.cleanup import wait_until
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.receipts import ACCEPTING, rows_sql
from support.rigs.recovering import PATIENCE_S
from support.rigs.rig import first_appearances
from support.rigs.sending import COMPLETE, REPORTING

pytestmark = pytest.mark.usefixtures("reporting")

CENSUS_SQL = "AS has_survivors"
DEFAULT_WATCH_MS = 1_000
#: Well below the minute for which sweeps wait with the default timers.
PROMPT_S = 40


class Lag:
    """Keeps a stopped rig's next relay three seconds behind, by a slow broker and a writer.

    The rows have ballast that is streamed and not published. Without it the whole backlog would fit
    into the socket's buffers, and the server would send each transaction while it is fresh.
    """

    ROWS = 60
    SECONDS_PER_ROW = 0.05

    def __init__(self, r, watch_ms):
        self._rig = r
        self._sent = 0
        self.written = []
        self._ending = threading.Event()
        self._writer = threading.Thread(target=self._keep_writing)
        self._connection = r.cluster.connect(r.dbname)
        self._proxy = KafkaProxy(r.kafka.bootstrap_servers, self._delay)
        r.sql(f"ALTER ROLE {r.slot} SET log_statement = 'all'")
        self._earlier_log = len(r.cluster.log_text())
        r.configure(
            {
                "source": {"watch_interval_ms": watch_ms},
                "kafka": {"bootstrap_servers": self._proxy.bootstrap_servers},
                "limits": {"in_flight_records_max": 2},
            }
        )

    def __enter__(self):
        self._fill()
        time.sleep(1.1)  # Only transactions that are over a second old are a backlog.
        self._writer.start()
        return self

    def __exit__(self, *_unused):
        self.end()
        self._rig.relay.stop()
        self._proxy.close()
        self._connection.close()

    def end(self):
        """Lets the relay catch up."""
        self._ending.set()
        self._writer.join()

    def censuses(self):
        return self._rig.cluster.log_text()[self._earlier_log :].count(CENSUS_SQL)

    def wait_sent(self, more):
        goal = self._sent + more
        wait_until(lambda: self._sent >= goal, PATIENCE_S, f"{more} more rows", 0.1)

    def _delay(self, request):
        if request.topic != self._rig.topic or self._ending.is_set():
            return None
        self._sent += request.record_count
        return Action(delay=self.SECONDS_PER_ROW * request.record_count)

    def _fill(self):
        while len(self.written) < self._sent + self.ROWS:
            self.written.append(f"row{len(self.written)}")
            self._connection.cursor().execute(
                "INSERT INTO outbox (payload, last_error) VALUES (%s, repeat('x', 200000))",
                (self.written[-1],),
            )

    def _keep_writing(self):
        while not self._ending.wait(self.SECONDS_PER_ROW):
            self._fill()


def verified_point(r):
    query = "SELECT definition FROM outrider.receipt_tables WHERE slot = %s"
    return r.sql(query, (f"{r.slot}/verified",))


def old_receipts(r):
    hour_ago = "date_part('epoch', now()) - 3600"
    return r.sql(f"SELECT count(*) FROM outrider.receipts WHERE second < {hour_ago}")[0][0]


@pytest.mark.parametrize("watch_ms", [50, pytest.param(DEFAULT_WATCH_MS, marks=pytest.mark.full)])
def test_a_relay_that_stays_behind_sweeps_after_each_deferral(sending, watch_ms):
    deferral_s = 60 * watch_ms / DEFAULT_WATCH_MS
    r = sending(REPORTING)
    r.sql(rows_sql(3, "old", "now() - interval '2 hours'"))
    r.wait_verified().stop()
    r.sql("DELETE FROM outbox WHERE payload LIKE 'old%'")
    r.sql("UPDATE outrider.receipts SET written_at = written_at - interval '2 minutes'")
    point = verified_point(r)
    assert point and old_receipts(r) > 0

    with Lag(r, watch_ms) as lag:
        started = time.monotonic()
        r.start(timeout_s=PATIENCE_S)
        wait_until(lag.censuses, deferral_s + 20, "the first sweep", 0.2)
        assert time.monotonic() - started >= deferral_s
        wait_until(lambda: old_receipts(r) == 0, PROMPT_S, "pruned receipts", 0.2)
        wait_until(lambda: verified_point(r) != point, PROMPT_S, "a new verified point", 0.2)
        assert r.gaps() == []

        # The stream has the row under its first key, and the catalog shows nothing.
        r.sql(f"{rows_sql(1)}; UPDATE outbox SET id = gen_random_uuid() WHERE payload = 'hidden1'")
        r.wait_missing(1, timeout_s=deferral_s + 60)
        assert lag.written[-1] not in r.read()


def test_a_command_is_answered_at_once_in_a_backlog(sending):
    r = sending()
    r.stop()
    with Lag(r, DEFAULT_WATCH_MS) as lag:
        r.start(timeout_s=PATIENCE_S)
        lag.wait_sent(30)
        assert lag.censuses() == 0
        asked = time.monotonic()
        assert r.count_missing() == 0
        assert lag.censuses() > 0 and time.monotonic() - asked < PROMPT_S


def test_an_open_gap_is_judged_at_once_in_a_backlog(sending):
    r = sending(REPORTING)
    r.stop()
    r.sql(rows_sql(1))
    r.advance_slot()
    with Lag(r.configure(ACCEPTING), DEFAULT_WATCH_MS):
        r.start(timeout_s=PATIENCE_S).wait_missing(1, timeout_s=PROMPT_S)


def test_a_slot_that_is_lost_while_sweeps_wait_is_recovered(sending):
    r = sending().wait_verified()
    r.stop()
    with Lag(r, DEFAULT_WATCH_MS) as lag:
        r.start(timeout_s=PATIENCE_S)
        lag.wait_sent(30)
        assert lag.censuses() == 0
        r.lose_under_relay(rows_sql(1))
        r.relay.wait_for_log(COMPLETE, PROMPT_S)
        lag.end()
        arrived = first_appearances(r.read_all())
        arrived.remove("hidden1")
        assert arrived == ["before", *lag.written]
        r.wait_no_gap()
