import contextlib

import pytest

from support.clients.inbox_service import Service


@pytest.fixture
def service(postgres, database, kafka, topic):
    with contextlib.closing(Service(postgres, database, kafka, topic)) as made:
        yield made
