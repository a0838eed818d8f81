"""Change-over from polling to the log and back, under load: nothing lost, nothing twice, in order.

Two relays poll, then `outrider change-over --to wal` makes the slot and one relay reads the log; then
the same back. Writers never stop, and the relays that poll run on all the time: they wait while the
slot exists. The long form ends with two relays behind PgBouncer in transaction mode.
"""

import subprocess
import time

from support import audit as audits
from support.cleanup import wait_until
from support.servers.kafka_broker import shared_broker
from support.servers.pgbouncer import PgBouncer
from support.rigs.neighbours import outrider
from support.rigs.polled import PolledRig, loaded
from support.servers.postgres_cluster import PostgresCluster
from support.proofs import audit_topics, say, stop_cleanly
from support.rigs.relay import Relay, binary, environment
from support.rigs.rig import merged

def prove(short):
    with PostgresCluster() as cluster, shared_broker() as kafka:
        r = PolledRig(cluster, kafka, partitions=6)
        other = r.another_relay()
        log = Relay(merged(r.pipeline, {"source": {"mode": "wal"}}))
        load = loaded(r, keys=200)
        try:
            _prove(r, other, log, load, 1 if short else 10)
        finally:
            load.stop()
            for relay in (other, log):
                relay.close()
            r.close()
        if not short:
            _pooled(cluster, kafka)


def _prove(r, other, log, load, seconds):
    r.start()
    other.start()
    load.start(10_000_000, writers=4, rate=800)
    time.sleep(seconds)
    outrider("init", "--apply", "--role", "", "-c", log.config_path)
    _change(r, "wal")
    log.start()
    time.sleep(seconds)
    assert [relay.role() for relay in (r.relay, other, log)] == ["standby", "standby", "active"]
    stop_cleanly(log)
    _change(r, "polling")
    assert r.slot_state() is None
    time.sleep(seconds)
    load.stop()
    wait_until(lambda: r.pending() == 0, 60, "all rows to be processed")
    audit_topics(r.cluster, r.kafka.bootstrap_servers, [r.topic], title="both ways under load",
                 oracle=audits.load_oracle(r.cluster, r.dbname))
    for relay in (r.relay, other):
        stop_cleanly(relay)


def _pooled(cluster, kafka, rows=50_000):
    with PgBouncer(cluster) as pooler:
        r = PolledRig(cluster, kafka, port=pooler.port, partitions=6,
                      over={"source": {"polling": {"interval_ms": 50}}})
        relays = [r.relay, r.another_relay()]
        load = loaded(r, keys=200)
        try:
            for relay in relays:
                relay.start()
            load.run(rows, writers=8)
            wait_until(lambda: r.pending() == 0, 200, "all rows to be processed")
            audit_topics(cluster, kafka.bootstrap_servers, [r.topic],
                         title="two relays behind PgBouncer in transaction mode",
                         oracle=audits.load_oracle(cluster, r.dbname))
            shares = [relay.metric("outbox_events_published_total") for relay in relays]
            say(f"shares of the two relays: {shares[0]:,.0f} and {shares[1]:,.0f}")
            assert min(shares) > rows / 20, "one relay did nearly all the work"
            for relay in relays:
                stop_cleanly(relay)
        finally:
            load.stop()
            relays[1].close()
            r.close()


def _change(r, to):
    began = time.monotonic()
    done = subprocess.run([binary(), "change-over", "--to", to, "-c", r.relay.config_path],
                          capture_output=True, text=True, timeout=120, check=False,
                          env=environment())
    assert done.returncode == 0, f"exit code {done.returncode}\n{done.stdout}{done.stderr}"
    say(f"change-over to {to}: {time.monotonic() - began:.1f} s; {done.stdout.splitlines()[-1]}")
