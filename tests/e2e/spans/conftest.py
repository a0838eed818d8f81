import pytest

from support.servers.span_collector import SpanCollector
from support.servers.webhook_receiver import WebhookReceiver


@pytest.fixture
def collector():
    with SpanCollector() as made:
        yield made


@pytest.fixture
def webhook():
    with WebhookReceiver() as made:
        yield made
