"""With `plugin: auto`, init, doctor and run give a new slot the same plugin."""

import pytest

from support.downloads.unstable_postgres import WITH_WAL2JSON
from support.rigs.installation import NO_RECEIPTS
from support.rigs.neighbours import outrider
from support.servers import newest_postgres
from support.servers.postgres_majors import cluster_with_wal2json

GENERATED = "ALTER TABLE outbox ADD size int GENERATED ALWAYS AS (length(payload)) STORED"


def assert_gets(r, maker, plugin):
    newest_postgres.skip_without(plugin)
    r.relay.write_config()
    if maker == "init":
        outrider("init", "--apply", "-c", r.relay.config_path, "--role", "")
    assert (
        f"{plugin}: " in outrider("doctor", "--json", "-c", r.relay.config_path, code=None).stdout
    )
    r.start().insert("1")
    r.expect([1])
    assert r.slot_state()["plugin"] == plugin


def with_generated_header(rig, **options):
    r = rig(plugin="auto", setup=NO_RECEIPTS, over={"outbox": {"headers": ["size"]}}, **options)
    r.sql(GENERATED)
    return r


@pytest.mark.parametrize(("maker", "plugin"), [("init", "pgoutput"), ("run", "wal2json")])
def test_only_init_makes_a_publication_unasked(rig, maker, plugin):
    assert_gets(rig(plugin="auto", over={"source": {"create_publication": False}}), maker, plugin)


@pytest.mark.parametrize("maker", ["init", "run"])
def test_a_generated_column_needs_wal2json_before_postgres_18(rig, maker):
    r = with_generated_header(rig)
    assert_gets(r, maker, "wal2json" if r.cluster.version < 18 else "pgoutput")


@pytest.fixture(scope="module")
def postgres_18():
    with cluster_with_wal2json(WITH_WAL2JSON) as cluster:
        yield cluster


@pytest.mark.full
def test_init_publishes_a_generated_column_from_postgres_18_on(rig, postgres_18):
    assert_gets(with_generated_header(rig, cluster=postgres_18), "init", "pgoutput")
