"""./dev bench commands: what each command costs that reads the outbox, its letters or Kafka.

The figures are CPU seconds of the command, the relay and PostgreSQL together, and the time taken.
Exit codes: 0 every line holds, 1 one does not.
"""

import argparse
import statistics
import sys
import time

from audit.report import machine, markdown, plain, today, versions
from bench import docs
from bench.command_stage import DAYS, CommandStage
from bench.sink_runs import all_hold
from support.cleanup import wait_until
from support.rigs.control import obeyed
from support.rigs.filled_outbox import fill_delivered, plain_join_sql
from support.rigs.relay import binary
from support.rigs.sending import COMPLETE
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster

MISSED = 100
ROWS_A_LETTER = 100
#: For so long the relay refuses by a topic's limit that it has just read.
LIMITS_TRUSTED_S = 2.5
NOTICEABLE_S = 4
REPAIR_RATIO_MAX = 1.5
READ_SHARE_MAX = 1 / 20
JOIN = "one join of the table with its receipts"
PLAN, APPLY = "`repair`, the plan", "`repair --apply`"
BACKDATED = "`repair --apply`, with a backdated row"
VERIFY, RECENT = "`verify`", "`verify --since`, the last hundredth"
DRY_RUN = ("cleanup", "--dry-run", "--set", "cleanup.retention_ms=86400000")
# Neither autovacuum nor the index of random ids may decide how long the preparation takes.
_SERVER = {"autovacuum": "off", "shared_buffers": "1GB", "max_wal_size": "16GB"}


def _questions(stage):
    """What can be asked of a sound pipeline whose relay runs."""
    hundredth = f"{15 * 60 + DAYS * 864}s"
    ((oldest,),) = stage.sql("SELECT id FROM outbox ORDER BY created_at LIMIT 1")
    ((newest,),) = stage.sql("SELECT id FROM outbox ORDER BY created_at DESC LIMIT 1")
    return {
        "`status`": ("status",),
        "`gaps list`": ("gaps", "list"),
        "`trace`, the oldest row": ("trace", str(oldest)),
        "`trace`, the newest row": ("trace", str(newest)),
        "`trace --key`": ("trace", "--key", "7"),
        VERIFY: ("verify",),
        RECENT: ("verify", "--since", hundredth),
        "`verify --receipts`": ("verify", "--receipts"),
        "`republish --since --dry-run`": ("republish", "--since", hundredth, "--dry-run"),
        "`republish --missing --dry-run`": ("republish", "--missing", "--dry-run"),
        "`repair`, with nothing missing": ("repair",),
        "`cleanup --dry-run`": DRY_RUN,
    }


def _admin(stage):
    return ("--dsn", stage.cluster.dsn(stage.dbname))


def _init(stage):
    return stage.command("init", "--apply", "--role", stage.slot, *_admin(stage))


def _sound_pipeline(stage, rows):
    yield "`init`, the first for these tables", _init(stage)
    stage.start(timeout_s=600).write_days(rows)
    stage.wait_published(rows)
    stage.stop()
    stage.sql("VACUUM ANALYZE")
    stage.sql("CHECKPOINT")
    yield "`init`, repeated", _init(stage)
    # A new process remembers no event, so each answer below comes from the stores.
    yield "A start, until ready", stage.cost(lambda: stage.start(timeout_s=600))
    stage.wait_verified()
    yield "`doctor`", stage.command("doctor", codes=(0, 1))
    for name, words in _questions(stage).items():
        yield name, stage.command(*words)


def _miss_rows(stage, backdated):
    stage.stop()
    stage.drop_slot()
    stage.write_rows(1, MISSED - backdated)
    stage.write_rows(1, backdated, "now() - interval '3 days'", key="'backdated'")


def _lost_slot(stage, rows):
    _miss_rows(stage, backdated=0)
    joins = [stage.cost(lambda: stage.sql(plain_join_sql(stage.slot))) for _round in range(3)]
    assert joins[0].output == [(MISSED,)], joins[0].output
    if len(stage.tables) == 1:
        middle = statistics.median(each.cpu_s for each in joins)
        yield JOIN, next(each for each in joins if each.cpu_s == middle)
    yield PLAN, stage.command("repair", codes=(2,))
    yield APPLY, stage.command("repair", "--apply")
    assert stage.kafka.count(stage.topic) == rows + MISSED
    stage.start(timeout_s=600).wait_verified()
    _miss_rows(stage, backdated=1)
    yield BACKDATED, stage.command("repair", "--apply")
    assert stage.kafka.count(stage.topic) == rows + 2 * MISSED, "the backdated row is missing"
    stage.start(timeout_s=600).wait_verified()
    _miss_rows(stage, backdated=0)
    logged = len(stage.relay.log_text())

    def recover():
        stage.start(timeout_s=600).relay.wait_for_log(COMPLETE, 600, logged)

    yield "An automatic repair, until ready", stage.cost(recover)
    assert stage.kafka.count(stage.topic) == rows + 3 * MISSED


def _letters(stage, rows):
    count = rows // ROWS_A_LETTER

    def stored():
        return obeyed(stage.relay, "status")["pipelines"][0]["dead_letters"]["in_table"]

    def limit_records(size):
        stage.kafka.admin.alter_topic(stage.topic, {"retention.ms": -1, "max.message.bytes": size})

    stage.stop()
    limit_records(1_000)
    stage.configure({"dead_letters": {"retry_first_ms": 600_000}})
    stage.configure({"kafka": {"properties": {"compression.codec": "none"}}}).start(timeout_s=600)
    stage.write_rows(1, count, key="'refused-' || n % 5000", size=1_200)
    wait_until(lambda: stored() == count, 120, "the dead letters", 0.5)
    yield "`dead-letters list`", stage.command("dead-letters", "list")
    first = stage.sql("SELECT number FROM outrider.dead_letters ORDER BY 1 LIMIT 100")
    numbers = [str(number) for (number,) in first]
    yield "`dead-letters discard`, 100", stage.command("dead-letters", "discard", *numbers)
    limit_records(1_000_000)
    time.sleep(LIMITS_TRUSTED_S)
    yield "`dead-letters retry --all`", stage.command("dead-letters", "retry", "--all")
    assert stage.sql("SELECT count(*) FROM outrider.dead_letters") == [(0,)]


def _end(stage, _rows):
    stage.stop()
    yield "`teardown`", stage.command("teardown", "--yes", *_admin(stage))


def measure(cluster, kafka, rows, tables):
    """{name: Cost}"""
    costs = {}
    with CommandStage(cluster, kafka, tables) as stage:
        for part in (_sound_pipeline, _lost_slot, _letters, _end):
            for name, cost in part(stage, rows):
                print(f"  {name}: {cost.cpu_s:.2f} s of CPU in {cost.seconds:.2f} s", flush=True)
                costs[name] = cost
    return costs


def largest_dry_run(cluster, kafka, rows):
    """The rows are written with their receipts, since Kafka has no part in this command."""
    with CommandStage(cluster, kafka) as stage:
        stage.start().stop()
        stage.drop_slot()
        fill_delivered(stage.sql, stage.slot, rows)
        stage.start(timeout_s=600).wait_verified()
        cost = stage.command(*DRY_RUN)
    took = f"{cost.cpu_s:.1f} s of CPU in {cost.seconds:.1f} s"
    text = f"`cleanup --dry-run` on {rows:,} rows: {took}"
    return {text: "rows would be deleted" in cost.output and "stay" not in cost.output}


def limits(costs, rows):
    """{line: whether it holds}"""
    lines = {}
    for name in (PLAN, APPLY):
        ratio = costs[name].cpu_s / costs[JOIN].cpu_s
        text = f"{name}, for {MISSED} missed rows among {rows:,}: {ratio:.2f} × the join's CPU"
        lines[f"{text} (at most {REPAIR_RATIO_MAX})"] = ratio <= REPAIR_RATIO_MAX
    share = costs[RECENT].broker_bytes / costs[VERIFY].broker_bytes
    text = f"{RECENT}: reads {100 * share:.1f} % of the topic's bytes"
    lines[f"{text} (at most {100 * READ_SHARE_MAX:.0f} %)"] = share <= READ_SHARE_MAX
    return lines


def table_of(columns):
    names = dict.fromkeys(name for costs in columns.values() for name in costs)
    rows = [["CPU seconds (seconds taken)", *columns]]
    for name in names:
        costs = [each.get(name) for each in columns.values()]
        cells = [f"{cost.cpu_s:.2f} ({cost.seconds:.1f})" if cost else "" for cost in costs]
        rows.append([name[0].upper() + name[1:], *cells])
    return rows


def slow_ones(columns):
    """The manual's table, which has only the commands that somebody may have to wait for."""
    rows = [["Seconds", *columns]]
    for name in dict.fromkeys(name for costs in columns.values() for name in costs):
        costs = [each.get(name) for each in columns.values()]
        if name != JOIN and any(cost and cost.seconds >= NOTICEABLE_S for cost in costs):
            cells = [f"{cost.seconds:.1f}" if cost else "" for cost in costs]
            rows.append([name[0].upper() + name[1:], *cells])
    return rows


def main():
    parser = argparse.ArgumentParser(prog="./dev bench commands", description=__doc__)
    add = parser.add_argument
    add("--small", type=int, default=20_000, metavar="N", help="rows, also of the many tables")
    add("--large", type=int, default=2_000_000, metavar="N", help="rows; 0 leaves this out")
    add("--tables", type=int, default=500, metavar="N", help="0 leaves this out")
    add("--largest", type=int, default=10_000_000, metavar="N", help="rows of the last dry run")
    add("--write-docs", action="store_true", help="put the figures in the manual")
    asked = parser.parse_args()
    facts = f"{today()}, {machine()}; {versions(binary())}."
    print(facts, flush=True)
    shapes = {
        f"{asked.small:,} rows": (asked.small, 1),
        f"{asked.large:,} rows": (asked.large, 1),
        f"{asked.small:,} rows in {asked.tables} tables": (asked.small, asked.tables),
    }
    columns, lines = {}, {}
    with PostgresCluster(dead_letters=False, settings=_SERVER) as cluster, KafkaBroker() as kafka:
        for title, (rows, tables) in shapes.items():
            if rows and tables:
                print(title, flush=True)
                columns[title] = measure(cluster, kafka, rows, tables)
        if asked.large:
            lines |= limits(columns[f"{asked.large:,} rows"], asked.large)
        if asked.largest:
            lines |= largest_dry_run(cluster, kafka, asked.largest)
    print(plain(table_of(columns)))
    if asked.write_docs:
        docs.write_section("commands", f"{facts}\n\n{markdown(slow_ones(columns))}\n")
    return 0 if all_hold(lines) else 1


if __name__ == "__main__":
    sys.exit(main())
