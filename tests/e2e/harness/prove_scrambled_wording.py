"""With the prose of every message scrambled, exit codes, readiness and verdicts stay the same.

The long form builds such a relay, which takes about three minutes of CPU time. It then stages each
fault for the normal relay and for that one. TEST_SEED chooses other letters. The short form only
checks that the scrambler still fits the sources.
"""

import contextlib
import json
import os
import random
import shutil
import subprocess
from pathlib import Path

from support import cleanup, scrambler
from support.cleanup import wait_until
from support.downloads import released
from support.paths import CHECKOUT
from support.proofs import say
from support.rigs.published import InitRig, plain
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL, EXIT_POISON, binary
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster

PATIENCE_S = 60
_SETTINGS = {
    "limits": {"stall_timeout_ms": 2_000},
    "kafka": {"topics": {"create": False}},
    "dead_letters": {"on_poison": "stop"},
}


def prove(short):
    texts, count = _scrambled_sources(random.Random(int(os.environ.get("TEST_SEED", "1"))))
    say(f"{count:,} texts are scrambled")
    if short:
        return
    programs = {"normal": binary(), "scrambled": _build(texts)}
    with KafkaBroker() as kafka, PostgresCluster() as cluster:
        kafka.create_topics(
            "outrider.positions", partitions=1, config={"cleanup.policy": "compact"}
        )
        wrong = [
            stage.__name__
            for stage, expected in _FAULTS
            if not _agree(stage, expected, programs, cluster, kafka)
        ]
    assert not wrong, f"verdicts differ: {wrong}"
    say(f"{len(_FAULTS)} faults have the same verdicts under both wordings")


def _scrambled_sources(chance):
    """Returns {path: text} of the C++ sources, and how many texts in them have changed."""
    texts, count = {}, 0
    for file in sorted([*CHECKOUT.glob("src/**/*.*"), *CHECKOUT.glob("include/**/*.h")]):
        if file.suffix not in (".cc", ".h"):
            continue
        path, text = str(file.relative_to(CHECKOUT)), file.read_text(encoding="utf-8")
        texts[path], changed = scrambler.scrambled(text, path, chance)
        count += changed
    for path, phrases in scrambler.FOREIGN.items():
        gone = [one for one in scrambler.literals(phrases) if one not in texts[path]]
        assert not gone, f"{path} no longer looks for {gone}"
    assert '" may be missing in "' not in texts["src/relay/slot_judge.cc"]
    return texts, count


def _build(texts):
    folder = Path(cleanup.temporary_directory("outrider-scrambled-"))
    source = folder / "source"
    listing = ["git", "-C", CHECKOUT, "ls-files", "--cached", "--others", "--exclude-standard"]
    for path in subprocess.check_output(listing, text=True).splitlines():
        if (CHECKOUT / path).is_file():
            (source / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(CHECKOUT / path, source / path)
    for path, text in texts.items():
        (source / path).write_text(text, encoding="utf-8")
    released.build_unoptimised(source, folder / "outrider")
    return str(folder / "outrider")


def _agree(stage, expected, programs, cluster, kafka):
    verdicts, causes = {}, {}
    for wording, program in programs.items():
        with contextlib.closing(_Stage(cluster, kafka, program)) as r:
            stage(r)
            verdicts[wording], causes[wording] = r.verdict(expected)
            assert ("outrider starts" in r.relay.log_text()) == (wording == "normal")
    agree = verdicts["normal"] == verdicts["scrambled"]
    say(f"{stage.__name__.strip('_')}: {verdicts['normal'] if agree else verdicts}")
    say(f"    {causes['scrambled'][:90]}")
    return agree and expected.items() <= verdicts["normal"].items()


class _Stage(InitRig):
    """`program` is the relay. The commands around it are the normal ones."""

    def __init__(self, cluster, kafka, program):
        cluster.start()
        super().__init__(cluster, kafka, plain(), over=_SETTINGS)
        self._tell = False
        self.program = program
        self.undo = contextlib.ExitStack()
        self.init()

    def close(self):
        self.relay.kill()
        self.undo.close()
        super().close()

    def launch(self):
        self.start(wait_ready=False, program=self.program)

    def relay_a_row(self):
        self.start(timeout_s=PATIENCE_S, program=self.program).write("1")
        self.wait_confirmed(PATIENCE_S)
        return self

    def verdict(self, expected):
        """Waits for the expected verdict, and returns the last one seen with its message."""
        seen = {}, ""

        def reached():
            nonlocal seen
            seen = self._look() or seen
            return expected.items() <= seen[0].items()

        with contextlib.suppress(TimeoutError):
            wait_until(reached, PATIENCE_S, "the verdict", 0.2)
        return seen

    def _look(self):
        exit_code = self.relay.exit_code()
        if exit_code is None:
            readiness, (code, body) = self.relay.get("/readyz")[0], self.relay.get("/status")
            if code != 200:
                return None
        else:
            note = Path(self.relay.config["control"]["socket"] + ".exit")
            readiness, body = None, note.read_text(encoding="utf-8")
        (status,) = json.loads(body)["pipelines"]
        fault = status["fault"] or {}
        verdict = {"exit": exit_code, "readyz": readiness}
        verdict |= {name: fault.get(name) for name in ("state", "code", "side", "events")}
        verdict["gap"] = any(e["events_may_be_missing"] for e in status.get("recent_errors", ()))
        return verdict, status["message"]


# The faults ---------------------------------------------------------------------------------------


def _database_down_with_an_odd_name(r):
    folder = os.path.join(r.relay.directory, "certificates may be missing")
    r.configure({"source": {"dsn": f"host='{folder}' dbname=shop"}}).launch()


def _database_goes_down(r):
    r.relay_a_row().cluster.stop("immediate")


def _wrong_password(r):
    rules = Path(r.cluster.data_dir, "pg_hba.conf")
    before = rules.read_text(encoding="utf-8")
    r.undo.callback(r.cluster.reload)
    r.undo.callback(rules.write_text, before, encoding="utf-8")
    rules.write_text(f"host all {r.slot} all scram-sha-256\n{before}", encoding="utf-8")
    r.cluster.restart()
    r.configure({"source": {"dsn": r.cluster.dsn(r.dbname, r.slot) + " password=wrong"}}).launch()


def _missing_column(r):
    r.configure({"outbox": {"columns": {"payload": "body"}}}).launch()


def _broker_down(r):
    r.relay_a_row().kafka.kill()
    r.undo.callback(r.kafka.start)


def _broker_frozen(r):
    r.relay_a_row().kafka.freeze()
    r.undo.callback(r.kafka.thaw)
    r.write("2")


def _missing_topic(r):
    r.configure({"route": {"topic": ""}})
    r.start(timeout_s=PATIENCE_S, program=r.program).write("1")


def _poison_row(r):
    r.relay_a_row().write("x" * 1_500_000)


def _lost_slot(r):
    r.relay_a_row().stop()
    r.drop_slot()
    r.launch()


def _advance_slot(r):
    r.relay_a_row().stop()
    r.write("2")
    r.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_lsn())", (r.slot,))


def _gap(r):
    _advance_slot(r)
    r.launch()


def _accepted_gap(r):
    _advance_slot(r)
    r.configure({"delivery": {"on_slot_lost": "recreate"}}).launch()


def _table_left_the_publication(r):
    r.relay_a_row().stop()
    r.sql(f"ALTER PUBLICATION {r.slot} DROP TABLE outbox")
    r.write("2")
    r.launch()


def _slot_held_by_another_program(r):
    r.relay_a_row().stop()
    options = ["-o", "proto_version=1", "-o", f"publication_names={r.slot}", "-f", os.devnull]
    tool = os.path.join(r.cluster.bin_dir, "pg_recvlogical")
    holder = subprocess.Popen(
        [tool, "-d", r.cluster.dsn(r.dbname), "-S", r.slot, "--start", *options]
    )
    r.undo.callback(holder.wait)
    r.undo.callback(holder.kill)
    wait_until(lambda: r.slot_state()["active"], PATIENCE_S, "the slot to be held")
    r.launch()


def _waits(side, events, **more):
    return {"exit": None, "readyz": 503, "side": side, "events": events, **more}


_GAP = {"exit": EXIT_FATAL, "side": "database", "events": "may_be_missing"}
_FAULTS = [
    (_database_down_with_an_odd_name, _waits("database", "unknown")),
    (_database_goes_down, _waits("database", "unknown", code="")),
    (_wrong_password, {"exit": EXIT_CONFIGURATION, "code": "28P01", "side": "database"}),
    (_missing_column, {"exit": EXIT_CONFIGURATION, "side": "database", "events": "unknown"}),
    (_broker_down, _waits("kafka", "safe", code="_ALL_BROKERS_DOWN")),
    (_broker_frozen, _waits("kafka", "safe", code="REQUEST_TIMED_OUT")),
    (_missing_topic, _waits("kafka", "safe", code="UNKNOWN_TOPIC_OR_PART")),
    (_poison_row, {"exit": EXIT_POISON, "events": "unknown"}),
    (_lost_slot, {**_GAP, "code": "SLOT_MISSING"}),
    (_gap, {**_GAP, "code": "SLOT_ADVANCED"}),
    (_accepted_gap, {"readyz": 200, "state": None, "gap": True}),
    (_table_left_the_publication, {**_GAP, "exit": EXIT_CONFIGURATION}),
    (_slot_held_by_another_program, {"readyz": 503, "code": "SLOT_HELD", "side": "database"}),
]
