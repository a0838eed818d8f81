import contextlib

import pytest

from support.rigs.webhook_site import WebhookSite
from support.servers.nginx import Nginx
from support.servers.webhook_receiver import WebhookReceiver


@pytest.fixture
def receiver():
    with WebhookReceiver() as made:
        yield made


@pytest.fixture
def nginx(receiver):
    with Nginx(receiver.url) as made:
        yield made


@pytest.fixture
def make_site(postgres, receiver):
    """Makes WebhookSites that are closed with the test."""
    with contextlib.ExitStack() as stack:
        yield lambda **options: stack.enter_context(
            contextlib.closing(WebhookSite(postgres, receiver, **options))
        )
