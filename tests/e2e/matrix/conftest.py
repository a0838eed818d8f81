"""The servers of the matrix. A broker starts when the first set-up needs it."""

import pytest

from support.rigs.matrix_site import KafkaDestination, Site
from support.servers.elasticmq import SqsDestination
from support.servers.webhook_receiver import WebhookDestination, WebhookReceiver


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
        }[setup.sink]()
        made.append(Site(postgres, destination, setup))
        return made[-1]

    yield make
    for one in made:
        one.close()
