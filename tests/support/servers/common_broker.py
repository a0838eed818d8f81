"""One broker for all of pytest's workers, for the files that support/placed_tests.txt lists.

A test cannot harm the others by chance. It has no means to stop or freeze the broker, and the
broker refuses transactions, since an open one would hold up each reader of the position topic.
"""

import contextlib
import functools
import os
import re

from support.clients.kafka_admin import KafkaError
from support.servers.kafka_broker import BrokerTopics, KafkaBroker, rest_process_broker

_ADDRESS = "COMMON_BROKER_OF_TESTS"


class CommonBroker(BrokerTopics):
    def __init__(self, address):
        self.bootstrap_servers = address

    def running(self):
        return True

    def __getattr__(self, name):
        raise AttributeError(
            f'the common broker has no "{name}", because other workers use it too: take this '
            "test's file out of [common broker] in tests/support/placed_tests.txt"
        )


@functools.cache
def _address():
    return os.environ.get(_ADDRESS) or (
        KafkaBroker(settings={"transaction.max.timeout.ms": 1}).bootstrap_servers
    )


def start_for_workers():
    """In the process that is about to start them. The broker ends with it."""
    os.environ[_ADDRESS] = _address()


@functools.cache
def _handle():
    return CommonBroker(_address())


@contextlib.contextmanager
def borrowed():
    """The broker. This process's topics go afterwards, since each makes all metadata dearer."""
    rest_process_broker()
    broker = _handle()
    yield broker
    own = re.compile(rf"(rig|topic)[-_]{os.getpid()}[-_]")
    with contextlib.suppress(KafkaError):
        if names := list(filter(own.search, broker.topics())):
            broker.delete_topics(*names, missing_ok=True)
