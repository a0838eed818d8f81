import contextlib

import pytest

from support.rigs.handler_site import HandlerSite, ScriptedHandler


@pytest.fixture
def handler():
    with contextlib.closing(ScriptedHandler()) as made:
        yield made


@pytest.fixture
def make_site(postgres, handler):
    """Makes HandlerSites that are closed with the test."""
    with contextlib.ExitStack() as stack:
        yield lambda **options: stack.enter_context(
            contextlib.closing(HandlerSite(postgres, handler, **options))
        )
