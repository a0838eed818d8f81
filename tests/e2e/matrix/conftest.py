"""The servers of the matrix. A broker starts when the first set-up needs it."""

import pytest

from support.rigs.matrix_site import KafkaDestination, Site
from support.servers.elasticmq import SqsDestination
from support.servers.nats import NatsServer
from support.servers.webhook_receiver import WebhookDestination, WebhookReceiver


@pytest.fixture(scope="module")
def nats():
    with NatsServer() as server:
        yield server


@pytest.fixture
def endpoint():
    with WebhookReceiver() as receiver:
        yield receiver


@pytest.fixture
def site(request, postgres):
    """Makes a Site of a Setup, which is closed with the test."""
    made = []

    def make(setup):
        destination = {
            "kafka": lambda: KafkaDestination(request.getfixturevalue("kafka")),
            "rabbitmq": lambda: request.getfixturevalue("rabbit"),
            "sqs": lambda: SqsDestination(request.getfixturevalue("elasticmq")),
            "webhook": lambda: WebhookDestination(request.getfixturevalue("endpoint")),
            "nats": lambda: request.getfixturevalue("nats"),
        }[setup.sink]()
        made.append(Site(postgres, destination, setup))
        return made[-1]

    yield make
    for one in made:
        one.close()
