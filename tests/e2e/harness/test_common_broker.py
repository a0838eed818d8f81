"""A test on the broker that all workers share cannot harm the others."""

import subprocess

import pytest

from support.cleanup import wait_until
from support.servers import common_broker


def test_it_can_be_neither_stopped_nor_held_up_by_a_transaction(topic):
    with common_broker.borrowed() as broker:
        for harm in ("stop", "kill", "freeze", "pid", "delete_all_topics"):
            with pytest.raises(AttributeError, match=r"placed_tests\.txt"):
                getattr(broker, harm)
        broker.create_topics(topic, partitions=1)
        words = ["kcat", "-P", "-b", broker.bootstrap_servers, "-t", topic, "-Xtransactional.id=a"]
        wrote = subprocess.run(
            [*words, "-m", "60"], input="a\n", capture_output=True, text=True, timeout=120
        )
        assert wrote.returncode != 0 and "Transaction timeout" in wrote.stderr, wrote.stderr


def test_only_the_borrowers_topics_go_afterwards(topic, unique):
    foreign = f"rig-1-{unique}"
    with common_broker.borrowed() as broker:
        broker.create_topics(topic, foreign, partitions=1)
    wait_until(lambda: topic not in broker.topics(), 30, "the topic to go")
    assert foreign in broker.topics()
