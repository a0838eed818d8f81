import contextlib

import pytest

from support.rigs.control import socket_in
from support.rigs.footprint import Installed
from support.rigs.rig import merged
from support.rigs.snapshot_gates import SNAPSHOT


@pytest.fixture
def installed(postgres, kafka):
    """Makes a database with that layout, and a relay with a snapshot and the role of `init`."""
    with contextlib.ExitStack() as stack:

        def make(layout, over=None, tables=("public.outbox",), **options):
            r = Installed(
                postgres, kafka, layout, tables, over=merged(SNAPSHOT, over or {}), **options
            )
            stack.enter_context(contextlib.closing(r))
            socket_in(r.relay)
            return r

        yield make
