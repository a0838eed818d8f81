"""A refused row among neighbours of its key leaves alone; innocents come once, in commit order.

Real broker, several batches in flight on one key, at least once and exactly once: the offender
alone becomes a dead letter; a topic with max.message.bytes=2000 and 1,000 records of 100 bytes make
none; with park_key the followers wait until they are released. The tests are
in test_refused_rows.py; .ci/run runs them, so the short form only finds them.
"""

from support.named_tests import check, collected, run_pytest
from support.proofs import say

NODES = ["e2e/dead_letters/test_refused_rows.py"]
# Three cases under two guarantees, and the kinds of poison.
TESTS_MIN = 7


def prove(short):
    found = collected(NODES)
    assert len(found) >= TESTS_MIN, found
    if short:
        say(f"{len(found)} tests, which .ci/run runs as tests; ./dev prove runs them here")
        return
    check(run_pytest(NODES, say), TESTS_MIN)
