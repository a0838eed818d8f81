"""A switchover to a new copy of the slot loses nothing silently, and after check 36 nothing.

Each case has two new pipelines, with two relays and three overlapping writers each. One is the
README's, and must deliver every event in order. The other deletes its rows at once, so its events
must arrive or lie in a reported gap. The long form runs every combination on PostgreSQL 15 and 17.
"""

import contextlib
import dataclasses
import itertools
import time

import psycopg2

from support.proofs import say
from support.rigs.copied_slots import SwitchingBank, open_transaction
from support.rigs.matrix_site import KafkaDestination
from support.servers.kafka_broker import shared_broker
from support.servers.patroni import PatroniCluster
from support.servers.postgres_majors import INSTALLED, bin_dir_with_tools

#: The manual promises this for a cluster with writes and without a long transaction.
SAFE_AFTER_S_MAX = 60
_LINGER_S = 0.1


@dataclasses.dataclass(frozen=True)
class Case:
    has_old_transaction: bool = False
    has_second_slot: bool = False
    stops_relays: bool = False
    awaits_check: bool = False

    def __str__(self):
        names = [name for name, value in dataclasses.asdict(self).items() if value]
        return ", ".join(names).replace("_", " ") or "plain"


def prove(short):
    if short:
        _run_cases(INSTALLED, [Case(has_old_transaction=True, stops_relays=True)])
        return
    hasty = [Case(*flags) for flags in itertools.product((False, True), repeat=3)]
    patient = [Case(False, stops, stops, awaits_check=True) for stops in (False, True)]
    for major in (15, 17):
        _run_cases(major, hasty + patient)


def _cluster_of(major):
    return PatroniCluster(None if major == INSTALLED else bin_dir_with_tools(major))


def _run_cases(major, cases):
    with shared_broker() as kafka, _cluster_of(major) as cluster:
        for case in cases:
            with contextlib.ExitStack() as stack:
                say(f"PostgreSQL {major}, {case}: {_Switchover(stack, cluster, kafka, case).run()}")


class _Switchover:
    def __init__(self, stack, cluster, kafka, case):
        self._stack, self._cluster, self._case = stack, cluster, case
        self._destination = KafkaDestination(kafka)
        self._banks = []

    def run(self):
        cluster, case = self._cluster, self._case
        if case.has_second_slot:
            other = self._add_banks(False)
            self._list_slots(other)
            self._await_check(other, hurries=True)
        kept, deleted = banks = self._add_banks(False, True)
        if case.has_old_transaction:
            self._stack.enter_context(open_transaction(psycopg2.connect(cluster.dsn())))
        self._renew_restart_positions(banks)
        if case.stops_relays and not case.awaits_check:
            for bank in banks:
                bank.stop()
        self._list_slots(banks)
        waited = f" after {self._await_check(banks):.0f} s" if case.awaits_check else ""
        for bank in banks:
            if case.stops_relays:
                bank.stop()
            bank.wait_booked(20)
        check = deleted.check(36)
        verdict = check["verdict"]
        cluster.switchover(cluster.replicas()[0])
        for bank in banks:
            bank.start().wait_booked(20)
        outcome = self._audit(kept, deleted)
        assert verdict == "fail" or not outcome["lost"], f"events were lost after {check}"
        # Another slot's copy may have saved the very snapshot that this one needs.
        is_unsafe = case.has_old_transaction and case.stops_relays and not case.has_second_slot
        assert verdict == "fail" or not is_unsafe, check
        self._remove_banks()
        return f"check 36: {verdict}{waited}; " + ", ".join(f"{n} {k}" for k, n in outcome.items())

    def _audit(self, kept, deleted):
        lost = deleted.give_up_gap() if deleted.stops() else deleted.lost()
        repeats = kept.audit()
        assert "SERVER_RESTORED" not in kept.log() + deleted.log()
        return {
            "deleted events": len(deleted.booked()),
            "lost": len(lost),
            "kept events in order": len(kept.booked()),
            "recoveries": kept.recoveries(),
            "repeats": repeats,
        }

    def _add_banks(self, *deletes):
        """Patroni stays paused, or it would drop the slots before they are listed."""
        cluster = self._cluster
        self._await_replicas()
        cluster.shell("patronictl pause --wait")
        options = {"linger_s": _LINGER_S, "wait_for_replay": cluster.wait_for_replay}
        banks = [
            SwitchingBank(cluster.server(), self._destination, deletes=each, **options)
            for each in deletes
        ]
        for bank in banks:
            self._banks.append(self._stack.enter_context(bank).start().start_writers())
        return banks

    def _renew_restart_positions(self, banks):
        """A new slot restarts where it was made, at which no writer had begun."""
        first = {bank: bank.slot("restart_lsn") for bank in banks}

        def have_moved():
            self._cluster.primary().query("CHECKPOINT")
            return all(bank.slot("restart_lsn") != first[bank] for bank in banks)

        self._cluster.wait(have_moved, "new restart positions", interval_s=1)

    def _list_slots(self, banks):
        cluster = self._cluster
        for bank in banks:
            cluster.shell(bank.check(36)["fix"]["text"])
        cluster.shell("patronictl resume --wait")
        names = {bank.name for bank in banks}
        for node in cluster.replicas():
            cluster.wait(lambda n=node: n.catalog_xmins().keys() >= names, "the copies")
        self._await_replicas()

    def _await_replicas(self):
        for node in self._cluster.replicas():
            self._cluster.wait(node.is_streaming, f"{node.name} to stream")

    def _await_check(self, banks, hurries=False):
        """Returns the seconds until check 36 has passed."""
        began = time.monotonic()

        def passes():
            if hurries:
                self._cluster.primary().query("CHECKPOINT")
            return all(bank.check(36)["verdict"] == "pass" for bank in banks)

        self._cluster.wait(passes, "check 36", SAFE_AFTER_S_MAX, interval_s=2)
        return time.monotonic() - began

    def _remove_banks(self):
        """Patroni drops the slots that are no longer listed."""
        for bank in self._banks:
            bank.stop().stop_writers()
        self._cluster.shell("patronictl edit-config --force --set slots=null")
