"""Polling: rows that Kafka never accepts hold up nobody but their own key, and stay in their table.

One row in a hundred is larger than its topic takes. The others are published as fast as without it.
Each bad row is tried max_attempts times with growing pauses, then it is dead: the view shows it, the
metric counts it, and after its topic takes it `dead-letters retry` brings it back. With per_key the
later rows of its key wait for it, with none they pass. An outage uses up no attempt.
"""

import time

from support.cleanup import TIME_SCALE, wait_until
from support.rigs.control import command, socket_in
from support.servers.kafka_broker import shared_broker
from support.rigs.polled import PolledRig
from support.servers.postgres_cluster import PostgresCluster
from support.proofs import say, sleep_with_progress, stop_cleanly

LIMIT = 10_000
ATTEMPTS = 4
FIRST_MS, MAX_MS = 200, 600


def prove(short):
    with PostgresCluster() as cluster, shared_broker() as kafka:
        for ordering in ("per_key",) if short else ("per_key", "none"):
            case = _Case(cluster, kafka, ordering, 1_000 if short else 50_000)
            try:
                case.run(0 if short or ordering == "none" else 600)
            finally:
                case.r.close()


class _Case:
    def __init__(self, cluster, kafka, ordering, rows):
        self.ordering, self.rows, self.bad = ordering, rows, rows // 100
        self.r = PolledRig(cluster, kafka, create_topic=False, over={
            "source": {"polling": {"ordering": ordering}},
            "kafka": {"properties": {"compression.codec": "none"}},
            "dead_letters": {"max_attempts": ATTEMPTS, "retry_first_ms": FIRST_MS,
                             "retry_max_ms": MAX_MS}})
        socket_in(self.r.relay)
        kafka.create_topics(self.r.topic, partitions=4, config={"max.message.bytes": LIMIT})
        # The trigger runs after the pause has begun, so it notes when its statement began.
        self.r.sql("CREATE TABLE tries (id uuid, at timestamptz);"
                   "CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
                   " INSERT INTO tries VALUES (NEW.id, statement_timestamp()); RETURN NULL; END $$;"
                   "CREATE TRIGGER note AFTER UPDATE ON outbox FOR EACH ROW"
                   " WHEN (NEW.attempts > OLD.attempts) EXECUTE FUNCTION note()")

    def run(self, outage_s):
        r = self.r
        clean = self._publish(0)
        mixed = self._publish(self.bad)
        say(f"{self.ordering}: {self.rows:,} good rows in {clean:.1f} s, with {self.bad} bad ones "
            f"among them in {mixed:.1f} s")
        assert mixed < 2 * clean + 3 * TIME_SCALE, "the bad rows held up the good ones"
        wait_until(lambda: self._dead() == self.bad, 60, f"{self.bad} dead rows")
        self._pauses()
        assert r.sql("SELECT DISTINCT attempts FROM outbox WHERE attempts > 0") == [(ATTEMPTS,)]
        wait_until(lambda: r.relay.metric("outbox_dead_letters_stored") == self.bad, 15,
                   "the metric")
        behind = sum(value.startswith("behind") for value in r.values())
        say(f"{self.ordering}: {self.bad} dead rows in the view and in the metric; of the "
            f"{self.bad} rows behind them {behind} were published")
        assert behind == (0 if self.ordering == "per_key" else self.bad)
        if outage_s:
            self._outage(outage_s)
        self._retry()
        stop_cleanly(r.relay)

    def _publish(self, bad):
        """Seconds until so many good rows are in Kafka; a bad row has a good one of its key before
        and behind it."""
        r = self.r
        if r.relay.running():
            stop_cleanly(r.relay)
        before = r.kafka.count(r.topic)
        r.sql("INSERT INTO outbox (aggregate_id, payload) SELECT key, payload FROM ("
              f" SELECT i * {self.rows} / greatest({bad}, 1) AS place, n, 'bad-' || i AS key,"
              f" CASE n WHEN 1 THEN 'before' WHEN 2 THEN repeat('x', {2 * LIMIT}) ELSE 'behind' END"
              f" AS payload FROM generate_series(1, {bad}) i, generate_series(1, 3) n"
              f" UNION ALL SELECT i, 0, 'k' || i % 500, 'good' FROM generate_series(1, {self.rows})"
              " i) rows ORDER BY place, n")
        began = time.monotonic()
        r.start()
        r.consumer.wait_for(r.topic, before + self.rows + bad, 120)
        return time.monotonic() - began

    def _dead(self):
        return self.r.sql("SELECT count(*) FROM outbox_dead_letters")[0][0]

    def _pauses(self):
        pauses = self.r.sql(
            "SELECT n, min(pause), max(pause) FROM (SELECT row_number() OVER w AS n, 1000 *"
            " extract(epoch FROM at - lag(at) OVER w) AS pause FROM tries"
            " WINDOW w AS (PARTITION BY id ORDER BY at)) p WHERE n > 1 GROUP BY n ORDER BY n")
        for number, least, most in pauses:
            expected = min(FIRST_MS * 2 ** (number - 2), MAX_MS)
            say(f"{self.ordering}: attempt {number} came {least:.0f} to {most:.0f} ms after the one "
                f"before (drawn from {expected // 2} to {expected})")
            assert least >= expected // 2
        assert len(pauses) == ATTEMPTS - 1

    def _outage(self, seconds):
        r = self.r
        r.kafka.kill()
        r.numbers(1_000, keys=50)
        say(f"{self.ordering}: the broker is away for {seconds} s with 1,000 rows waiting")
        sleep_with_progress(seconds, "outage")
        r.kafka.start()
        wait_until(lambda: r.sql("SELECT count(*) FROM outbox WHERE aggregate_id LIKE 'k%%'"
                                 " AND processed_at IS NULL") == [(0,)], 60, "the rows")
        tried = r.sql("SELECT count(*) FROM outbox WHERE attempts NOT IN (0, %s)", (ATTEMPTS,))
        assert tried == [(0,)], "an outage is no refusal"
        say(f"{self.ordering}: the outage used up no attempt")

    def _retry(self):
        r = self.r
        r.kafka.admin.alter_topic(r.topic, {"max.message.bytes": 10 * LIMIT})
        # The relay asks again what the topic takes when its producer is new.
        stop_cleanly(r.relay)
        r.start()
        code, lines, errors = command(r.relay, "dead-letters", "retry", "--all")
        assert code == 0 and lines[-1]["queued"] == self.bad, (code, lines, errors)
        wait_until(lambda: r.pending() == 0, 60, "everything to be processed")
        order = {}
        for record in r.records():
            if record.key.startswith(b"bad-"):
                order.setdefault(record.key, []).append(record.value[:6])
        wanted = ([b"before", b"xxxxxx", b"behind"] if self.ordering == "per_key"
                  else [b"before", b"behind", b"xxxxxx"])
        assert len(order) == self.bad and all(seen == wanted for seen in order.values()), order
        say(f"{self.ordering}: retry published all {self.bad}, each key in the order "
            f"{', '.join('bad' if word[:1] == b'x' else word.decode() for word in wanted)}")
