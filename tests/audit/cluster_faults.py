"""The faults on three brokers: one function for each kind in plan.CLUSTER_KINDS.

Each checks that it took effect, and raises NotPossible if it did not.
"""

import time

from audit.faults import NotPossible, hold, relay_kill
from audit.stage import PATIENCE_S, PRODUCER_EXPIRY_S
from support.rigs.installation import DELETE_AT_ONCE
from support.servers.kafka_cluster import NODES, others

_EFFECT_S = 15
_EVENT_TYPES_MAX = 4
_TRANSACTION_LOG = "__transaction_state"


def _expect(episode, condition, what, timeout_s=_EFFECT_S):
    try:
        episode.wait(condition, what, timeout_s)
    except TimeoutError:
        raise NotPossible(f"waited in vain for {what}") from None


def _leaders(episode, topics):
    partitions = sorted(episode.stage.kafka.partitions(topics).items())
    leaders = {one: state["LeaderId"] for one, state in partitions if state["LeaderId"] in NODES}
    if not leaders:
        raise NotPossible("no partition has a leader")
    return leaders


def _some_leaders(episode):
    """Those of one topic under load, and about half of the others that the relay depends on."""
    busy = episode.busy_topics()
    rest = _leaders(episode, [*busy, episode.position_topic, _TRANSACTION_LOG])
    return {
        **_leaders(episode, [episode.dice.choice(busy)]),
        **{one: node for one, node in rest.items() if episode.dice.random() < 0.5},
    }


def _busy_node(episode):
    return episode.dice.choice(list(_leaders(episode, episode.busy_topics()).values()))


def _wait_failover(episode, node):
    def moved():
        partitions = episode.stage.kafka.partitions(episode.busy_topics())
        return all(state["LeaderId"] in others(node) for state in partitions.values())

    _expect(episode, moved, "new leaders", 2 * _EFFECT_S)


def leader_election(episode, _step):
    episode.stage.kafka.elect(
        {one: episode.dice.choice(others(node)) for one, node in _some_leaders(episode).items()}
    )


def reassignment(episode, _step):
    """With three replicas on three brokers, data moves only if a replica leaves and returns."""
    leaders = _some_leaders(episode)
    episode.stage.kafka.reassign({one: others(node) for one, node in leaders.items()})
    episode.stage.kafka.elect(leaders)


def leader_kill(episode, step):
    node = _busy_node(episode)
    episode.stage.kafka.brokers[node].kill()
    try:
        hold(episode, step)
        _wait_failover(episode, node)
    finally:
        episode.stage.kafka.start()


def leader_freeze(episode, step):
    node = _busy_node(episode)
    episode.stage.kafka.freeze(node)
    try:
        _wait_failover(episode, node)
        hold(episode, step)
    finally:
        episode.stage.kafka.thaw()
        episode.stage.kafka.wait_in_sync()


def rolling_restart(episode, _step):
    for node in episode.dice.sample(NODES, len(NODES)):
        episode.stage.kafka.brokers[node].stop()
        episode.stage.kafka.start()


def new_topic(episode, _step):
    """The relay creates it. The oldest event type retires, so that the others stay busy."""
    name = f"Event{len(episode.topics)}"
    topic = episode.topic_prefix + name
    episode.topics.append(topic)
    episode.load.set_event_types([*episode.load.event_types, name][-_EVENT_TYPES_MAX:])
    episode.wait(lambda: episode.protocol.batches[topic], f"a batch for {topic}")


def new_partitions(episode, _step):
    kafka, topic = episode.stage.kafka, episode.dice.choice(episode.busy_topics())
    before = episode.load.numbers()
    episode.catch_up()
    growth = episode.partitioning.grow(topic, episode.dice.randint(1, 2), before)
    kafka.grow(topic, growth.new)
    added = [(topic, index) for index in range(growth.old, growth.new)]
    _expect(episode, lambda: any(map(kafka.end_offset, added)), "a record in a new partition")
    growth.after = episode.load.numbers()


def _known_producers(episode, topics):
    """{partition: the relay's producer id} where the leader holds state for it."""
    return {
        partition: producer
        for partition, producer in episode.protocol.producer_of.copy().items()
        if partition[0] in topics and producer in (episode.stage.kafka.producers(partition) or ())
    }


def _forgotten(episode, partition, producer):
    known = episode.stage.kafka.producers(partition)
    return known is not None and producer not in known


def expiry_by_quiet(episode, _step):
    """All topics fall quiet, or all but one."""
    load, event_types = episode.load, episode.load.event_types
    topic = episode.busy_topics()[0]
    known = episode.wait(lambda: _known_producers(episode, [topic]), "producer state")
    if episode.dice.random() < 0.5:
        load.stop()
    else:
        load.set_event_types(event_types[-1:])
    try:
        _expect(
            episode,
            lambda: all(_forgotten(episode, *one) for one in known.items()),
            "producer state to expire",
            PRODUCER_EXPIRY_S + _EFFECT_S,
        )
    finally:
        load.set_event_types(event_types)
        if not load.running():
            load.start_load()


def expiry_by_timestamp(episode, step):
    topic = episode.dice.choice(episode.busy_topics())
    known = episode.wait(lambda: _known_producers(episode, [topic]), "producer state")
    episode.load.set_age("1 hour")
    try:
        _expect(
            episode,
            lambda: any(_forgotten(episode, *one) for one in known.items()),
            "producer state to expire",
        )
        time.sleep(step.hold_s)
    finally:
        episode.load.set_age(None)


def old_timestamps(episode, step):
    episode.load.set_age("1 hour")
    time.sleep(step.hold_s)
    episode.load.set_age(None)


relay_crash = relay_kill


def relay_restart(episode, step):
    episode.wait(episode.relay.is_ready, "the relay to be ready")
    episode.note_exit(episode.relay.stop(PATIENCE_S), asked=True)
    time.sleep(step.hold_s)
    episode.relay.start()


def ddl_column(episode, step):
    episode.load.sql("ALTER TABLE outbox ADD extra int DEFAULT 1; CREATE INDEX ON outbox (extra)")
    time.sleep(step.hold_s)
    episode.load.sql("ALTER TABLE outbox DROP extra")


def ddl_rewrite(episode, _step):
    episode.load.sql("VACUUM FULL outbox")


def ddl_swap(episode, _step):
    """As in docs/guides/schema-changes.md."""
    statements = [
        "LOCK TABLE outbox IN ACCESS EXCLUSIVE MODE",
        f"ALTER TABLE outbox RENAME TO outbox_{len(episode.faults)}",
        f"CREATE TABLE outbox (LIKE outbox_{len(episode.faults)} INCLUDING ALL)",
    ]
    if episode.plan.plugin == "pgoutput":
        statements.append(f"ALTER PUBLICATION {episode.name} ADD TABLE outbox")
    if episode.load.deletes_all:
        statements.append(DELETE_AT_ONCE.format(table="outbox"))
    episode.load.sql("; ".join(statements))
