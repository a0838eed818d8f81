"""A service that embeds the relay, through 100 seeded faults: none of 100,000 events is lost.

Two processes of the example relay to Redis. Both are built outside the checkout, one from a git URL
and one from the package outrider-dev. redis-cli reads the stream, in which each parcel's scans must
first appear as 1, 2, 3 and so on, up to the count in the service's own table.

The short form has each kind of fault once, and installs the library of the build under test. So
does the form `bad_days`, with default timeouts. There a load balancer sends requests by the
example's own health checks, and none may be refused.
"""

import collections
import contextlib
import itertools
import time

import pytest

from support import cleanup
from support.packaging import embedded_library, order_service
from support.packaging.client_project import run, working_tree_repository
from support.packaging.debian_package import DebianPackage
from support.packaging.portable_build import dev_in_turn
from support.paths import BUILD
from support.proofs import Progress, say
from support.rigs.parcel_days import BadDays
from support.rigs.parcel_site import PARCELS_PER_REQUEST, SOURCE, ParcelSite

SEED = 1
FAULTS = (
    ParcelSite.kill_the_active_service,
    ParcelSite.kill_both_services,
    ParcelSite.stop_the_active_service,
    ParcelSite.freeze_until_the_standby_takes_over,
    ParcelSite.lose_the_slot,
    ParcelSite.restart_the_database,
    ParcelSite.kill_redis,
    ParcelSite.let_redis_refuse_entries,
    ParcelSite.let_redis_stop_syncing,
    ParcelSite.freeze_redis,
)


def build(*flags):
    return order_service.build(*flags, source=SOURCE) / "parcel_service"


def from_git_url():
    """The package has the optimised library, so this one is of the kind that compiles fastest."""
    return build(
        f"-DOUTRIDER_URL={working_tree_repository()}",
        "-DOUTRIDER_COMMIT=main",
        "-DOUTRIDER_EMBEDDED_CMAKE_ARGS=-DCMAKE_BUILD_TYPE=None",
    )


def from_package():
    dev_in_turn("build", "ship-embedded")
    folder = cleanup.temporary_directory("outrider-package-")
    package = DebianPackage(folder, BUILD / "ship-embedded/lib/liboutrider-embedded.so")
    run("dpkg-deb", "--extract", package.dev, f"{folder}/files")
    return build(f"-DCMAKE_PREFIX_PATH={folder}/files/usr")


def suffer(site, events, count):
    faults = list(itertools.islice(itertools.cycle(FAULTS), count))
    site.dice.shuffle(faults)
    progress = Progress("faults", count)
    for number, fault in enumerate(faults, 1):
        # A fault can cost requests, so each round makes up for the one before.
        site.wait_for_answers()
        due = events * number // count - site.committed()
        # A service's first request after a restart of the database finds its connection dead.
        site.scan_until_entries_arrive(max(due, 4 * PARCELS_PER_REQUEST))
        time.sleep(site.dice.uniform(0, 0.05))
        fault(site)
        progress(number)
    site.wait_for_answers()
    while (due := events - site.committed()) > 0:
        site.scan(due)
        site.wait_for_answers()
    return collections.Counter(fault.__name__.replace("_", " ") for fault in faults)


def run_site(programs, events, count):
    began = time.monotonic()
    with contextlib.ExitStack() as stack:
        site = ParcelSite(stack, programs, SEED)
        faults = suffer(site, events, count)
        arrived, repeats = site.judge()
        assert arrived >= events
        assert "HANDLER_TIMEOUT" in site.logs(), "no handler has hung"
    say(", ".join(f"{times} x {name}" for name, times in sorted(faults.items())))
    say(
        f"{count} faults in {time.monotonic() - began:.0f} s: {arrived:,} events, none lost, all"
        f" first in their key's order; {repeats:,} repeats; no dead letter"
    )


def run_bad_days(program):
    began = time.monotonic()
    with contextlib.ExitStack() as stack:
        site = ParcelSite(stack, [program, program], SEED, sets=())
        files = [service.file.read_text() for service in site.services]
        days = BadDays(site)
        with days.balancer as balancer:
            days.redis_is_down()
            days.the_password_is_rotated()
            days.deployments_while_a_key_waits()
            days.the_slot_is_lost_and_a_sent_row_purged()
        site.wait_for_answers()
        days.wait_until_all_is_well()
        arrived, repeats = site.judge()
        assert balancer.complaints == []
        assert arrived == balancer.events
        assert [service.file.read_text() for service in site.services] == files
    say(
        f"4 incidents in {time.monotonic() - began:.0f} s: {balancer.requests:,} requests, none"
        f" refused; {balancer.probes:,} health checks, none failed; {arrived:,} events, none lost,"
        f" all first in their key's order; {repeats:,} repeats; no file edited"
    )


@pytest.mark.parametrize(
    "form", ["short", "bad_days", pytest.param("long", marks=pytest.mark.full)]
)
def prove(form):
    if form == "long":
        run_site([from_git_url(), from_package()], 100_000, 100)
        return
    program = build(f"-DCMAKE_PREFIX_PATH={embedded_library.installed()}")
    if form == "short":
        run_site([program, program], 3_000, len(FAULTS))
    else:
        run_bad_days(program)
