"""A connector whose lists can capture no outbox is refused, in the connector's own words."""

import json

import pytest

from support.rigs.neighbours import outrider
from support.rigs.relay import EXIT_CONFIGURATION

OUTBOX = """CREATE TABLE outbox (
  id text PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload jsonb)"""
DECODER = {
    "transforms": "decode,route",
    "transforms.decode.type": "io.debezium.connector.postgresql.transforms."
    "DecodeLogicalDecodingMessageContent",
}
PREDICATE = {
    "transforms.route.predicate": "p",
    "predicates": "p",
    "predicates.p.type": "org.apache.kafka.connect.transforms.predicates.TopicNameMatches",
}
TABLES = "table.include.list"


@pytest.fixture
def said(postgres, database, settings, tmp_path):
    postgres.psql(OUTBOX, database)

    def run(command, more, code):
        path = tmp_path / "connector.json"
        path.write_text(json.dumps(settings | more))
        servers = [] if command == "init" else ["--bootstrap-servers", "127.0.0.1:1"]
        done = outrider(command, "--debezium", path, *servers, code=code)
        return done.stdout + done.stderr

    return run


@pytest.mark.parametrize("command", ["check-config", "init", "doctor", "run"])
def test_an_entry_without_a_schema_is_refused(postgres, database, said, command):
    assert "has no schema part" in said(command, {TABLES: "outbox"}, EXIT_CONFIGURATION)
    assert postgres.query("SELECT FROM pg_publication", dbname=database) == []


def test_the_refusal_names_the_setting_that_leaves_nothing(said):
    for more, cause in [
        ({"schema.include.list": "shop"}, "schema.include.list"),
        ({TABLES: r"public\.out.*", "schema.exclude.list": "pub.*"}, "schema.exclude.list"),
        ({TABLES: "", "table.exclude.list": r".*\..*"}, "table.exclude.list"),
        ({TABLES: r"public\..*", **PREDICATE, "predicates.p.pattern": "srv.outbox"}, "the router"),
    ]:
        assert f"left out by {cause}" in said("check-config", more, EXIT_CONFIGURATION)


def test_a_file_that_delivers_only_gets_a_warning(said):
    for more in ({TABLES: "public.outbox,events"}, {TABLES: "events", **DECODER}):
        assert said("check-config", more, 0).count('"events" of table.include.list can never') == 1


def test_the_check_says_that_a_pattern_matches_nothing_yet(said):
    assert "no table matches the pattern" in said("check-config", {TABLES: "db.public.outbox"}, 0)
