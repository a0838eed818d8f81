"""`init` prepares all pipelines of a file in one call, each in its own database."""

import json

import pytest

from support.rigs.relay import pipeline
from support.servers.postgres_cluster import PostgresCluster

ROLE = ["--role", "all_relay"]
INSERT = "INSERT INTO {} (aggregate_type, aggregate_id, event_type) VALUES ('a', %s, 'e')"


def config_file(folder, *pipelines):
    path = folder / "outrider.yaml"
    path.write_text(json.dumps({"version": 1, "pipelines": pipelines}))
    return path


def source(name, dsn, **more):
    return {"name": name, "source": {"dsn": dsn, "slot": name, "publication": name}, **more}


def slots(cluster, prefix):
    return dict(
        cluster.query(
            "SELECT slot_name, database FROM pg_replication_slots WHERE starts_with(slot_name, %s)",
            (prefix,),
        )
    )


def test_one_call_prepares_three_pipelines_that_then_relay(
    postgres, make_database, run_init, kafka, consumer, topic, relay_factory, tmp_path
):
    shop, bills = make_database("all_shop"), make_database("all_bills")
    places = {"all_a": (shop, "orders"), "all_b": (shop, "users"), "all_c": (bills, "outbox")}
    pipelines = [
        pipeline(
            postgres.dsn(database, user="all_relay") + " password=${env:ONLY_THE_RELAY_HAS_IT}",
            kafka.bootstrap_servers,
            name=name,
            slot=name,
            topic=topic,
            tables=[table],
            source={"create_slot": False, "create_publication": False, "publication": "outrider"},
        )
        for name, (database, table) in places.items()
    ]
    flags = ["-c", config_file(tmp_path, *pipelines), "--dsn", postgres.dsn(), "--apply", *ROLE]
    assert run_init(*flags).stdout.count("Next:") == 1
    assert slots(postgres, "all_") == {"all_a": shop, "all_b": shop, "all_c": bills}
    assert "... done" not in run_init(*flags).stdout

    for name, (database, table) in places.items():
        postgres.query(INSERT.format(table), (name,), database)
    relay = relay_factory(*pipelines, env={"ONLY_THE_RELAY_HAS_IT": "x"}).start(timeout_s=90)
    assert sorted(record.key.decode() for record in consumer.read_until(topic, 3)) == list(places)
    assert relay.stop() == 0


def test_pipelines_on_two_servers(postgres, make_database, run_init, tmp_path):
    odd = make_database('it\'s "odd" \\ ü')
    uri = f"postgresql://{postgres.host}:{postgres.port}/it's%20%22odd%22%20%5C%20%C3%BC"
    with PostgresCluster(dead_letters=False) as other:
        file = config_file(tmp_path, source("two_a", uri), source("two_b", other.dsn()))
        expected = ({"two_a": odd}, {"two_b": "postgres"})

        refused = run_init("-c", file, "--dsn", postgres.dsn(), "--apply", *ROLE, code=78)
        assert "several servers" in refused.stderr and slots(postgres, "two_") == {}

        # The script finds each database, wherever psql begins.
        other.psql(run_init("-c", file, "--dsn", "user=postgres", *ROLE).stdout, "template1")
        assert (slots(postgres, "two_"), slots(other, "two_")) == expected

        other.query("SELECT pg_drop_replication_slot('two_b')")
        applied = run_init("-c", file, "--dsn", "user=postgres", "--apply", *ROLE)
        assert applied.stdout.count("... done") == 1
        assert (slots(postgres, "two_"), slots(other, "two_")) == expected


def test_a_failure_names_its_pipeline_and_a_repeat_goes_on(
    postgres, make_database, run_init, tmp_path
):
    first = make_database("first")
    file = config_file(
        tmp_path, source("late_a", postgres.dsn(first)), source("late_b", postgres.dsn("second"))
    )
    assert 'pipeline "late_b": ' in run_init("-c", file, "--apply", *ROLE, code=78).stderr
    make_database("second")
    run_init("-c", file, "--apply", *ROLE)
    assert slots(postgres, "late_") == {"late_a": "first", "late_b": "second"}

    # A helper may go into a database that no pipeline reads.
    mails = make_database("mails")
    run_init("-c", file, "--dsn", postgres.dsn(mails), "--only", "inbox", "--apply")
    inbox = "SELECT to_regclass('outrider.processed_events') IS NOT NULL"
    assert [postgres.scalar(inbox, dbname=name) for name in (first, mails)] == [False, True]


@pytest.mark.parametrize("others", [0, 1])
def test_one_pipeline_gets_no_slot_in_a_database_that_it_does_not_read(
    postgres, make_database, run_init, tmp_path, others
):
    name = f"stray_{others}"
    own = make_database(name)
    pipelines = [source(name, postgres.dsn(own))] + others * [source("other", postgres.dsn())]
    flags = ["-c", config_file(tmp_path, *pipelines), "--pipeline", name, "--apply", *ROLE]
    assert f"dbname={own}" in run_init(*flags, "--dsn", postgres.dsn(), code=78).stderr
    assert slots(postgres, name) == {}
    run_init(*flags, "--dsn", postgres.dsn(own))
    assert slots(postgres, name) == {name: own}


@pytest.mark.parametrize(
    "second, flags, told",
    [
        ("dbname=shop", ["--slot", "one"], "name one with --pipeline: a, b"),
        ("dbname=shop", ["--with", "emit"], "for each pipeline, with --pipeline NAME"),
        ("user=relay", [], 'pipeline "b" names no database'),
    ],
)
def test_what_is_ambiguous_is_refused(run_init, tmp_path, second, flags, told):
    nowhere = f"host={tmp_path} "
    file = config_file(
        tmp_path,
        source("a", nowhere + "dbname=shop"),
        source("b", nowhere + second, outbox={"tables": ["other"]}),
    )
    refused = run_init("-c", file, *flags, code=78)
    assert told in refused.stderr and refused.stdout == ""
