"""The two set-ups with Kafka: one broker, and a cluster of three."""

import random
import time

from audit import cluster_faults, faults
from audit.cluster_load import TIMESTAMP_COLUMN, ClusterLoad
from audit.episode import CannotRun, Episode
from audit.load import AuditLoad
from audit.partitioning import Partitioning
from audit.plan import BULK_ROWS, EXACTLY_ONCE
from audit.protocol_faults import ProtocolFaults
from audit.relays import CommandRelay, OutriderRelay, RelaySettings
from audit.stage import PATIENCE_S, Flow
from audit.verdict import FaultWindow, judge
from support.clients.consumer import Consumer
from support.proxies.kafka_proxy import KafkaProxy
from support.rigs.installation import create_outbox
from support.rigs.rig import merged

_EVENT_TYPES = ("OrderPlaced", "OrderPaid", "OrderShipped")
_PARTITIONS = 2
_CLUSTER_PARTITIONS = 3
_QUIET_S = 60


def _now_ms():
    return int(time.time() * 1000)


class _KafkaEpisode(Episode):
    def __init__(self, stage, plan, options, progress):
        super().__init__(stage, plan, options, progress)
        self.topic_prefix = self.name.replace("_", "-") + "."
        self.topics = [self.topic_prefix + name for name in _EVENT_TYPES]

    def _relay_settings(self):
        return RelaySettings(
            dsn=self.stage.cluster.dsn(self.name).replace(
                f"port={self.stage.cluster.port}", f"port={self.stage.proxy.port}"
            ),
            slot=self.name,
            publication=self.name,
            table="public.outbox",
            bootstrap_servers=self.stage.kafka.bootstrap_servers,
            topic_prefix=self.topic_prefix,
            topics=self.topics,
            plugin=self.plan.plugin,
            guarantee=self.plan.guarantee,
        )

    def _compare(self, oracle, windows, **options):
        committed_only = self.plan.guarantee == EXACTLY_ONCE
        records = Consumer(self.stage.kafka.bootstrap_servers, committed_only).stream(self.topics)
        return judge(oracle, records, windows, self.topic_prefix, **options).as_dict()


class OneBrokerEpisode(_KafkaEpisode):
    """The relay may be any program, and each duplicate is assigned to the fault that caused it."""

    def __init__(self, stage, plan, options, progress):
        super().__init__(stage, plan, options, progress)
        self.uses_walsender = options.walsender
        self.flowing_by = max(2, options.rate // 50)
        self.flow = None
        self.spare = None
        self.window = None
        self._bulk_lsn = None  # End of a large transaction that the slot has not passed yet.

    def start_standby(self):
        """A second relay with the same settings; the caller makes it the active one."""
        standby, self.spare = self.spare or self._new_relay(), None
        standby.start()
        return standby

    def start_window(self):
        """The blow falls now."""
        self.window.start_ms = _now_ms()

    def resumed(self):
        if not self.window.resumed_ms:
            self.window.resumed_ms = _now_ms()

    def catch_up(self):
        """Until the slot has confirmed all there is, or nothing came for a minute."""
        self.stage.wait_database()
        target = self.stage.cluster.current_lsn()
        held, since = self.flow.now(), time.monotonic()
        next_message = 0
        while True:
            if time.monotonic() > next_message:
                # A transaction behind the last event, for relays that confirm only those.
                self.stage.cluster.query("SELECT pg_logical_emit_message(true, 'audit', 'end')")
                next_message = time.monotonic() + 3
            time.sleep(0.1)
            self._look()
            count = self.flow.now()
            if count != held:
                held, since = count, time.monotonic()
            still = time.monotonic() - since
            if still > _QUIET_S or (still > 0.5 and self._confirmed(target)):
                return

    def _new_relay(self):
        settings = self._relay_settings()
        command = self.options.relay_command
        return self._own(
            CommandRelay(command, settings) if command else OutriderRelay(settings.as_pipeline())
        )

    def _set_up(self):
        self.flow = Flow(self.stage.kafka.bootstrap_servers, self.topics, self._look)
        self._resources.callback(self.flow.close)
        cluster = self.stage.cluster
        self._create_database()
        create_outbox(cluster, self.name, setup=self.options.setup)
        self.load = AuditLoad(cluster, self.name, self.options.rate)
        if self.options.relay_command:
            cluster.query(
                f"CREATE PUBLICATION {self.name} FOR TABLE public.outbox", dbname=self.name
            )
        self.stage.kafka.create_topics(*self.topics, partitions=_PARTITIONS)
        self.relay = self._new_relay()
        self.relay.start()
        deadline = time.monotonic() + PATIENCE_S
        while not self._slot_ready():
            self._look()
            if time.monotonic() > deadline:
                raise CannotRun(f"the relay made no slot\n{self.relay.log_end()}")
            time.sleep(0.05)

    def _wait_flowing(self):
        self.flow.wait_more(self.flow.now(), self.flowing_by)

    def _slot_ready(self):
        slot = self.stage.cluster.slot(self.name)
        return bool(slot) and (slot["active"] or not self.uses_walsender)

    def _strike(self, step, _attempt):
        time.sleep(step.wait_s)
        steady = step.settle and not step.bulk_depth
        if step.settle:
            self._settle()
        self._wait_flowing()
        if step.bulk_depth:
            self.load.large(BULK_ROWS)
            self._bulk_lsn = self.stage.cluster.current_lsn()
            self.flow.wait_more(self.flow.now(), step.bulk_depth)
        self._note_peak()
        time.sleep(step.aim_s)
        self.window = FaultWindow(
            step.kind,
            _now_ms(),
            settled=step.settle,
            steady=steady,
            in_bulk=self._in_bulk(),
            relay_too=step.relay_too,
        )
        getattr(faults, step.kind)(self, step)
        self.window.over_ms = _now_ms()
        if not step.quiet:
            self._wait_flowing()
            self.resumed()
        self.window.end_ms = _now_ms()
        self._note_peak()
        return self.window

    def _in_bulk(self):
        if self._bulk_lsn and self._confirmed(self._bulk_lsn):
            self._bulk_lsn = None
        return self._bulk_lsn is not None

    def _settle(self):
        """Until all written before now is confirmed; a relay that confirms lazily has its limit."""
        deadline = time.monotonic() + self.options.settle_s
        target = self.stage.cluster.current_lsn()
        while not self._confirmed(target) and time.monotonic() < deadline:
            self._look()
            time.sleep(0.02)
        self._bulk_lsn = None

    def _drain(self):
        self.stage.heal()
        self.catch_up()

    def _judge(self, oracle):
        return self._compare(oracle, self.faults, id_header=self.options.id_header)

    def _remove(self):
        self.stage.remove(self.name, self.topics)


class ClusterEpisode(_KafkaEpisode):
    """Runs on three brokers, with protocol faults throughout and the clean-up on.

    The relay reaches Kafka through the proxy and creates its own topics. The audit's
    administration and its consumer reach the brokers directly.
    """

    tries = 2

    def __init__(self, stage, plan, options, progress):
        super().__init__(stage, plan, options, progress)
        self.position_topic = self.topic_prefix + "positions"
        self._partitions = options.partitions or _CLUSTER_PARTITIONS
        self.partitioning = Partitioning(self._partitions)
        self.protocol = ProtocolFaults(plan.cluster_seed)
        self.dice = None

    def busy_topics(self):
        return [self.topic_prefix + name for name in self.load.event_types]

    def _set_up(self):
        proxy = KafkaProxy(self.stage.kafka.bootstrap_servers, self.protocol, self.protocol.count)
        self._resources.enter_context(proxy)
        over = {
            "source": {"dsn": self.stage.cluster.dsn(self.name)},
            "outbox": {"columns": {"timestamp": TIMESTAMP_COLUMN}},
            "kafka": {
                "bootstrap_servers": proxy.bootstrap_servers,
                "topics": {"partitions": self._partitions, "replication_factor": 3},
                # By default the relay learns of added partitions only every five minutes.
                "properties": {"topic.metadata.refresh.interval.ms": "4000"},
            },
            "delivery": {"position_topic": self.position_topic},
            "cleanup": {"retention_ms": 1_000},
        }
        if self._polling:
            over["source"].update(mode="polling", plugin="auto")
        log = self._open_log(self.plan.cluster_seed.replace(" ", "-"))
        config = merged(self._relay_settings().as_pipeline(), over)
        self._create_database()
        self.load = ClusterLoad(
            self.stage.cluster, self.name, self.options.rate, self._polling, self.options.setup
        )
        self.relay = self._own(OutriderRelay(config, log))
        self.relay.start()
        self.wait(self.relay.is_ready, "the relay to be ready")

    def _wait_flowing(self):
        batches = self.protocol.batches
        before = {topic: batches[topic] for topic in self.busy_topics()}
        self.wait(lambda: all(batches[one] > n for one, n in before.items()), "records to flow")

    def _strike(self, step, attempt):
        self.dice = random.Random(f"{self.plan.cluster_seed} {len(self.faults)} {attempt}")
        time.sleep(step.aim_s)
        self._note_peak()
        window = FaultWindow(step.kind, _now_ms(), relay_too=step.relay_too)
        self._mark_log(step.kind)
        getattr(cluster_faults, step.kind)(self, step)
        window.over_ms = _now_ms()
        self._wait_flowing()
        window.resumed_ms = window.end_ms = _now_ms()
        if step.settle:
            self.catch_up()
        return window

    def _judge(self, oracle):
        self.stage.heal()
        # A commit is acknowledged before its markers are written, which readers wait for.
        self.stage.kafka.wait_stable(self.topics)
        return {
            **self._compare(oracle, None, partitioning=self.partitioning),
            "protocol": dict(self.protocol.counts),
            "cleaned_up": self.load.cleaned_up(),
            "producer_returns": self.protocol.producer_returns,
        }

    def _remove(self):
        self.stage.remove(self.name, [*self.topics, self.position_topic])
