"""A Debezium connector's file: what it becomes, and that both ways of using it do the same."""

import json
import os
import subprocess

from support.rigs import relay as relays

ROUTER = "io.debezium.transforms.outbox.EventRouter"
TABLE = """
CREATE TABLE outbox (id uuid PRIMARY KEY, aggregatetype varchar(255) NOT NULL,
                     aggregateid varchar(255) NOT NULL, type varchar(255) NOT NULL, payload jsonb);
CREATE TABLE other (id uuid);
"""


def connector(postgres, database, slot, **more):
    parts = dict(part.split("=", 1) for part in postgres.dsn(database).split())
    text = "org.apache.kafka.connect.storage.StringConverter"
    return {
        "name": "shop", "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "database.hostname": parts["host"], "database.port": parts["port"],
        "database.user": parts["user"], "database.password": "hunter2",
        "database.dbname": database, "topic.prefix": "srv", "slot.name": slot,
        "publication.name": slot, "plugin.name": "pgoutput", "snapshot.mode": "no_data",
        "table.include.list": "public\\.(outbox|other)", "key.converter": text,
        "value.converter": text, "transforms": "route", "transforms.route.type": ROUTER,
        **more,
    }


def outrider(*arguments, env=None):
    return subprocess.run([relays.binary(), *arguments], capture_output=True, text=True,
                          timeout=60, check=False, env={**relays.environment(), **(env or {})})


def insert(postgres, database, number, kind):
    postgres.psql(f"INSERT INTO outbox VALUES (gen_random_uuid(), '{kind}', 'k{number}', 'Made',"
                  f" '{{\"n\": {number}}}')", database)


def test_the_file_and_what_is_printed_for_it_do_the_same(
        kafka, postgres, database, consumer, relay_factory, unique, topic, tmp_path):
    postgres.psql(TABLE, database)
    settings = connector(postgres, database, f"import_{unique}", **{
        "transforms.route.route.topic.replacement": topic + ".${routedByValue}"})
    relay = relay_factory(connector=settings,
                          arguments=["--bootstrap-servers", kafka.bootstrap_servers])
    relay.start()
    insert(postgres, database, 1, "order")
    consumer.wait_for(f"{topic}.order", 1)
    assert relay.stop() == 0
    log = relay.log_text()
    assert log.count("connector") < 4, "a summary, not a line for each key"
    assert "connector's keys taken over" in log and "hunter2" not in log

    path = tmp_path / "connector.json"
    path.write_text(json.dumps({"name": "shop", "config": settings}), encoding="utf-8")
    printed = outrider("import-debezium", str(path), "--bootstrap-servers",
                       kafka.bootstrap_servers)
    assert printed.returncode == 0, printed.stderr
    assert "hunter2" not in printed.stdout
    assert 'tables: ["public.outbox"]' in printed.stdout, "the other table has no such columns"
    again = relay_factory(env={"DATABASE_PASSWORD": "hunter2"})
    with open(again.config_path, "w", encoding="utf-8") as out:
        out.write(printed.stdout + f'http:\n  listen: "127.0.0.1:{again.http_port}"\n')
    again.start()
    insert(postgres, database, 2, "order")
    consumer.wait_for(f"{topic}.order", 2)
    assert again.stop() == 0
    records = sorted(consumer.read(f"{topic}.order"), key=lambda record: record.key)
    assert [record.key for record in records] == [b"k1", b"k2"]
    assert [record.value for record in records] == [b'{"n": 1}', b'{"n": 2}']
    assert [[name for name, _value in record.headers if name != "id"] for record in records] == [
        ["__debezium.context.connectorLogicalName", "__debezium.context.taskId",
         "__debezium.context.connectorName", "__debezium.context.runId"]] * 2


def test_each_key_is_told_and_a_rejected_one_stops_the_start(postgres, database, tmp_path):
    postgres.psql(TABLE, database)
    path = os.path.join(tmp_path, "connector.json")
    settings = connector(postgres, database, "never")
    with open(path, "w", encoding="utf-8") as out:
        json.dump(settings, out)
    told = outrider("check-config", "--debezium", path, "--bootstrap-servers", "k:9092")
    assert told.returncode == 0, told.stderr
    for key in settings:
        assert f" {key}" in told.stdout, key
    settings["transforms"] = "route,mask"
    settings["transforms.mask.type"] = "org.apache.kafka.connect.transforms.MaskField$Value"
    with open(path, "w", encoding="utf-8") as out:
        json.dump(settings, out)
    for command in ("check-config", "run"):
        refused = outrider(command, "--debezium", path, "--bootstrap-servers", "k:9092")
        assert refused.returncode == relays.EXIT_CONFIGURATION
        assert "transforms.mask.type: is an unsupported transform" in refused.stderr
        assert "hunter2" not in refused.stderr + refused.stdout


def written(tmp_path, settings):
    path = os.path.join(tmp_path, "connector.json")
    with open(path, "w", encoding="utf-8") as out:
        json.dump(settings, out)
    return path


def test_a_column_that_is_missing_is_told_before_the_first_row(postgres, kafka, database, unique,
                                                               tmp_path):
    postgres.psql(TABLE, database)
    placement = "transforms.route.table.fields.additional.placement"
    settings = connector(postgres, database, f"column_{unique}", **{
        placement: "type:header,kind:envelope"})
    servers = ["--bootstrap-servers", kafka.bootstrap_servers]
    for command in ("check-config", "run", "doctor"):
        refused = outrider(command, "--debezium", written(tmp_path, settings), *servers)
        assert refused.returncode == (1 if command == "doctor" else relays.EXIT_CONFIGURATION)
        told = " ".join((refused.stdout + refused.stderr).replace('\\"', '"').split())
        assert 'no column "kind" (table.fields.additional.placement)' in told, command
    settings["transforms.route.table.field.additional.missing"] = "ignore"
    told = outrider("check-config", "--debezium", written(tmp_path, settings), *servers)
    assert (told.returncode, told.stderr) == (0, "")
    settings["table.include.list"] = "public.nonesuch"
    told = outrider("check-config", "--debezium", written(tmp_path, settings), *servers)
    assert told.returncode == relays.EXIT_CONFIGURATION
    assert "public.nonesuch does not exist" in told.stderr
    settings["database.port"] = "1"
    settings["table.include.list"] = "public.outbox"
    told = outrider("check-config", "--debezium", written(tmp_path, settings), *servers)
    assert told.returncode == 0 and "were not checked" in told.stderr


def test_init_makes_a_table_for_the_router_and_an_altered_column_is_followed(
        kafka, postgres, database, consumer, relay_factory, unique, topic, tmp_path):
    route = "transforms.route."
    settings = connector(postgres, database, f"made_{unique}", **{
        "table.include.list": "public.outbox",
        "value.converter": "org.apache.kafka.connect.json.JsonConverter",
        "value.converter.schemas.enable": "false",
        route + "table.field.event.timestamp": "created_at",
        route + "table.fields.additional.placement": "shard:partition,version:envelope",
        route + "route.topic.replacement": topic + ".${routedByValue}"})
    made = outrider("init", "--debezium", written(tmp_path, settings), "--apply", "--role", "")
    assert made.returncode == 0, made.stderr
    postgres.psql("ALTER TABLE outbox ALTER version TYPE integer USING 0", database)
    relay = relay_factory(connector=settings,
                          arguments=["--bootstrap-servers", kafka.bootstrap_servers])
    relay.start()
    insert = ("INSERT INTO outbox (aggregatetype, aggregateid, type, payload, shard, version,"
              " created_at) VALUES ('order', 'k', 'Made', '{}', 0, %s, '2026-01-02 03:04:05')")
    postgres.query(insert, (7,), database)
    consumer.wait_for(f"{topic}.order", 1)
    postgres.psql("ALTER TABLE outbox ALTER version TYPE bigint", database)
    postgres.query(insert, (3_000_000_000,), database)
    consumer.wait_for(f"{topic}.order", 2)
    assert relay.stop() == 0
    records = consumer.read(f"{topic}.order")
    assert [json.loads(record.value)["version"] for record in records] == [7, 3_000_000_000]
    assert {record.timestamp_ms for record in records} == {1_767_323_045_000}


def test_secrets_of_a_schema_registry_are_not_printed(postgres, database, tmp_path):
    postgres.psql(TABLE, database)
    path = tmp_path / "connector.json"
    path.write_text(json.dumps(connector(postgres, database, "unused", **{
        "value.converter.basic.auth.user.info": "${env:REGISTRY}",
        "key.converter.schema.registry.url": "https://me:hunter3@registry.internal"})))
    for words in (["import-debezium"], ["check-config", "--debezium"],
                  ["check-config", "--print", "--debezium"]):
        done = outrider(*words, str(path), "--bootstrap-servers", "127.0.0.1:1",
                        env={"REGISTRY": "me:hunter4"})
        assert done.returncode == 0 and "hunter" not in done.stdout + done.stderr, done
