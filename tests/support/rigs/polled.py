"""An outbox table that is polled, with relays that share it."""

import time

from support.cleanup import wait_until
from support.clients.consumer import Tail
from support.rigs.rig import Rig, merged
from support.rigs.shipped_sql import run_file
from support.clients.workload import Workload

POLLING = {"source": {"mode": "polling"}}


class PolledRig(Rig):
    """A Rig over the shipped table; insert() and friends work as in Rig."""

    def __init__(self, cluster, kafka, *, notify=True, over=None, **options):
        self.payload = "text"
        super().__init__(cluster, kafka, table=None, over=merged(POLLING, over or {}), **options)
        run_file(cluster, self.dbname, "outbox_table.sql", polling="on")
        self.sql("DROP VIEW outbox_dead_letters; ALTER TABLE outbox ALTER payload TYPE text,"
                 " ALTER aggregate_type SET DEFAULT 'order', ALTER event_type SET DEFAULT 'made'")
        run_file(cluster, self.dbname, "outbox_table.sql", polling="on")  # The view again.
        if notify:
            run_file(cluster, self.dbname, "outbox_notify.sql")

    def pending(self):
        """Rows that are not processed."""
        return self.sql("SELECT count(*) FROM outbox WHERE processed_at IS NULL")[0][0]


def latencies(rig, rate, seconds):
    """Milliseconds from before the commit to the consumer, sorted; one writer at an even rate."""
    with Tail(rig.kafka.bootstrap_servers, rig.topic) as tail:
        time.sleep(2)
        sent = {}
        began = time.monotonic()
        for number in range(rate * seconds):
            time.sleep(max(0.0, began + number / rate - time.monotonic()))
            name = f"late-{number}"
            sent[name.encode()] = time.monotonic()
            rig.insert(name, key=f"k{number % 100}")
        wait_until(lambda: sum(record.value in sent for record, _at in tail.arrivals()) >= len(sent),
                   30, "the last records")
        return sorted(1000 * (at - sent[record.value]) for record, at in tail.arrivals()
                      if record.value in sent)


def loaded(rig, **options):
    """A workload over the shipped table; a row that is deleted at once is nothing to polling."""
    rig.sql("ALTER TABLE outbox ALTER aggregate_type SET DEFAULT 'order'")
    return Workload(rig.cluster, rig.dbname, create_outbox=False, payload=rig.payload, deleted=0,
                    **options)
