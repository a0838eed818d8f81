"""Set-ups for tracing. A broker starts when the first test needs it."""

import contextlib

import pytest

from support.rigs.matrix_setups import Setup
from support.rigs.matrix_site import KafkaDestination
from support.rigs.traced import TracedSite
from support.servers.elasticmq import SqsDestination


@pytest.fixture
def traced(request, postgres):
    """Makes a running TracedSite: traced(options of the pipeline, sink=…, source=…)."""
    with contextlib.ExitStack() as stack:

        def make(options=None, **values):
            setup = Setup.having(**{"source": "pgoutput", "creator": "init", **values})
            destination = {
                "kafka": lambda: KafkaDestination(request.getfixturevalue("kafka")),
                "rabbitmq": lambda: request.getfixturevalue("rabbit"),
                "sqs": lambda: SqsDestination(request.getfixturevalue("elasticmq")),
            }[setup.sink]()
            site = stack.enter_context(contextlib.closing(TracedSite(postgres, destination, setup)))
            site.configure(options or {})
            site.install()
            return site.start()

        yield make
