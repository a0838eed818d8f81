"""The README's quickstart beside pgbench and a native subscriber of all tables."""

import re
import subprocess

from support.cleanup import wait_until
from support.rigs.neighbours import Subscriber, printed_sql
from support.rigs.quickstart import Terminal, first_terminal, quickstart_blocks
from support.servers.postgres_cluster import PostgresCluster

EVENTS = 200
BANK = """SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(bbalance) FROM
  pgbench_branches), (SELECT count(*) FROM pgbench_history)"""


def write_events(cluster, terminal, first):
    cluster.psql(
        "".join(
            f"SELECT outrider.emit('{terminal.event_type}', '17', '{number}');\n"
            for number in range(first, first + EVENTS // 2)
        ),
        "shop",
    )


def test_kafka_holds_every_event_and_neither_neighbour_sees_an_error(kafka, consumer, tmp_path):
    first, second, _read = quickstart_blocks()
    settings = {"wal_retrieve_retry_interval": "100ms"}
    with PostgresCluster(auth="scram-sha-256", dead_letters=False, settings=settings) as cluster:
        cluster.create_database("shop")
        pgbench = [cluster._tool("pgbench"), cluster.dsn("shop")]
        subprocess.run([*pgbench, "-i", "-q"], check=True, capture_output=True)
        dump = [cluster._tool("pg_dump"), "--schema-only", cluster.dsn("shop")]
        schema = subprocess.run(dump, check=True, capture_output=True, text=True).stdout
        # pgbench has no orderly way to be stopped, so a client that is told to ends itself.
        cluster.psql("CREATE UNLOGGED TABLE stop (now boolean)", "shop")
        script = tmp_path / "until_stopped.sql"
        script.write_text(
            "SELECT count(*) AS stopped FROM stop \\gset\n\\if :stopped\nSELECT 1/0;\n\\endif\n"
        )
        terminal = Terminal(cluster, kafka)
        terminal.save_configuration()
        with Subscriber(cluster, "shop", "FOR ALL TABLES", schema) as subscriber:
            load = subprocess.Popen(
                [*pgbench, "-n", "-c2", "-R100", "-T900", "-b", "tpcb-like@9", "-f", f"{script}@1"],
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
            )
            try:
                done = "SELECT count(*) FROM pgbench_history"
                wait_until(lambda: cluster.scalar(done, dbname="shop"), 60, "pgbench to run")
                with first_terminal(terminal, first, tmp_path / "log"):
                    subscriber.catch_up()
                    subscriber.run(printed_sql((tmp_path / "log").read_text(), "Subscribers"))
                    terminal.wait_for_status("ready, streaming")
                    terminal.run(second)
                    write_events(cluster, terminal, 0)
                    cluster.psql(
                        "INSERT INTO outbox (aggregate_type, aggregate_id, event_type)"
                        " VALUES ('order', '18', 'no topic')",
                        "shop",
                    )
                    write_events(cluster, terminal, EVENTS // 2)
                    records = consumer.read_until(terminal.topic, EVENTS + 1)
                    letters = "SELECT aggregate_id FROM outrider.outbox_dead_letters"
                    wait_until(
                        lambda: cluster.psql(letters, "shop") == "18\n", 60, "the dead letter", 0.2
                    )
                assert load.poll() is None
                assert "ERROR" not in cluster.log_text()
                cluster.psql("INSERT INTO stop VALUES (true)", "shop")
                report = load.communicate(timeout=60)[0]
            finally:
                load.kill()
                load.wait()
            assert [record.value for record in records] == [
                b'{"total": 4990}',
                *(str(number).encode() for number in range(EVENTS)),
            ]
            ids = cluster.query(
                "SELECT id::text FROM outbox WHERE aggregate_id = '17'", None, "shop"
            )
            assert {record.header("id").decode() for record in records} == {id_ for (id_,) in ids}
            assert set(re.findall(r"ERROR: +(.*)", report)) == {"division by zero"}, report
            assert not re.search(r"failed transactions: [1-9]", report), report
            subscriber.catch_up()
            assert subscriber.run(BANK) == cluster.psql(BANK, "shop")
            print(report)
