"""Three real Kafka nodes, each broker and controller: replication 3, min.insync.replicas 2.

Administration goes over the wire protocol, since each of Kafka's own tools starts a JVM.
"""

import itertools

from support import cleanup
from support.cleanup import wait_until
from support.proxies import kafka_wire
from support.servers.kafka_broker import KafkaBroker, Quorum
from support.servers.kafka_warm_start import new_id

NODES = (1, 2, 3)
_TIMEOUT_S = 180
_POLL_S = 0.1
_REPLICATED = {
    "default.replication.factor": "3",
    "min.insync.replicas": "2",
    "offsets.topic.replication.factor": "3",
    "transaction.state.log.replication.factor": "3",
    "transaction.state.log.min.isr": "2",
}


class KafkaCluster:
    """Owns `brokers`, by node id. A partition is named by (topic, index)."""

    def __init__(self, settings=None, broker_type=KafkaBroker):
        quorum = Quorum(new_id(), {node: cleanup.free_port() for node in NODES})
        settings = {**_REPLICATED, **(settings or {})}
        self.brokers = {
            node: broker_type(settings=settings, start=False, node_id=node, quorum=quorum)
            for node in NODES
        }
        self.bootstrap_servers = ",".join(one.bootstrap_servers for one in self.brokers.values())
        self._frozen = set()
        self._turns = itertools.cycle(NODES)
        self.start()

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()

    def start(self):
        """Start the nodes that are down, and wait until every replica is in sync."""
        down = [broker for broker in self.brokers.values() if not broker.running()]
        for broker in down:
            broker.launch()
        for broker in down:
            broker.wait_started(_TIMEOUT_S)
        self.wait_in_sync()

    def running(self):
        return all(broker.running() for broker in self.brokers.values())

    def freeze(self, node):
        self._frozen.add(node)
        self.brokers[node].freeze()

    def thaw(self):
        while self._frozen:
            self.brokers[self._frozen.pop()].thaw()

    def close(self):
        for broker in self.brokers.values():
            broker.close()

    # State ------------------------------------------------------------------------------------

    def partitions(self, topics=None):
        """{partition: its metadata}, with LeaderId, ReplicaNodes and IsrNodes."""
        return {
            (topic["Name"], one["PartitionIndex"]): one
            for topic in self._metadata(topics)["Topics"]
            for one in topic["Partitions"]
        }

    def wait_in_sync(self):
        def in_sync():
            metadata = self._metadata(None)
            return len(metadata["Brokers"]) == len(NODES) and all(
                len(one["IsrNodes"]) == len(one["ReplicaNodes"])
                for topic in metadata["Topics"]
                for one in topic["Partitions"]
            )

        # Calls go to the brokers in turn, so all three have to agree.
        wait_until(lambda: all(in_sync() for _ in NODES), _TIMEOUT_S, "replicas in sync", _POLL_S)

    def wait_stable(self, topics):
        """Wait until no open transaction hides records from a read_committed consumer."""

        def stable(partition):
            end = self.end_offset(partition)
            return end is not None and end == self.end_offset(partition, committed=True)

        partitions = self.partitions(topics)
        wait_until(lambda: all(map(stable, partitions)), _TIMEOUT_S, "transactions to end", _POLL_S)

    def end_offset(self, partition, committed=False):
        """The high watermark, or the last stable offset; None while no leader answers."""
        asked = {"Partitions": [{"PartitionIndex": partition[1], "Timestamp": -1}]}
        answer = self._ask_leader(partition, "ListOffsets", 2, asked, IsolationLevel=committed)
        return answer and answer["Offset"]

    def producers(self, partition):
        """Ids of the producers that the leader holds state for; None while no leader answers."""
        asked = {"PartitionIndexes": [partition[1]]}
        answer = self._ask_leader(partition, "DescribeProducers", 0, asked)
        return answer and {producer["ProducerId"] for producer in answer["ActiveProducers"]}

    # Changes ----------------------------------------------------------------------------------

    def delete_topics(self, *names, missing_ok=False):
        self.brokers[NODES[0]].delete_topics(*names, missing_ok=missing_ok)

    def grow(self, topic, count):
        """Raise the topic's number of partitions to count."""
        self._change(
            "CreatePartitions",
            {"Topics": [{"Name": topic, "Count": count, "Assignments": None}]},
            lambda now: (topic, count - 1) in now,
        )

    def reassign(self, replicas):
        """Give each partition of {partition: [node]} these replicas, and wait for their data."""
        topics = [
            {
                "Name": topic,
                "Partitions": [
                    {"PartitionIndex": index, "Replicas": replicas[topic, index]}
                    for index in indexes
                ],
            }
            for topic, indexes in _by_topic(replicas).items()
        ]
        self._change(
            "AlterPartitionReassignments",
            {"Topics": topics},
            lambda now: all(
                one in now
                and now[one]["ReplicaNodes"] == nodes
                and set(now[one]["IsrNodes"]) == set(nodes)
                for one, nodes in replicas.items()
            ),
        )

    def elect(self, leaders):
        """Make each node of {partition: node} the preferred leader, and elect it."""
        self.reassign({one: [node, *others(node)] for one, node in leaders.items()})
        topics = [
            {"Topic": topic, "Partitions": indexes} for topic, indexes in _by_topic(leaders).items()
        ]
        self._change(
            "ElectLeaders",
            {"TopicPartitions": topics},
            lambda now: all(
                one in now and now[one]["LeaderId"] == node for one, node in leaders.items()
            ),
        )

    # Inside -----------------------------------------------------------------------------------

    def _change(self, api, body, done):
        """Repeat an idempotent request until the metadata shows its effect."""

        def attempt():
            self._call(api, 0, TimeoutMs=5_000, **body)
            return done(self.partitions())

        wait_until(attempt, _TIMEOUT_S, f"{api} to take effect", _POLL_S)

    def _metadata(self, topics):
        names = None if topics is None else [{"Name": topic} for topic in topics]
        return self._call("Metadata", 7, Topics=names, AllowAutoTopicCreation=False)

    def _ask_leader(self, partition, api, version, asked, **body):
        leader = self.partitions([partition[0]]).get(partition, {}).get("LeaderId")
        topics = [{"Name": partition[0], **asked}]
        response = self._try(leader, api, version, ReplicaId=-1, Topics=topics, **body)
        answer = response and response["Topics"][0]["Partitions"][0]
        return answer if answer and not answer["ErrorCode"] else None

    def _call(self, api, version, **body):
        return wait_until(
            lambda: self._try(next(self._turns), api, version, **body),
            _TIMEOUT_S,
            f"a broker that answers {api}",
        )

    def _try(self, node, api, version, **body):
        if node not in self.brokers or node in self._frozen:
            return None
        try:
            return kafka_wire.call(self.brokers[node].port, api, version, **body)
        except OSError:
            return None


def others(node):
    """The nodes other than this one."""
    return [other for other in NODES if other != node]


def _by_topic(partitions):
    indexes = {}
    for topic, index in partitions:
        indexes.setdefault(topic, []).append(index)
    return indexes
