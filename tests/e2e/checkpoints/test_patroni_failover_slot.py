"""Under Patroni 5, the slot of `init --failover` survives each change of primary without a person.

The rows are deleted at once, so no recovery can hide a lost slot. The only command besides `init`
is the one that it prints, and each change of primary only waits for doctor's check 34.
"""

import re
import time

import pytest

from support.rigs.copied_slots import SwitchingBank
from support.rigs.recovering import EveryRequest
from support.servers.patroni import PatroniCluster
from support.servers.postgres_majors import bin_dir_with_tools
from support.servers.webhook_receiver import WebhookReceiver

pytestmark = pytest.mark.full

_DROPPED = "with failover=true and synced=false"


def await_copies(cluster, bank):
    began = time.monotonic()
    for node in cluster.replicas():
        cluster.wait(node.is_streaming, f"{node.name} to stream")
    cluster.wait(lambda: bank.check(34)["verdict"] == "pass", "check 34", interval_s=3)
    print(f"check 34 passed after {time.monotonic() - began:.0f} s")


def fail_over(cluster):
    primary = cluster.primary()
    primary.kill()
    cluster.expire_leader_key()
    promoted = cluster.primary()
    cluster.wait(lambda: promoted.query("SELECT 1 WHERE NOT pg_is_in_recovery()"), "writes")
    primary.start()


@pytest.mark.parametrize("major", [17, 18])
def test_the_slot_survives_repeated_changes_of_primary(major):
    with (
        WebhookReceiver() as receiver,
        PatroniCluster(bin_dir_with_tools(major)) as cluster,
        SwitchingBank(
            cluster.server(),
            EveryRequest(receiver),
            deletes=True,
            linger_s=0.1,
            wait_for_replay=cluster.wait_for_replay,
            init_flags=["--failover"],
        ) as bank,
    ):
        cluster.shell(re.search(r"patronictl edit-config .*", bank.init_output).group())
        bank.start().start_writers()
        first, (second, third) = cluster.primary(), cluster.replicas()
        # The node that made the slot has the stale one. The others have copies that were promoted.
        for candidate in (second, first, third, second, None):
            await_copies(cluster, bank)
            if candidate:
                cluster.switchover(candidate)
            else:
                fail_over(cluster)
            bank.wait_booked(10)
            assert not bank.stops()
        await_copies(cluster, bank)
        assert _DROPPED in first.log_text()
        assert bank.check(36)["verdict"] == "pass"
        assert not bank.lost()
        bank.assert_in_order()
        print(f"PostgreSQL {major}: none of {len(bank.booked())} events lost")
