"""Fixtures of the tests that use Outrider as an application's developer does."""

import contextlib

import pytest

from support.rigs.starter import Starter


@pytest.fixture
def starter(postgres, database, kafka, topic):
    with contextlib.closing(Starter(postgres, database, kafka, topic.replace("-", "_"))) as made:
        yield made
