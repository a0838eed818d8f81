"""The seeded failovers with receipts and two relays: one command repairs each, and no row stays.

After `republish --missing` a consumer has every row of the new primary, no gap is open although
none was accepted, and the clean-up empties the table.
"""

import contextlib

import pytest

from e2e.checkpoints import prove_failovers
from support.cleanup import wait_until
from support.rigs.control import obeyed, socket_in
from support.rigs.receipts import active_of, status_of

pytestmark = pytest.mark.usefixtures("reporting")


def prove(short):
    prove_failovers.run(short, True, _with_second_relay_and_repair)


@contextlib.contextmanager
def _with_second_relay_and_repair(rig):
    counts = {}
    with rig.another_relay() as second:
        socket_in(second)
        rig.other_relays.append(second.start(timeout_s=90))
        yield counts
        active = active_of(rig.relay, second)
        committed = {number for (number,) in rig.sql("SELECT number FROM ledger")}
        lacking = committed - set(rig.received())
        sent = obeyed(active, "republish", "--missing")["delivered"]
        assert committed <= set(rig.received()), "the repair has left rows out"
        wait_until(lambda: not rig.left(), 60, "the clean-up to empty the table", 0.2)
        with contextlib.suppress(TimeoutError):
            wait_until(lambda: not status_of(active)["gaps"], 30, "the gaps to end", 0.2)
        assert not (gaps := status_of(active)["gaps"]), f"gaps stay open: {gaps}"
        counts["won by the second relay"] = int(active is second)
        counts["rows repeated for a lost receipt"] = sent - len(lacking)
        counts["of those without a real gap"] = 0 if lacking else sent
