import contextlib

import pytest

from support.rigs.pair import PairRig


@pytest.fixture
def pair(victim_postgres, victim_kafka):
    """Make PairRigs that are closed with the test: pair(PARKING, EXACTLY_ONCE)."""
    with contextlib.ExitStack() as stack:

        def make(*overs):
            rig = PairRig(victim_postgres, victim_kafka, *overs)
            stack.callback(rig.close)
            stack.callback(rig.print_logs)
            return rig

        yield make
