"""An outbox with days of delivered rows, and what a command costs on it."""

import dataclasses
import os
import subprocess
import tempfile
import time
from pathlib import Path

from bench.receipt_stage import ReceiptStage
from support.cleanup import wait_until
from support.rigs.relay import binary, environment

DAYS = 6
_TRANSACTION_ROWS = 10_000
#: Records get their rows' times, as if those days had really passed.
_OVER = {"outbox": {"columns": {"timestamp": "created_at"}}, "dead_letters": {"burst": 1_000_000}}
_KEEP = {"retention.ms": -1, "max.message.bytes": 1_000_000}


@dataclasses.dataclass(frozen=True)
class Cost:
    seconds: float
    cpu_s: float  # Of the command, the relay and PostgreSQL.
    broker_bytes: int
    output: str


def _ticks(pid, with_ended_children=False):
    try:
        fields = Path(f"/proc/{pid}/stat").read_text(encoding="ascii").rpartition(")")[2].split()
    except OSError:
        return 0
    return sum(map(int, fields[11 : 15 if with_ended_children else 13]))


def bytes_written_by(pid):
    """For a broker that only serves consumers, this is what it has sent to them."""
    lines = Path(f"/proc/{pid}/io").read_text(encoding="ascii").splitlines()
    return int(dict(line.split(": ") for line in lines)["wchar"])


class CommandStage(ReceiptStage):
    def __init__(self, cluster, kafka, tables=1):
        super().__init__(cluster, kafka)
        kafka.admin.alter_topic(self.topic, _KEEP)
        self.tables = ["outbox", *(f"outbox_{n}" for n in range(1, tables))]
        for table in self.tables[1:]:
            self.sql(f"CREATE TABLE {table} (LIKE outbox INCLUDING ALL)")
        # The dry run asks for it, and no relay cleans up here.
        self.sql(f"GRANT DELETE ON ALL TABLES IN SCHEMA public TO {self.slot}")
        self.configure(_OVER)
        if tables > 1:
            self.configure({"outbox": {"tables": ["public.outbox", "public.outbox_*"]}})

    def write_days(self, rows):
        """The rows end a quarter of an hour ago, and go to the tables in turn."""
        step = min(_TRANSACTION_ROWS, rows // len(self.tables))
        for turn, first in enumerate(range(0, rows, step)):
            age = f"interval '15 minutes' + ({rows} - n) * interval '{DAYS} days' / {rows}"
            table = self.tables[turn % len(self.tables)]
            self.write_rows(first + 1, min(first + step, rows), f"now() - ({age})", table)

    def write_rows(self, first, last, created_at="now()", table="outbox", key="n % 1000", size=160):
        self.sql(
            f"INSERT INTO {table} (aggregate_type, aggregate_id, event_type, created_at, payload)"
            f" SELECT 'order', {key}, 'made', {created_at},"
            f" jsonb_build_array(n, md5(n::text), repeat('x', {size}))"
            f" FROM generate_series({first}, {last}) n"
        )

    def _cpu_s(self):
        """An ended child's time goes to its parent, so a session or a relay may end meanwhile."""
        postmaster, *children = self.cluster.pids()
        ticks = _ticks(postmaster, with_ended_children=True) + sum(map(_ticks, children))
        ticks += _ticks(self.relay.pid) if self.relay.running() else 0
        own = os.times()
        return ticks / os.sysconf("SC_CLK_TCK") + own.children_user + own.children_system

    def _settled_cpu_s(self):
        """A session that ends during a reading would count twice, or not at all."""

        def reading():
            before = self.cluster.pids()
            cpu_s = self._cpu_s()
            return [cpu_s] if self.cluster.pids() == before else None

        return wait_until(reading, 30, "the server's sessions to settle", 0.01)[0]

    def cost(self, action):
        cpu_s, sent, began = (
            self._settled_cpu_s(),
            bytes_written_by(self.kafka.pid),
            time.monotonic(),
        )
        output = action()
        seconds = time.monotonic() - began
        sent = bytes_written_by(self.kafka.pid) - sent
        return Cost(seconds, self._settled_cpu_s() - cpu_s, sent, output)

    def command(self, *words, codes=(0,)):
        def run():
            with tempfile.TemporaryFile("w+") as output:
                code = subprocess.run(
                    [binary(), *words, "-c", self.relay.config_path],
                    stdin=subprocess.DEVNULL,
                    stdout=output,
                    stderr=output,
                    env=environment(),
                    timeout=1_800,
                    check=False,
                ).returncode
                output.seek(0)
                text = output.read()
            assert code in codes, f"{words} ended with {code}: {text[-3000:]}"
            return text

        return self.cost(run)
