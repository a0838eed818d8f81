"""The C++ example through 100 seeded faults: each of 100,000 events takes effect once, in order.

It is built outside the checkout, from the installed headers and by FetchContent, and passes its own
tests. It then runs as shipped and over wal2json with rows deleted at once, with batches and
without. The faults are kills, rebalances, a locked table, poison events and one switchover. The
short form runs two of these four set-ups, with each kind of fault once.
"""

import contextlib
import itertools
import random
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from support import cleanup
from support.packaging import order_service
from support.packaging.client_project import run, working_tree_repository
from support.process import start_server
from support.proofs import say
from support.rigs.relay import binary, environment
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_majors import INSTALLED, MajorCluster, Standby

DELETING = ["--delete-at-once", "--set", "pipelines.0.source.plugin=wal2json"]


class Shop:
    """A relay and two consumers on a primary with a standby, and what they should produce."""

    def __init__(self, stack, programs, flags, batch):
        self.kafka = stack.enter_context(KafkaBroker())
        self.server = stack.enter_context(MajorCluster(INSTALLED, fsync=True, dead_letters=False))
        self.standby = stack.enter_context(Standby(self.server, fsync=True))
        # The standby gets the slot only at the switchover, and must still have its WAL then.
        self.standby.query("ALTER SYSTEM SET wal_keep_size = '1GB'")
        self.standby.query("SELECT pg_reload_conf()")
        self.folder = cleanup.temporary_directory("outrider-shop-")
        self.dice = random.Random(batch)
        self.expected, self.poisoned, self.running = [], set(), {}
        both = f"host=127.0.0.1,127.0.0.1 port={self.server.port},{self.standby.port}"
        both += " dbname=postgres target_session_attrs=read-write"
        brokers, file = self.kafka.bootstrap_servers, f"{self.folder}/outrider.yaml"
        self.kafka.create_topics("outbox.event.order")
        self.server.psql(
            f"{order_service.SCHEMA} CREATE ROLE shop LOGIN; GRANT ALL ON orders, mails TO shop"
        )
        run(
            *(binary(), "init", "--dsn", self.server.dsn(), "--apply", "--app-role", "shop"),
            *("--with", "emit,inbox", "--payload-type", "bytea", "--write-config", file, *flags),
            *("--bootstrap-servers", brokers, "--set", "pipelines.0.route.by=aggregate_type"),
            *("--set", f"pipelines.0.source.dsn={both} user=outrider_relay"),
            *("--set", "http.listen="),
            env=environment(),
        )
        self.producer = [programs / "order_service", f"{both} user=shop"]
        impatient = f"{both} user=shop options='-c statement_timeout=1s'"
        consumer = [str(programs / "mail_service"), "consume", impatient, brokers, str(batch)]
        relay = ["env", "-u", "OUTRIDER_BIN", binary(), "run", "-c", file]
        self.commands = {"relay": relay, "one": consumer, "two": consumer}
        stack.callback(self.close)
        for name in self.commands:
            self.start(name)

    def start(self, name):
        self.running[name] = start_server(self.commands[name], f"{self.folder}/log")

    def close(self):
        for process in self.running.values():
            process.kill()
            process.wait()

    def check_alive(self):
        for name, process in self.running.items():
            assert process.poll() is None, f"{name}: {run('tail', '-30', f'{self.folder}/log')}"

    def restart(self, name, end):
        self.check_alive()
        end(self.running[name])
        self.running[name].wait(60)
        self.start(name)

    def write(self, events):
        requests, mails = [], []
        for order in range(len(self.expected) + 1, len(self.expected) + 1 + events // 2):
            email, cents = f"{order}@example.com", order * 0x9E3779B97F4A7C15 % 2**63
            steps = {
                f"place {order} {email} {cents}": f"You pay {cents} cents.",
                f"ship {order}": "It is on its way.",
            }
            for span, (request, body) in enumerate(steps.items(), 1):
                trace = f"00-{order:032x}-{span:016x}-01"
                requests.append(f"{request} {trace}\n")
                mails.append((email, body, trace))
        ids = run(*self.producer, input="".join(requests)).split()
        self.expected += [(event, *mail) for event, mail in zip(ids, mails, strict=True)]

    def wait_for_mails(self, count):
        def arrived():
            self.check_alive()
            return self.server.scalar("SELECT count(*) FROM mails") >= count

        cleanup.wait_until(arrived, 180, f"{count} mails", 0.1)

    def kill_relay(self):
        self.restart("relay", subprocess.Popen.kill)

    def kill_consumer(self):
        self.restart(self.dice.choice(["one", "two"]), subprocess.Popen.kill)

    def rebalance(self):
        self.restart(self.dice.choice(["one", "two"]), subprocess.Popen.terminate)

    def lock_table(self):
        self.server.query("BEGIN; LOCK mails IN SHARE MODE; SELECT pg_sleep(2.5); COMMIT")

    def poison(self):
        emit = "SELECT outrider.emit_bytes('OrderPlaced', %s, %s, NULL, 'order')::text"
        self.poisoned.add(self.server.scalar(emit, (str(self.dice.randrange(1000)), b"\xff")))

    def switch_over(self):
        """The slot's files are copied, which keeps it on every version of PostgreSQL."""
        self.server.stop()
        self.standby.stop()
        # Without its snapshots the server would skip transactions until it has built a new one.
        for path in ("pg_replslot/outrider", "pg_logical/snapshots"):
            run("cp", "-aT", f"{self.server.data_dir}/{path}", f"{self.standby.data_dir}/{path}")
        self.standby.start()
        self.standby.promote()
        self.server = self.standby
        orders = self.server.scalar("SELECT count(*) FROM orders WHERE shipped")
        assert orders == len(self.expected) // 2, "the standby was behind: this was no switchover"

    def suffer(self, events, count):
        kinds = [self.kill_relay, self.kill_consumer, self.rebalance, self.lock_table, self.poison]
        faults = [self.switch_over, *itertools.islice(itertools.cycle(kinds), count - 1)]
        self.dice.shuffle(faults)
        with ThreadPoolExecutor() as pool:
            for fault in faults:
                # Each fault is to meet consumers that are at work again.
                self.wait_for_mails(len(self.expected))
                writing = pool.submit(self.write, events // count)
                if fault == self.switch_over:
                    writing.result()  # The example's producer ends with its connection.
                else:
                    time.sleep(self.dice.uniform(0.05, 0.3))
                fault()
                writing.result()

    def judge(self):
        self.write(100)  # Behind whatever is still to be repeated, in each partition.
        self.wait_for_mails(len(self.expected))
        letters = self.server.query("SELECT event_id, state FROM outrider.list_inbox_letters()")
        assert sorted(letters) == [(event, "failed") for event in sorted(self.poisoned)]
        assert self.expected == self.server.query(
            "SELECT event_id, recipient, body, traceparent FROM mails"
            " ORDER BY substr(subject, 7)::bigint, number"
        )


def run_shop(programs, flags, batch, events, faults):
    with contextlib.ExitStack() as stack:
        shop = Shop(stack, programs, flags, batch)
        shop.server.create_database("shop_test")
        order_service.run_its_tests(programs, shop.server, "shop_test")
        shop.suffer(events, faults)
        shop.judge()
        rows = shop.server.scalar("SELECT count(*) FROM outbox")
        assert rows == (0 if flags else len(shop.expected) + len(shop.poisoned))
        say(
            f"batches of {batch}, {rows:,} rows kept, {faults} faults: {len(shop.expected):,}"
            f" events once and in order; only the {len(shop.poisoned)} poisoned set aside"
        )


def prove(short):
    events, faults = (1_200, 6) if short else (100_000, 100)
    installed = order_service.build(order_service.installed_headers())
    url = working_tree_repository()
    fetched = order_service.build(f"-DOUTRIDER_URL={url}", "-DOUTRIDER_COMMIT=main")
    setups = [(installed, [], 100), (fetched, DELETING, 1)]
    if not short:
        setups += [(fetched, [], 1), (installed, DELETING, 100)]
    # A set-up spends much of its time waiting for rebalances and for the disk.
    with ThreadPoolExecutor(1 if short else len(setups)) as pool:
        runs = [pool.submit(run_shop, *setup, events, faults) for setup in setups]
    for each in runs:
        each.result()
