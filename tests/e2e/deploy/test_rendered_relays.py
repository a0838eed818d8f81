"""What chart, Kustomize, Compose, image and unit would start is run, and relays events."""

import json
import os
import re
import subprocess

import pytest

from support.clients.consumer import Consumer
from support.downloads.deploy_tools import ROOT
from support.packaging import debian_package, rendered
from support.packaging.shop import PASSWORD, Shop
from support.rigs.relay import EXIT_CONFIGURATION
from support.servers.certificates import Authority
from support.servers.secure_postgres import SecurePostgres

EVENTS = 200
EXAMPLE = (ROOT / "packaging" / "example.yaml").read_text(encoding="utf-8")
# A container moves only an address that is written out to a free port.
EXAMPLE += "http:\n  listen: 127.0.0.1:9640\n"
VARIABLES = {
    "OUTRIDER_PIPELINES__0__NAME": "shop",
    "OUTRIDER_PIPELINES__0__SOURCE__DSN": (
        "host=db.internal dbname=shop user=outrider_relay password=${env:RELAY_PASSWORD}"
    ),
    "OUTRIDER_PIPELINES__0__KAFKA__BOOTSTRAP_SERVERS": "kafka.internal:9092",
    "RELAY_PASSWORD": PASSWORD,
}


@pytest.fixture(scope="module")
def secure_postgres():
    with SecurePostgres(Authority(), dead_letters=False) as cluster:
        yield cluster


@pytest.fixture
def shop(secure_postgres, kafka):
    with Shop(secure_postgres, kafka.bootstrap_servers) as made:
        yield made


def relays_events(shop, container):
    shop.workload().run(EVENTS, writers=1)
    shop.wait_for_events()
    assert container.stop() == 0, container.log_text()
    assert shop.audit().committed >= EVENTS
    assert PASSWORD not in container.log_text()


def start_pod(shop, manifests):
    """Returns the container and the answer to its readiness probe."""
    spec = rendered.one(manifests, "Deployment")["spec"]["template"]["spec"]
    container = shop.container(rendered.pod(spec, manifests)).start()
    container.wait_for(*rendered.probe_target(spec, "livenessProbe"))
    return container, container.wait_for(*rendered.probe_target(spec, "readinessProbe"))


def test_the_pods_of_the_chart_are_an_active_relay_and_its_standby(shop):
    shop.prepare()
    manifests = [*rendered.chart(), rendered.secret("outrider-db", password=PASSWORD)]
    (active, first), (standby, second) = start_pod(shop, manifests), start_pod(shop, manifests)
    assert "standby" not in first and "standby" in second
    assert "standby" in standby.run("outrider", "status")
    standby.run("outrider", "doctor")
    load = shop.workload().run(EVENTS, writers=1)
    shop.wait_for_events()
    assert active.stop() == 0
    load.run(EVENTS, writers=1)
    assert shop.audit().committed >= 2 * EVENTS


def test_the_chart_runs_a_pipeline_that_is_all_variables(shop):
    shop.prepare()
    values = {
        "config": {"pipelines": []},
        "existingSecrets": [],
        "envFrom": [{"secretRef": {"name": "all"}}],
        "http": {"port": 9700},
    }
    container, _ = start_pod(shop, [*rendered.chart(values), rendered.secret("all", **VARIABLES)])
    relays_events(shop, container)


def test_the_tokens_of_the_chart_close_the_metrics_and_leave_the_probes_open(shop):
    shop.prepare()
    tokens = {"reader": "the-token-of-the-readers", "admin": "the-token-of-the-admins"}
    http = {
        "tokenSecret": {"name": "http", "key": "reader"},
        "adminTokenSecret": {"name": "http", "key": "admin"},
    }
    secrets = [rendered.secret("outrider-db", password=PASSWORD), rendered.secret("http", **tokens)]
    container, _ = start_pod(shop, [*rendered.chart({"http": http}), *secrets])

    def admitted():
        tried = [None, *tokens.values(), "the-token-after-a-rotation"]
        return [bool(container.probe(9640, "/metrics", token=token)) for token in tried]

    assert admitted() == [False, True, True, False]
    container.write("/run/tokens/token/reader", "the-token-after-a-rotation")
    assert admitted() == [False, False, True, True]
    assert "shop" in container.run("outrider", "status")


def test_the_pod_of_kustomize_relays(shop):
    shop.prepare(password="replace-me")
    container, _ = start_pod(shop, rendered.kustomization())
    assert "shop" in container.run("outrider", "status")
    relays_events(shop, container)


def test_the_services_of_compose_prepare_the_database_and_relay(shop):
    shop.postgres.query("DROP ROLE IF EXISTS outrider_relay")
    token = "the-token-of-the-page"
    model = rendered.compose(
        RELAY_PASSWORD=PASSWORD, POSTGRES_PASSWORD=shop.postgres.password, HTTP_TOKEN=token
    )
    services = model["services"]
    init, password, relay = (
        shop.container(rendered.service(services[name])) for name in ("init", "password", "relay")
    )
    for _each_up in range(2):
        init.run()
        password.run()
    # The manual's way to try it calls this function.
    assert shop.postgres.scalar(
        "SELECT count(*) FROM pg_proc WHERE proname = 'emit'", dbname="shop"
    )
    (port,) = services["relay"]["ports"]
    relay.start().wait_for(port["target"], "/readyz")
    for path in ("/status", "/metrics"):
        assert relay.probe(port["target"], path, token=token)
        assert not relay.probe(port["target"], path)
    (secret,) = services["prometheus"]["secrets"]
    assert model["secrets"][secret["source"]]["environment"] == "HTTP_TOKEN"
    relay.run(*services["relay"]["healthcheck"]["test"][1:])
    assert init.hosts | password.hosts | relay.hosts == {"postgres", "kafka:9092"}
    relays_events(shop, relay)


def test_the_image_runs_from_variables_alone(shop):
    shop.prepare()
    container = shop.container(rendered.image(**VARIABLES))
    container.run("outrider", "doctor")
    container.start().wait_for(9640, "/readyz")
    relays_events(shop, container)


def test_the_image_without_file_and_variables_says_which_file_it_missed(shop):
    output = shop.container(rendered.image()).run(expect=EXIT_CONFIGURATION)
    assert re.search(r"there is no file \S*/etc/outrider/outrider.yaml.*no pipeline", output, re.S)


@pytest.mark.parametrize("reference", ["${env:DSN}", "${file:/run/secrets/dsn}"])
def test_an_empty_dsn_is_not_libpqs_default(shop, reference):
    """Those defaults would work here."""
    shop.prepare()
    defaults = {
        "PGHOST": "127.0.0.1",
        "PGPORT": str(shop.postgres.port),
        "PGDATABASE": "shop",
        "PGUSER": "outrider_relay",
        "PGPASSWORD": PASSWORD,
    }
    variables = {**VARIABLES, **defaults, "OUTRIDER_PIPELINES__0__SOURCE__DSN": reference}
    launch = rendered.image(**variables, DSN="")
    launch.files["/run/secrets/dsn"] = "\n"
    container = shop.container(launch)
    for command in (["run", "--until-idle", "1"], ["init", "--apply"], ["teardown", "--yes"]):
        output = container.run("outrider", *command, expect=EXIT_CONFIGURATION)
        assert "is empty, and stands for a connection string" in output
    container.run("outrider", "doctor", "--set", "pipelines.0.source.dsn=postgresql://")


def host_with(text, name="orders"):
    files = {
        f"/etc/outrider/{name}.yaml": text,
        f"/etc/outrider/{name}.env": "RELAY_PASSWORD=between us\n",
    }
    return rendered.unit(name, files)


def doctor_on_the_socket(container, expect):
    arguments = ["doctor", "-c", "/etc/outrider/orders.yaml", "--json"]
    report = json.loads(container.run("outrider", *arguments, expect=expect).splitlines()[-1])
    return next(check for check in report["checks"] if check["number"] == 2)


def test_the_unit_relays_with_the_example_under_any_name(shop):
    shop.prepare(password="between us")
    stopped = host_with(EXAMPLE)
    stopped.folders.clear()
    assert doctor_on_the_socket(shop.container(stopped), expect=0)["verdict"] == "pass"
    container = shop.container(host_with(EXAMPLE)).start()
    container.wait_for(9640, "/readyz", "127.0.0.1")
    assert "example" in container.run("outrider", "status", "-c", "/etc/outrider/orders.yaml")
    relays_events(shop, container)


def test_doctor_fails_on_a_socket_folder_that_nobody_makes(shop):
    shop.prepare(password="between us")
    text = EXAMPLE + "control: {socket: /run/outrider-example/control.sock}\n"
    container = shop.container(host_with(text))
    assert "control socket" in container.run(expect=EXIT_CONFIGURATION)
    check = doctor_on_the_socket(container, expect=1)
    assert check["verdict"] == "fail"
    assert check["fix"]["text"] == "control.socket: /run/outrider-orders/control.sock"


@pytest.fixture
def three_brokers():
    """librdkafka's mock cluster, which lives as long as this producer."""
    command = ["kcat", "-P", "-b", "127.0.0.1:1", "-t", "unused", "-X", "test.mock.num.brokers=3"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE) as kcat:
        try:
            yield next(
                found[1]
                for line in kcat.stderr
                if (found := re.search(r"replaced with (\S+)", line.decode()))
            )
        finally:
            kcat.kill()


def test_the_limits_of_the_unit_and_of_a_shell_leave_room_for_many_pipelines(
    secure_postgres, three_brokers
):
    names = [f"p{number}" for number in range(8)]
    text = "version: 1\nhttp: {listen: 127.0.0.1:9640}\npipelines:\n" + "".join(
        f"- name: {name}\n"
        f"  source: {{slot: {name}, create_slot: true, plugin: pgoutput,\n"
        f"    dsn: 'host=db dbname=shop user=postgres password={secure_postgres.password}'}}\n"
        f"  route: {{topic: {name}}}\n"
        f"  kafka:\n    bootstrap_servers: kafka:9092\n"
        for name in names
    )
    with Shop(secure_postgres, three_brokers) as shop:
        shop.init()
        launch = host_with(text)
        launch.command[:0] = ["prlimit", "--nofile=64:"]
        container = shop.container(launch).start()
        container.wait_for(9640, "/readyz", "127.0.0.1")
        shop.query(
            "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
            " VALUES ('order', 'one', 'Placed', '{}')"
        )
        records = Consumer(three_brokers).read_until(names, len(names), timeout_s=120)
        assert [(record.topic, record.key) for record in records] == [(x, b"one") for x in names]
        threads, files = (len(os.listdir(f"/proc/{container.pid}/{x}")) for x in ("task", "fd"))
    print(f"8 pipelines on 3 brokers: {threads} threads, {files} descriptors")
    assert files > 64
    # The most pipelines that a file may have.
    for limit, used in (("TasksMax", threads), ("LimitNOFILE", files)):
        assert used / len(names) * 1000 < int(*debian_package.unit_values(limit))
