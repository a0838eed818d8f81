"""Scenarios: what is done with each contestant, and the figures that come out of it.

Each has prepare(stage), once, which returns what is in the way, and run(stage, contestant), which
returns the figures of one run or raises BrokenContestant. Rates are the broker's append times, from the first record to the last; a
reader has the times of its first and last bytes instead. CPU counts from the first record on, so a
virtual machine's own start is not in it; the database's is all of it.
"""

import contextlib
import dataclasses
import time

from bench.contestants import BrokenContestant, Run, find
from bench.goals import RELEASED
from bench.shapes import LOOPBACK, Shape
from bench.stage import KEYS, DataSet, judged

WARM_UP_S = 2  # For connections and look-ups; virtual machines are warm already.
CEILING_P99_MS = 100
CEILING_RATES = (2_500, 5_000, 7_500, 10_000, 12_500, 15_000, 20_000, 30_000)
MESSAGE_BYTES = 4 * 1024 * 1024


@dataclasses.dataclass(frozen=True)
class Scenario:
    """name is that of the JSON, title what a reader sees."""

    name: str
    title: str
    shape: Shape = dataclasses.field(default=LOOPBACK, kw_only=True)

    def prepare(self, stage):
        """Nothing, unless the scenario needs rows."""
        stage.drop_data()

    @contextlib.contextmanager
    def contestant(self, stage, contestant, from_data, message_bytes=None):
        """(run, slot, topics) of a started contestant; all is gone afterwards."""
        slot = stage.slot(contestant.plugin, from_data, contestant.receipts)
        prefix, topics = stage.topics(slot, message_bytes)
        environment = stage.environment(contestant.plugin, slot, prefix)
        resident, own = None, {}
        if contestant.resident:
            resident, own = stage.residents.wake(contestant, environment)
        try:
            with Run(contestant, {**environment, **own}, lambda: stage.sessions(slot),
                     stage.kafka.pid, resident) as run:
                yield run, slot, topics
        finally:
            stage.residents.rest(contestant)
            stage.remove(slot, [*topics, prefix + "positions"])


@dataclasses.dataclass(frozen=True)
class Drain(Scenario):
    """A backlog that was written before the contestant starts."""

    data: DataSet

    def prepare(self, stage):
        return stage.write(self.data)

    def run(self, stage, contestant):
        with self.contestant(stage, contestant, True, MESSAGE_BYTES) as (run, slot, topics):
            if contestant.kind == "reader":
                return self._read(run)
            stage.wait_records(run, topics, stage.rows)
            drained = time.monotonic()  # From here on the broker works for the audit.
            found = stage.audit(stage.first, stage.rows, topics)
            stage.check_receipts(contestant, slot, stage.rows)
            run.sampler.wait_for_quiet_server()
        whole = run.sampler.used()
        used = run.sampler.used(monotonic(found["first_ms"]), drained)._replace(
            walsender=whole.walsender, server=whole.server)
        seconds = max(1, found["last_ms"] - found["first_ms"]) / 1000
        return {**self._figures(seconds, run), **used.per_million(stage.rows),
                "start_s": found["first_ms"] / 1000 - run.started_at,
                "total_s": found["last_ms"] / 1000 - run.started_at,
                "middle_per_s": 0.8 * stage.rows / max(0.001, found["middle_ms"] / 1000),
                "duplicates": found["duplicates"], "wal_bytes": stage.wal_bytes_per_row}

    def _read(self, run):
        first, last, said = run.throw_away()
        if said[-2:-1] == ["rows"] and int(said[-1]) != self.data.rows:
            raise BrokenContestant(f"read {said[-1]} rows of {self.data.rows}")
        used = run.sampler.used().per_million(self.data.rows)
        return {**self._figures(max(0.001, last - first), run),
                **{name: used[name] for name in ("cpu_s_per_million", "walsender_s_per_million")}}

    def _figures(self, seconds, run):
        return {"rows_per_s": self.data.rows / seconds, "seconds": seconds,
                "peak_mb": run.sampler.peak_kb() / 1024}


@dataclasses.dataclass(frozen=True)
class Steady(Scenario):
    """Events at a steady rate, which are timed after a warm-up.

    `sudden`: a quiet stream comes first, and the slowest event of the warm-up is a figure too. That
    stream has an event for each key, so that connections are open and partitions are in use.
    """

    rate: int
    seconds: int
    transaction_rows: int
    sudden: bool = dataclasses.field(default=False, kw_only=True)

    def timed(self, stage, topics, probe):
        """The probe's findings."""
        return measure(stage, topics, self.rate, self.seconds, WARM_UP_S, self.transaction_rows,
                       KEYS if self.sudden else 0, probe)

    def onset(self, found):
        return {"onset_ms": found["onset_ms"]} if self.sudden else {}


@dataclasses.dataclass(frozen=True)
class Live(Steady):
    """Each event is timed from the return of its commit to a consumer."""

    def run(self, stage, contestant):
        with self.contestant(stage, contestant, False) as (run, slot, topics):
            stage.wait_streaming(run, slot)
            found = self.timed(stage, topics, "live")
            ended = time.monotonic()
            run.check()
            run.sampler.end()
            used = run.sampler.used(ended - self.seconds, ended)
            return {**latency(found), **self.onset(found),
                    **used.per_million(self.rate * self.seconds),
                    "peak_mb": run.sampler.peak_kb() / 1024}


@dataclasses.dataclass(frozen=True)
class Paired(Scenario):
    """As Live, while the last release relays the same rows from a slot of its own.

    A machine's speed drifts between runs by more than a regression that matters. Two relays at the
    same time meet the same machine, and the release beside itself shows what the order costs.
    """

    rate: int
    seconds: int

    def run(self, stage, contestant):
        with (self.contestant(stage, contestant, False) as (run, slot, topics),
              self.contestant(stage, find()[RELEASED], False) as (other, other_slot, other_topics)):
            stage.wait_streaming(run, slot)
            stage.wait_streaming(other, other_slot)
            measure(stage, topics, self.rate, self.seconds, WARM_UP_S)
            ended = time.monotonic()
            stage.wait_records(other, other_topics, self.rate * (self.seconds + WARM_UP_S))
            run.check()
            own, theirs = (one.sampler.used(ended - self.seconds, ended)[0] for one in (run, other))
            return {"cpu_to_released": own / theirs}


@dataclasses.dataclass(frozen=True)
class PairedDrain(Drain):
    """As Paired, for a backlog. All CPU time counts, from the start of each process."""

    def run(self, stage, contestant):
        with (self.contestant(stage, contestant, True) as (run, slot, topics),
              self.contestant(stage, find()[RELEASED], True) as (other, other_slot, other_topics)):
            both = ((run, topics), (other, other_topics))
            for one, its_topics in both:
                stage.wait_records(one, its_topics, stage.rows)
                one.sampler.end()
            for _one, its_topics in both:
                stage.audit(stage.first, stage.rows, its_topics)
            for one, its_slot in ((run, slot), (other, other_slot)):
                stage.check_receipts(one.contestant, its_slot, stage.rows)
            return {"cpu_to_released": run.sampler.used()[0] / other.sampler.used()[0]}


@dataclasses.dataclass(frozen=True)
class Ceiling(Scenario):
    """The highest of some steady rates at which p99 stays under 100 ms."""

    seconds: int

    def run(self, stage, contestant):
        best = {"ceiling_per_s": 0}
        with self.contestant(stage, contestant, False) as (run, slot, topics):
            stage.wait_streaming(run, slot)
            measure(stage, topics, CEILING_RATES[0], WARM_UP_S, WARM_UP_S)  # Not counted.
            for rate in CEILING_RATES:
                found = latency(measure(stage, topics, rate, self.seconds, WARM_UP_S))
                # The machine cannot write so much: that says nothing of the relay.
                reached = found["written_per_s"] >= 0.95 * rate
                if not reached or found["p99_ms"] >= CEILING_P99_MS:
                    best.update(next_written_per_s=found["written_per_s"],
                                next_p99_ms=found["p99_ms"])
                    break
                best = {"ceiling_per_s": rate, "p99_ms": found["p99_ms"]}
            return {**best, "peak_mb": run.sampler.peak_kb() / 1024}


def monotonic(wall_ms):
    """A moment of the broker's clock, which is this machine's, as time.monotonic has it."""
    return wall_ms / 1000 - time.time() + time.monotonic()


def measure(stage, topics, rate, seconds, warm_up_s, transaction_rows=1, lead_in=0, probe="live"):
    """The probe's findings for events at that rate, after a warm-up."""
    warm_up = lead_in + rate * warm_up_s
    count = warm_up + rate * seconds
    first = stage.take_numbers(count)
    return judged(stage.probe(probe, first, count, topics, rate=rate, warm_up=warm_up,
                              lead_in=lead_in, transaction_rows=transaction_rows))


def latency(found):
    names = ("p50_ms", "p95_ms", "p99_ms", "p999_ms", "appended_p50_ms", "written_per_s", "duplicates")
    return {name: found[name] for name in names}


@dataclasses.dataclass(frozen=True)
class Start(Scenario):
    """From starting the process to the first record in Kafka; the row has been waiting."""

    def prepare(self, stage):
        return stage.write(DataSet(rows=1))

    def run(self, stage, contestant):
        with self.contestant(stage, contestant.cold(), True) as (run, _slot, topics):
            stage.wait_records(run, topics, 1)
            found = stage.audit(stage.first, 1, topics)
            return {"start_ms": found["first_ms"] - run.started_at * 1000}


@dataclasses.dataclass(frozen=True)
class Idle(Scenario):
    """Nothing to do."""

    seconds: int

    def run(self, stage, contestant):
        with self.contestant(stage, contestant, False) as (run, slot, _topics):
            stage.wait_streaming(run, slot)
            time.sleep(3)
            began = time.monotonic()
            time.sleep(self.seconds)
            run.check()
            run.sampler.end()
            used = run.sampler.used(began)
            return {"cpu_percent": 100 * used.relay / self.seconds,
                    "server_percent": 100 * used.server / self.seconds,
                    "peak_mb": run.sampler.peak_kb() / 1024}


@dataclasses.dataclass(frozen=True)
class Outage(Scenario):
    """The broker is away while the application goes on writing; then everything is caught up."""

    rate: int
    seconds: int

    def run(self, stage, contestant):
        count = self.rate * self.seconds
        with self.contestant(stage, contestant, False) as (run, slot, topics):
            stage.wait_streaming(run, slot)
            first = stage.take_numbers(count)
            # A relay that does not know its topics yet would hold one row, not all that it can.
            known = len(topics)
            stage.probe("write", first, known, topics, rate=self.rate)
            stage.wait_records(run, topics, known)
            stage.kafka.stop()
            try:
                stage.probe("write", first + known, count - known, topics, rate=self.rate)
                during = run.sampler.peak_kb() / 1024
            finally:
                stage.kafka.start()
            back_ms = time.time() * 1000
            stage.wait_records(run, topics, count)
            found = stage.audit(first, count, topics)
            run.sampler.end()
            return {"catch_up_s": (found["last_ms"] - back_ms) / 1000,
                    "peak_mb": run.sampler.peak_kb() / 1024, "outage_peak_mb": during,
                    "duplicates": found["duplicates"]}
