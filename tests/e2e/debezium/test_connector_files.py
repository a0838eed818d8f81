"""A connector's file in each form, read as Kafka Connect and Debezium Server read it."""

import json
import subprocess

import pytest
import yaml

from support.rigs.relay import EXIT_CONFIGURATION, binary, environment

KAFKA = "org.apache.kafka.connect."
JSON, STRING = KAFKA + "json.JsonConverter", KAFKA + "storage.StringConverter"
BINARY = "io.debezium.converters.BinaryDataConverter"
ROUTE = "transforms.route."
BASE = {
    "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "plugin.name": "pgoutput",
    "database.hostname": "127.0.0.1",
    "database.port": "1",
    "database.user": "app",
    "database.dbname": "sales",
    "topic.prefix": "sales",
    "table.include.list": "public\\.events",
    "transforms": "route",
    ROUTE + "type": "io.debezium.transforms.outbox.EventRouter",
}
NAMED = {"name": "sales", **BASE}
TERRAFORM = """resource "confluent_connector" "outbox" {
  environment {
    id = var.environment
  }
  kafka_cluster {
    id = var.cluster
  }
  config_nonsensitive = {
    "connector.class" = "PostgresCdcSourceV2"
    "database.dbname" = "sales"
  }
}
"""
VERSION_1 = {"topic.prefix": None, "database.server.name": "sales"}


def changed(settings):
    return {key: value for key, value in {**BASE, **settings}.items() if value is not None}


def properties(settings, between="="):
    return "".join(
        f"{key}{between}{value}\n".replace("\\", "\\\\") for key, value in settings.items()
    )


def of_server(more=None):
    settings = {"debezium.source." + key: value for key, value in BASE.items()}
    return {"debezium.sink.type": "kafka", **settings, **(more or {})}


def as_variables(settings):
    return {key.upper().replace(".", "_"): value for key, value in settings.items()}


def resource(name="sales", **more):
    config = changed({"connector.class": None, "database.port": 1, **more})
    return {
        "kind": "KafkaConnector",
        "metadata": {"name": name, "labels": {"strimzi.io/cluster": "workers"}},
        "spec": {"class": BASE["connector.class"], "tasksMax": 1, "config": config},
    }


class Imported:
    def __init__(self, done):
        self.code, self.told, self.text = done.returncode, done.stderr, done.stdout

    @property
    def pipeline(self):
        assert self.code == 0, self.told
        return yaml.safe_load(self.text)["pipelines"][0]

    def __getitem__(self, path):
        """The value of "source/slot"; None if there is none."""
        value = self.pipeline
        for part in path.split("/"):
            value = (value or {}).get(part)
        return value


@pytest.fixture
def imported(tmp_path):
    def run(content, words=("import-debezium",), servers="127.0.0.1:1", **variables):
        path = tmp_path / "connector"
        text = json.dumps(changed(content)) if isinstance(content, dict) else content
        path.write_bytes(text.encode() if isinstance(text, str) else text)
        flags = ["--bootstrap-servers", servers] if servers else []
        return Imported(
            subprocess.run(
                [binary(), *words, str(path), *flags],
                capture_output=True,
                text=True,
                timeout=60,
                check=False,
                env={**environment(), **variables},
            )
        )

    return run


ANSWER = {"name": "sales", "config": NAMED, "tasks": [{"task": 0}], "type": "source"}
SINK = {"name": "sink", "config": {"connector.class": "org.example.Sink"}}
CONNECT_FORMS = {
    "rest-answer": json.dumps(ANSWER),
    "rest-expanded": json.dumps({"sink": {"info": SINK}, "sales": {"info": ANSWER}}),
    "array": json.dumps([SINK, ANSWER]),
    "byte-order-mark": json.dumps(ANSWER).encode("utf-8-sig"),
    "properties": properties(NAMED),
    "properties-with-colons": properties(NAMED, ": "),
    "trailing-blanks": properties(NAMED).replace("\n", " \t\r\n"),
    "yaml": yaml.safe_dump(ANSWER),
    "carriage-returns": yaml.safe_dump(resource()).replace("\n", "\r"),
    "properties-with-a-title": "Notes:\n" + properties(NAMED),
    "flat-yaml": yaml.safe_dump(NAMED, default_style='"'),
    "strimzi": yaml.safe_dump(resource()),
    "strimzi-json": json.dumps({"kind": "List", "items": [resource()]}),
    "strimzi-documents": yaml.safe_dump_all([{"kind": "Secret"}, None, resource()]) + "---\n",
    "config-map": yaml.safe_dump({"kind": "ConfigMap", "data": {"a.json": json.dumps(ANSWER)}}),
}
VARIABLES = as_variables(of_server())
SERVER_FORMS = {
    "env": "".join(f"{key}={value}\n" for key, value in VARIABLES.items()),
    "shell": "".join(f"export {key}='{value}' # set\n" for key, value in VARIABLES.items()),
    "profile": properties({"%prod." + key: value for key, value in of_server().items()}),
    "yaml": yaml.safe_dump({"debezium": {"sink": {"type": "kafka"}, "source": BASE}}),
    "compose": yaml.safe_dump({"services": {"debezium": {"environment": VARIABLES}}}),
    "container": yaml.safe_dump(
        {"containers": [{"env": [{"name": k, "value": v} for k, v in VARIABLES.items()]}]}
    ),
    "compose-list": yaml.safe_dump(
        {"services": {"cdc": {"environment": [f"{k}={v}" for k, v in VARIABLES.items()]}}}
    ),
    "config-map": yaml.safe_dump(
        {"kind": "ConfigMap", "data": {"application.properties": properties(of_server())}}
    ),
}


def test_every_form_of_kafka_connect_gives_the_same(imported):
    wanted = imported(NAMED).pipeline
    assert (wanted["name"], wanted["outbox"]["tables"]) == ("sales", ["public.events"])
    for form, content in CONNECT_FORMS.items():
        assert imported(content).pipeline == wanted, form


def test_every_form_of_debezium_server_gives_the_same(imported):
    wanted = imported(properties(of_server())).pipeline
    assert wanted["debezium"]["properties"]["header.converter"] == JSON
    for form, content in SERVER_FORMS.items():
        assert imported(content).pipeline == wanted, form


SLOT = "DEBEZIUM_SOURCE_SLOT_NAME"


@pytest.mark.parametrize(
    ("lines", "slot"),
    [
        (f"export {SLOT}=$SHOP", "sales"),
        (f"""export {SLOT}="$SHOP"_'a'_${{SHOP}}; echo""", "sales_a_sales"),
        (f"SHOP=own\nexport {SLOT}=${{SHOP}}_$SHOP", "own_own"),
        (f"PART=${{PART:-$SHOP}}\nexport {SLOT}=a_$PART", "a_sales"),
        (f"export {SLOT}=${{{SLOT}:-usual}}", "usual"),
        (f"export {SLOT}=${{SHOP:?is needed}}", "sales"),
    ],
)
def test_a_start_script_has_its_variables_filled_in(imported, lines, slot):
    assert imported(SERVER_FORMS["shell"] + lines, SHOP="sales")["source/slot"] == slot


def test_a_dollar_that_nothing_expands_stays_text(imported):
    key = "DEBEZIUM_SOURCE_PUBLICATION_NAME"
    for content in (
        SERVER_FORMS["shell"] + f"export {key}='a$SHOP'",
        SERVER_FORMS["shell"] + f'export {key}="a\\$SHOP"',
        SERVER_FORMS["env"] + f"{key}=a$SHOP",
    ):
        assert imported(content, SHOP="sales")["source/publication"] == "a$SHOP", content


def test_compose_and_kubernetes_have_their_variables_filled_in(imported):
    compose = {"services": {"debezium": {"environment": VARIABLES | {SLOT: "a_$SHOP"}}}}
    assert imported(yaml.safe_dump(compose), SHOP="sales")["source/slot"] == "a_sales"
    entries = {"SHOP": "sales", **VARIABLES, SLOT: "a_$(SHOP)"}
    env = [{"name": name, "value": value} for name, value in entries.items()]
    assert imported(yaml.safe_dump({"containers": [{"env": env}]}))["source/slot"] == "a_sales"


def test_the_operators_resource_is_debezium_server(imported):
    config = changed(dict.fromkeys(["connector.class", "transforms", ROUTE + "type"]))
    spec = {
        "source": {"class": BASE["connector.class"], "config": config},
        "sink": {"type": "kafka", "config": {"producer.bootstrap.servers": "127.0.0.1:2"}},
        "format": {"value": {"type": "json", "config": {"schemas.enable": False}}},
        "transforms": [{"type": BASE[ROUTE + "type"], "config": {"route.by.field": "kind"}}],
    }
    made = imported(yaml.safe_dump({"kind": "DebeziumServer", "spec": spec}), servers=None)
    assert made["kafka/bootstrap_servers"] == "127.0.0.1:2"
    assert made["debezium/properties/value.converter.schemas.enable"] == "false"
    assert made["debezium/properties/transforms.t0.route.by.field"] == "kind"


def test_the_workers_resource_gives_brokers_converters_providers_and_tls(imported):
    config = {
        "value.converter": STRING,
        "config.providers.mounted.class": "org.apache.kafka.common.config.provider"
        ".DirectoryConfigProvider",
    }
    spec = {"bootstrapServers": "127.0.0.1:2", "tls": {}, "config": config}
    worker = {"kind": "KafkaConnect", "metadata": {"name": "workers"}, "spec": spec}
    connector = resource(**{"database.password": "${mounted:/run/db:password}"})
    made = imported(yaml.safe_dump_all([worker, connector]), servers=None)
    assert made["kafka/bootstrap_servers"] == "127.0.0.1:2"
    assert made["kafka/properties/security.protocol"] == "SSL" and "KafkaConnect's tls" in made.told
    assert made["debezium/properties/value.converter"] == STRING
    assert "password='${file:/run/db/password}'" in made["source/dsn"]


def filtered(chain, pattern, **more):
    return {
        "transforms": chain,
        "transforms.drop.type": KAFKA + "transforms.Filter",
        "transforms.drop.predicate": "p",
        "predicates": "p",
        "predicates.p.type": KAFKA + "transforms.predicates.TopicNameMatches",
        "predicates.p.pattern": pattern,
        **more,
    }


NEGATED = {"transforms.drop.negate": "true"}
JAAS = "producer.override.sasl.jaas.config"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required "
OWN = "debezium/properties/"
# Settings, the option that they make, its value, and the text of a warning if one is due.
VALUES = [
    ({"publication.autocreate.mode": " DISABLED "}, "source/create_publication", False, None),
    ({"exactly.once.support": "REQUIRED"}, "delivery/guarantee", "exactly_once", None),
    ({"errors.tolerance": "All"}, "dead_letters/on_poison", "dead_letter", None),
    ({"errors.tolerance": ""}, "dead_letters/on_poison", "stop", "errors.tolerance: is neither"),
    ({"errors.tolerance": "warn"}, "dead_letters/on_poison", "stop", "tolerance: is neither"),
    ({"publication.autocreate.mode": " "}, "source/create_publication", True, "mode: is empty"),
    ({"snapshot.mode": "schema_only"}, "source/snapshot", "never", None),
    (
        {"driver.sslmode": "verify-full", "database.sslmode": "prefer"},
        "source/slot",
        "debezium",
        "driver.sslmode: database.sslmode takes its place",
    ),
    ({"plugin.name": "PGOUTPUT"}, "source/plugin", "pgoutput", None),
    ({"plugin.name": None}, "source/plugin", "pgoutput", "slot is a decoderbufs slot"),
    ({"max.queue.size": 2_000_000_000_000}, "source/slot", "debezium", "max.queue.size: becomes"),
    (
        {"value.converter.schemas.enable": "false"},
        OWN + "value.converter.schemas.enable",
        None,
        "value.converter.schemas.enable: Kafka Connect reads it only beside value.converter",
    ),
    (
        {"value.converter": "Json", "value.converter.schemas.enable": False},
        OWN + "value.converter.schemas.enable",
        "false",
        None,
    ),
    (
        {"value.converter": "io.debezium.converters.ByteBufferConverter"},
        OWN + "value.converter",
        BINARY,
        None,
    ),
    (
        {**VERSION_1, "table.include.list": None, "table.whitelist": "a.b,c.d,e.f"}
        | {"schema.blacklist": "c", "table.blacklist": "e.*"},
        "outbox/tables",
        ["a.b"],
        "Debezium 1.x",
    ),
    ({"table.whitelist": "a.b"}, "outbox/tables", ["public.events"], None),
    (
        {**VERSION_1, ROUTE + "table.field.event.payload.id": "owner"},
        OWN + ROUTE + "table.field.event.key",
        "owner",
        None,
    ),
    (
        {ROUTE + "table.field.event.payload.id": "owner"},
        OWN + ROUTE + "table.field.event.key",
        None,
        "table.field.event.payload.id",
    ),
    (
        {JAAS: PLAIN + "username = 'me' password = 'x';"},
        "kafka/properties/sasl.username",
        "me",
        None,
    ),
    (filtered("drop,route", "__debezium-heartbeat.*"), OWN + "transforms", "route", None),
    (filtered("drop,route", ".*heartbeat.*"), OWN + "transforms", "route", None),
    (filtered("drop,route", ".*events", **NEGATED), OWN + "transforms", "route", None),
    (
        filtered("route,drop", "__debezium-heartbeat.*|sales\\..*"),
        OWN + "transforms",
        "route",
        None,
    ),
    (filtered("route,drop", "outbox\\.event\\..*", **NEGATED), OWN + "transforms", "route", None),
    (
        filtered("route", ".*events", **{ROUTE + "predicate": "p"})
        | {"table.include.list": "public.events,public.invoices"},
        "outbox/tables",
        ["public.events"],
        "no longer published, since they are not outboxes: public.invoices",
    ),
]


@pytest.mark.parametrize(("settings", "option", "value", "warning"), VALUES)
def test_a_value_is_read_as_connect_reads_it(imported, settings, option, value, warning):
    made = imported(settings)
    assert made[option] == value
    assert warning is None or warning in made.told


@pytest.mark.parametrize(
    ("settings", "part"),
    [
        ({"driver.sslmode": "require"}, "sslmode='require'"),
        ({"driver.sslrootcert": "/ca.pem"}, "sslrootcert='/ca.pem'"),
        ({"driver.sslmode": "allow", "database.sslmode": "VERIFY-CA"}, "sslmode='verify-ca'"),
        ({"driver.sslmode": "verify-full", "database.sslmode": ""}, "sslmode='verify-full'"),
        ({"driver.sslrootcert": "/ca.pem", "database.sslrootcert": " "}, "sslrootcert='/ca.pem'"),
        ({"database.sslmode": "require", "database.dbname": "a?sslmode="}, "sslmode='require'"),
        ({"driver.ssl": True}, "sslmode='verify-full'"),
        (
            {
                "database.ssl": "true",
                "driver.sslfactory": "org.postgresql.ssl.NonValidatingFactory",
            },
            "sslmode='require'",
        ),
        (
            {"database.dbname": "sales?sslmode=require"},
            "dbname='sales' user='app' sslmode='require'",
        ),
        ({"driver.sslpassword": "hunter2"}, "sslpassword='${env:DATABASE_SSLPASSWORD}'"),
        ({"database.password": "${directory:/run/db:pw}"}, "password='${file:/run/db/pw}'"),
        ({"database.password": "${envVarProvider:PW}"}, "password='${env:PW}'"),
    ],
)
def test_the_drivers_settings_reach_the_dsn(imported, settings, part):
    assert part in imported(settings)["source/dsn"]


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        ({"publication.autocreate.mode": "off"}, "publication.autocreate.mode: is none of"),
        ({"exactly.once.support": "true"}, "exactly.once.support: is none of"),
        ({"database.port": 70000}, '"database.port" is not a port'),
        ({"database.sslmode": "on"}, '"database.sslmode" is not a TLS mode'),
        ({"max.queue.size": 10**30}, "max.queue.size: is too large"),
        ({"driver.sslfactory": "org.example.Trust"}, "driver.sslfactory: is Java code"),
        ({"database.socketFactory": "org.example.Tunnel"}, "database.socketFactory: is Java"),
        ({"slot.name": "${configmaps:shop/db:slot}"}, "set the environment variable SLOT_NAME"),
        ({"transforms": None}, "relay it with a native configuration"),
        ({"snapshot.mode": "sometimes"}, "snapshot.mode: is not a supported mode"),
        (filtered("drop,route", ".*events"), "transforms.drop.type"),
        (filtered("route,drop", ".*heartbeat.*"), "transforms.drop.type"),
        (filtered("route,drop", "x|outbox.event.Test"), "transforms.drop.type"),
        (filtered("route,drop", "outbox.event.A.*", **NEGATED), "transforms.drop.type"),
        (yaml.safe_dump_all([resource("a"), resource("b")]), 'outbox connectors: "a", "b"'),
        ("// the outbox\n" + json.dumps(BASE, indent=1), "before its JSON"),
        (TERRAFORM, "it is a Terraform file"),
        (TERRAFORM.replace('" = "', '": "'), "it is a Terraform file"),
        ('config = {\n  "connector.class" = var.class\n}\n', "lines of key=value"),
        ({"connector.class": "PostgresCdcSourceV2"}, "set connector.class to io.debezium."),
        (properties({key: f'"{value}"' for key, value in BASE.items()}), "is in quotes"),
        ("spec:\n  config: [\n", "not valid YAML"),
        (
            properties(of_server({"debezium.source.slot.name": "${NO_SLOT}"})),
            '"NO_SLOT" is not set',
        ),
    ],
)
def test_what_cannot_be_followed_is_refused_by_name(imported, content, reason):
    made = imported(content)
    assert made.code == EXIT_CONFIGURATION and reason in made.told, made.told


def test_the_way_on_from_confluent_cloud(imported):
    login = PLAIN + 'username="key" password="secret";'
    copy = {
        "after.state.only": "false",
        "tasks.max": "1",
        "key.converter": "org.apache.kafka.connect.storage.StringConverter",
        "value.converter": "org.apache.kafka.connect.json.JsonConverter",
        "producer.override.security.protocol": "SASL_SSL",
        "producer.override.sasl.mechanism": "PLAIN",
        "producer.override.sasl.jaas.config": login,
    }
    assert imported(copy)["route/router"] == "debezium"


def test_null_is_not_set(imported):
    made = imported(json.dumps({**BASE, "slot.name": None}))
    assert made["source/slot"] == "debezium" and "slot.name: is null" in made.told


def test_only_utf8_is_read(imported):
    text = properties({"database.password": "hunter2ë", **BASE, "database.user": "zoë"})
    assert "user='zoë'" in imported(text)["source/dsn"]
    for encoding, cause in (("latin-1", "line 1 is not UTF-8"), ("utf-16", "iconv -f UTF-16")):
        made = imported(text.encode(encoding))
        assert made.code == EXIT_CONFIGURATION and cause in made.told
        assert "hunter2" not in made.told and not made.text


def test_no_piece_of_a_password_is_told(imported):
    login = PLAIN + 'username="me" password="a${HUNTER2}b";'
    for content in (
        {"database.password": "a${HUNTER2:b}c"},
        properties(of_server({"debezium.source.database.password": "a${HUNTER2}b"})),
        properties(of_server({"debezium.sink.kafka.producer.sasl.jaas.config": login})),
    ):
        for words in (("import-debezium",), ("check-config", "--debezium")):
            made = imported(content, words)
            told = made.text + made.told
            assert "HUNTER2" not in told and ("database.password" in told or "jaas.config" in told)
    whole = properties(of_server({"debezium.source.database.password": "${UNSET}"}))
    assert "password='${env:UNSET}'" in imported(whole)["source/dsn"]


def test_a_reference_may_stand_for_a_whole_login(imported):
    made = imported({JAAS: "${env:LOGIN}"}, LOGIN=PLAIN + 'username="me" password="hunter2";')
    assert made["kafka/properties/sasl.username"] == "me" and "hunter2" not in made.text + made.told


def test_the_servers_formats_choose_the_converters(imported):
    more = {
        "debezium.format.value.schemas.enable": "true",
        "debezium.format.schemas.enable": "false",
        "debezium.source.header.converter.schemas.enable": "true",
        "debezium.source.value.converter": STRING,
    }
    made = imported(properties(of_server(more)))
    parts = ("key", "value", "header")
    assert [made[f"{OWN}{part}.converter"] for part in parts] == [JSON] * 3
    enabled = [made[f"{OWN}{part}.converter.schemas.enable"] for part in parts]
    assert enabled == ["false", "true", "false"]
    assert "debezium.source.value.converter: Debezium Server does not read it" in made.told
    more = {"debezium.format.header": "clientprovided", "debezium.format.header.class": STRING}
    assert imported(properties(of_server(more)))[OWN + "header.converter"] == STRING


def test_the_servers_values_are_expanded(imported):
    settings = of_server(
        {
            "debezium.transforms.route.route.topic.replacement": "${app.topics}.$${routedByValue}",
            "app.topics": "${STAGE:${FALLBACK:dev}}",
            "debezium.source.database.user": "${DB_USER}",
            "debezium.source.database.password": "${DB_PASSWORD:unused}",
            "debezium.source.slot.name": "${SLOT:sales}",
            "debezium.source.publication.name": "of_the_file",
            "%dev.debezium.source.topic.prefix": "other",
            "loop": "${loop}${loop}",
        }
    )
    variables = {"DB_USER": "me", "DB_PASSWORD": "hunter2", "DEBEZIUM_SOURCE_PUBLICATION_NAME": "p"}
    made = imported(properties(settings), **variables)
    assert made[OWN + ROUTE + "route.topic.replacement"] == "dev.${routedByValue}"
    assert "user='me' password='${env:DB_PASSWORD}'" in made["source/dsn"]
    assert (made["source/slot"], made["source/publication"]) == ("sales", "p")
    assert made[OWN + "topic.prefix"] == "sales"
    checked = imported(properties(settings), ("check-config", "--debezium"), **variables)
    assert checked.code == 0 and "hunter2" not in checked.text + checked.told, checked.told


def test_a_replacement_that_is_escaped_twice_is_refused(imported):
    """The real Server unescapes it once, and fails with "Illegal group reference"."""
    more = {"debezium.transforms.route.route.topic.replacement": "shop.$$$${routedByValue}"}
    checked = imported(properties(of_server(more)), ("check-config", "--debezium"))
    assert checked.code == EXIT_CONFIGURATION
    assert "route.topic.replacement" in checked.told and "write ${routedByValue}" in checked.told


def test_what_the_servers_sink_does_is_followed_or_named(imported):
    more = {
        "debezium.sink.type": "pubsub",
        "debezium.transforms.route.table.fields.additional.placement": "a:header,b:partition",
        "debezium.transforms.route.route.topic.replacement": "${routedByValue}",
    }
    made = imported(properties(of_server(more)))
    assert made[OWN + ROUTE + "table.fields.additional.placement"] == "a:header"
    assert made[OWN + ROUTE + "route.topic.replacement"] == "${routedByValue}"
    checked = imported(properties(of_server(more)), ("check-config", "--debezium"))
    assert checked.code == 0
    assert 'warning   debezium.sink.type: the sink "pubsub" is not written to' in checked.text


def test_providers_of_the_worker_become_named_variables(imported):
    login = 'a.PlainLoginModule required username="${vault:k:u}" password="${vault:k:p}";'
    settings = {
        "database.password": "${secrets:shop/db:pw}",
        "slot.name": "${configmaps:db:slot}",
        "producer.override.sasl.jaas.config": login,
    }
    made = imported(settings, SLOT_NAME="from_the_map")
    jaas = "PRODUCER_OVERRIDE_SASL_JAAS_CONFIG"
    assert "password='${env:DATABASE_PASSWORD}'" in made["source/dsn"]
    assert made["source/slot"] == "from_the_map"
    assert made["kafka/properties/sasl.username"] == f"${{env:{jaas}}}"
    assert made["kafka/properties/sasl.password"] == f"${{env:{jaas}_2}}"
    assert "variable DATABASE_PASSWORD" in made.told and f"{jaas}, {jaas}_2" in made.told


def overridden(statement):
    key = "snapshot.select.statement.overrides"
    return {key: "public.events", key + ".public.events": statement}


@pytest.mark.parametrize(
    "rest", ["public.events ORDER BY id", '"events"\norder by at DESC NULLS LAST, events."Id";']
)
def test_a_snapshot_override_that_only_orders_gets_a_warning(imported, rest):
    made = imported(overridden("SELECT * FROM " + rest))
    assert made["source/snapshot"] == "initial" and "in primary key order" in made.told


@pytest.mark.parametrize(
    "rest",
    [
        "* FROM events WHERE NOT sent ORDER BY id",
        "* FROM events ORDER BY id LIMIT 5",
        "* FROM events ORDER BY id OFFSET 5",
        "* FROM unsent_events ORDER BY id",
        "* FROM old.events",
        "id FROM events",
    ],
)
def test_any_other_override_is_refused_if_there_is_a_snapshot(imported, rest):
    made = imported(overridden("SELECT " + rest))
    assert made.code == EXIT_CONFIGURATION and "overrides.public.events: may filter" in made.told
    assert imported(overridden("SELECT " + rest) | {"snapshot.mode": "no_data"}).code == 0
