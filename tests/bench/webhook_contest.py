"""The webhook's part of ./dev bench sinks: ratios within one run, and memory through an outage."""

import collections
import contextlib
import dataclasses
import http.client
import statistics
import time

from audit.report import machine, markdown, today
from bench import docs
from bench.sink_runs import BARE, DEBEZIUM, OUTRIDER, PEAK_MB_MAX, all_hold, watch
from bench.sink_stage import BareClient
from bench.stage import KEYS
from support import cleanup
from support.debezium import debezium_server
from support.process import start_server
from support.servers.webhook_receiver import SECRET

ROWS = 100_000
REQUESTS = 32  # The default of webhook.requests_max.
DELAY_MS = 20
FAILING_KEY = 7
OUTAGE_S = 15
OF_BARE_MIN = 0.7
OF_SOUND_MIN = 0.8
OF_DEBEZIUM_MIN = 20
OF_UNBATCHED_MIN = 50


@dataclasses.dataclass(frozen=True)
class Case:
    """`share` of the backlog is timed, so that a slow case takes no longer than a fast one."""

    sender: str
    delay_ms: int = 0
    share: float = 1
    mode: str = "sound"  # As webhook_receiver.cc names them.
    keys: int = KEYS
    batch: int = 1

    def __str__(self):
        remarks = {
            "picky endpoint": self.mode == "picky",
            "after an outage": self.mode == "down",
            "one key": self.keys == 1,
            f"batches of {self.batch}": self.batch > 1,
        }
        return ", ".join([self.sender, *(text for text, applies in remarks.items() if applies)])

    def is_accepted(self, number):
        refused = number % KEYS == FAILING_KEY or (number + number // KEYS) % 100 == 0
        return self.mode != "picky" or not refused


FAST, FAST_BARE, FAST_PICKY = Case(OUTRIDER), Case(BARE), Case(OUTRIDER, mode="picky")
SLOW, SLOW_BARE = Case(OUTRIDER, DELAY_MS, 0.06), Case(BARE, DELAY_MS, 0.06)
# More events than the relay's window holds, which the failing key must not fill.
SLOW_PICKY = Case(OUTRIDER, DELAY_MS, 0.3, "picky")
SLOW_DEBEZIUM = Case(DEBEZIUM, DELAY_MS, 0.004)
HOT = Case(OUTRIDER, DELAY_MS, 0.002, keys=1)
HOT_BATCHED = Case(OUTRIDER, DELAY_MS, 0.2, keys=1, batch=100)
OUTAGE = Case(OUTRIDER, mode="down")


class Endpoint:
    """webhook_receiver for one run, and each contestant's settings for it."""

    def __init__(self, programs, case):
        self._case = case
        self._port = cleanup.free_port()
        self.url = f"http://127.0.0.1:{self._port}/events"
        command = [programs / "webhook_receiver", self._port, case.delay_ms, case.mode]
        self.server = start_server([str(word) for word in command])
        cleanup.wait_until(self._listens, 30, "the endpoint")

    def close(self):
        self.server.kill()
        self.server.wait()

    def get(self, path):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self._port)) as connection:
            connection.request("GET", path)
            return connection.getresponse().read().decode()

    def count(self):
        return int(self.get("/count"))

    def section(self):
        case, webhook = self._case, {"url": self.url, "secret": SECRET}
        more = {}
        if case.batch > 1:
            webhook["batch_events_max"] = case.batch
        if case.mode == "picky":
            more["dead_letters"] = {"burst": 1_000_000}
        if case.keys == 1:
            columns = {"aggregate_id": "aggregate_type"}  # It is the same in all rows.
            more["outbox"] = {"tables": ["public.outbox"], "columns": columns}
        return {"webhook": webhook, **more}

    def server_keys(self):
        login = {
            "authentication.type": "standard-webhooks",
            "authentication.webhook.secret": SECRET,
        }
        return debezium_server.sink("http", {"url": self.url, **login})

    def _listens(self):
        with contextlib.suppress(ConnectionRefusedError):
            return self.count() == 0
        return False


def audit(case, numbers, rows):
    """Each key's events have come in their order, once each, and without a gap."""
    due = collections.defaultdict(collections.deque)
    for number in filter(case.is_accepted, range(1, rows + 1)):
        due[number % case.keys].append(number)
    for number in numbers:
        waiting = due[number % case.keys]
        if not waiting or waiting.popleft() != number:
            raise RuntimeError(f"{case}: the audit found event {number} out of turn")


class Contest:
    """Collects `runs`, which is {Case: its Figures}."""

    def __init__(self, stage):
        self._stage = stage
        self._headers = None
        self.rows = 0
        self.runs = collections.defaultdict(list)
        self.restarts = 0

    def write(self, rows, per_transaction=1):
        self.rows = rows
        self._stage.write(rows, per_transaction)

    def rate(self, case):
        return statistics.median(run.rate for run in self.runs[case])

    def run(self, case):
        timed = max(50, round(self.rows * case.share))
        with contextlib.closing(Endpoint(self._stage.programs, case)) as endpoint:
            with self._start(case, endpoint, timed) as sender:
                if case.mode == "down":
                    cleanup.wait_until(lambda: endpoint.get("/head"), 60, "the first request")
                    time.sleep(OUTAGE_S)
                    endpoint.get("/up")
                figures = watch(sender, endpoint, sum(map(case.is_accepted, range(1, timed + 1))))
            audit(case, map(int, endpoint.get("/numbers").split()), self.rows)
            self._headers = self._headers or _copied_headers(endpoint.get("/head"))
        told = f"{figures.rate:,.0f} events/s, {figures.peak_mb:.0f} MB"
        if case.mode == "picky":
            self.restarts += self._stage.stream_starts() - 1
            told += f", {self._stage.dead_letters():,} dead letters"
        print(f"  {case}, {case.delay_ms} ms: {told}", flush=True)
        self.runs[case].append(figures)

    def _start(self, case, endpoint, rows):
        if case.sender == BARE:
            program = self._stage.programs / "webhook_limit"
            return BareClient(program, endpoint.url, rows, REQUESTS, *self._headers)
        return (self._stage.outrider if case.sender == OUTRIDER else self._stage.debezium)(endpoint)


def _copied_headers(head):
    """The relay's, for the bare client. An empty header keeps libcurl from adding its own."""
    lines = head.split("\r\n")[1:]
    own = [line for line in lines if not line.lower().startswith(("host:", "content-length:"))]
    return [*own, *([] if "\naccept:" in head.lower() else ["Accept:"])]


def _table(contest):
    rows = [["Sender", "Delay, ms", "Events/s", "Range", "Peak MB", "CPU µs/event"]]
    for case, runs in sorted(contest.runs.items(), key=lambda each: each[0].delay_ms):
        rates = sorted(run.rate for run in runs)
        rows.append(
            [
                str(case),
                str(case.delay_ms),
                f"{contest.rate(case):,.0f}",
                f"{rates[0]:,.0f} to {rates[-1]:,.0f}" if len(runs) > 1 else "one run",
                f"{max(run.peak_mb for run in runs):,.0f}",
                f"{statistics.median(run.cpu_us for run in runs):,.0f}",
            ]
        )
    return rows


def _lines(contest):
    """{line: whether it holds}"""
    lines = {}
    for ours, other, least, text in (
        (FAST, FAST_BARE, OF_BARE_MIN, "the bare client"),
        (SLOW, SLOW_BARE, OF_BARE_MIN, "the bare client, delayed"),
        (SLOW, SLOW_DEBEZIUM, OF_DEBEZIUM_MIN, "Debezium Server, delayed"),
        (FAST_PICKY, FAST, OF_SOUND_MIN, "its own rate, if picky"),
        (SLOW_PICKY, SLOW, OF_SOUND_MIN, "its own rate, if picky and delayed"),
        (HOT_BATCHED, HOT, OF_UNBATCHED_MIN, "one key's rate, by batches"),
    ):
        ratio = contest.rate(ours) / contest.rate(other)
        lines[f"{ratio:.2f} × {text} (at least {least})"] = ratio >= least
    lines[f"{contest.restarts} restarts of the replication stream, if picky"] = not contest.restarts
    peak = contest.runs[OUTAGE][0].peak_mb
    waiting = f"an outage of {OUTAGE_S} s with {contest.rows:,} events waiting"
    lines[f"{peak:.0f} MB through {waiting} (at most {PEAK_MB_MAX})"] = peak <= PEAK_MB_MAX
    return lines


def compare(stage, rows, asked):
    print(f"\nAn HTTP endpoint; {rows:,} events over {KEYS:,} keys", flush=True)
    contest = Contest(stage)
    contest.write(rows)
    turns = [FAST, FAST_BARE, FAST_PICKY, SLOW, SLOW_BARE]
    for _ in range(asked.rounds):
        for case in turns:
            contest.run(case)
        turns.reverse()
    for case in (SLOW_PICKY, SLOW_DEBEZIUM, HOT, HOT_BATCHED):
        contest.run(case)
    contest.write(10 * rows, per_transaction=10)
    contest.run(OUTAGE)
    table, lines = _table(contest), _lines(contest)
    print(f"\n{markdown(table)}\n")
    if asked.write_docs:
        brief = markdown(docs.columns(table, "Sender", "Delay, ms", "Events/s", "Peak MB"))
        docs.write_section("webhook", f"{today()}, {machine()}.\n\n{brief}\n")
        print(f"{docs.PATH} is written")
    return all_hold(lines)
