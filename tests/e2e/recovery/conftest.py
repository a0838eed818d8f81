import contextlib

import pytest

from support.rigs.matrix_site import KafkaDestination
from support.rigs.recovering import PATIENCE_S, EveryRequest
from support.rigs.sending import SendingRig
from support.servers.webhook_receiver import WebhookReceiver


@pytest.fixture(params=["kafka", "webhook"])
def destination(request):
    if request.param == "kafka":
        yield KafkaDestination(request.getfixturevalue("victim_kafka"))
    else:
        with WebhookReceiver() as receiver:
            yield EveryRequest(receiver)


@pytest.fixture
def sending(victim_postgres, victim_kafka):
    """Makes SendingRigs that have delivered the event "before", and are closed with the test."""
    with contextlib.ExitStack() as stack:

        def make(*overs, **options):
            rig = SendingRig(victim_postgres, victim_kafka, *overs, **options)
            return stack.enter_context(contextlib.closing(rig)).begin()

        yield make


@pytest.fixture
def bare(victim_postgres, victim_kafka):
    """The same for running relays whose file sets no option for safety. No event was written."""
    with contextlib.ExitStack() as stack:

        def make(*overs, program=None, **options):
            rig = SendingRig(victim_postgres, victim_kafka, *overs, base={}, **options)
            stack.enter_context(contextlib.closing(rig)).init()
            return rig.start(timeout_s=PATIENCE_S, program=program)

        yield make
