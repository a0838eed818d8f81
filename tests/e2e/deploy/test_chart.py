"""The manifests that the chart and Kustomize render, and what the chart refuses."""

import json
import re
import shutil
import subprocess

import pytest
import yaml

from support.downloads import deploy_tools, promtool
from support.downloads.deploy_tools import ROOT, ToolError
from support.packaging import deploy_files, rendered
from support.packaging.rendered import CHART, chart, one
from support.rigs.relay import binary, environment

RULES = ROOT / "monitoring" / "prometheus" / "outrider-alerts.yaml"
MONITORED = {"serviceMonitor": {"enabled": True}, "prometheusRule": {"enabled": True}}
NO_PIPELINES = {"config": {"pipelines": []}}
TOKEN = {"name": "http", "key": "token"}
SYNTAX = "a: {{ .Release.Name }} \"b\" 'c' #d \\n é 🚀\n---\nkind: Secret\n\t${routedByValue}"


def template(manifests):
    return one(manifests, "Deployment")["spec"]["template"]


def config_text(manifests):
    return one(manifests, "ConfigMap")["data"]["outrider.yaml"]


def pipeline(**more):
    return {"config": {"pipelines": [{"name": "shop", **more}]}}


def selectors(manifests):
    (spread,) = template(manifests)["spec"]["topologySpreadConstraints"]
    return [
        one(manifests, "Deployment")["spec"]["selector"]["matchLabels"],
        one(manifests, "PodDisruptionBudget")["spec"]["selector"]["matchLabels"],
        one(manifests, "Service")["spec"]["selector"],
        spread["labelSelector"]["matchLabels"],
    ]


def assert_select_only_their_own_pods(*installations):
    for own in installations:
        for selector in selectors(own):
            for other in installations:
                matches = selector.items() <= template(other)["metadata"]["labels"].items()
                assert selector and matches == (other is own), selector


def test_helm_lint_finds_nothing():
    output = deploy_tools.run("helm", "lint", "--strict", CHART, "-f", rendered.EXAMPLE_VALUES)
    assert "0 chart(s) failed" in output


def test_the_schema_knows_exactly_the_values():
    schema = json.loads((CHART / "values.schema.json").read_text(encoding="utf-8"))
    values = yaml.safe_load((CHART / "values.yaml").read_text(encoding="utf-8"))
    assert schema["properties"].keys() == values.keys() | {"global", "enabled"}


def test_the_chart_has_the_pod_of_kustomize():
    """That one is checked in packaging/test_deploy_files.py."""
    helm, kustomize = template(chart())["spec"], template(rendered.kustomization())["spec"]
    for key in kustomize.keys() - {"containers", "volumes", "serviceAccountName"}:
        assert key == "topologySpreadConstraints" or helm[key] == kustomize[key], key
    for key in ("livenessProbe", "readinessProbe", "resources", "securityContext", "ports"):
        assert helm["containers"][0][key] == kustomize["containers"][0][key], key
    assert helm["containers"][0]["readinessProbe"]["httpGet"]["path"] == "/readyz/any"


def test_a_job_runs_a_command_in_the_relays_pod_and_is_no_relay():
    assert not [each for each in chart() if each["kind"] == "Job"]
    words = ["adopt", "--since", SYNTAX, "--apply"]
    manifests = chart({"job": {"args": words}})
    job, relay = one(manifests, "Job")["spec"]["template"], template(manifests)["spec"]
    (container,) = job["spec"]["containers"]
    without_probes = {k: v for k, v in relay["containers"][0].items() if not k.endswith("Probe")}
    assert container == without_probes | {"args": words}
    for key in ("volumes", "securityContext", "serviceAccountName"):
        assert job["spec"][key] == relay[key]
    for selector in selectors(manifests):
        assert not selector.items() <= job["metadata"]["labels"].items()


def test_two_releases_select_only_their_own_pods():
    labels = {"app.kubernetes.io/instance": "mail", "team": "orders"}
    shop = chart({"commonLabels": labels, "podLabels": labels})
    assert_select_only_their_own_pods(shop, chart(release="mail"))
    assert all(each["metadata"]["labels"]["team"] == "orders" for each in shop)


def test_two_overlays_select_only_their_own_pods(tmp_path):
    shutil.copytree(deploy_files.KUBERNETES, tmp_path / "shipped")
    overlays = []
    for name in ("shop", "mail"):
        (tmp_path / name).mkdir()
        overlay = {
            "resources": ["../shipped/example"],
            "nameSuffix": f"-{name}",
            "labels": [{"pairs": {"app.kubernetes.io/instance": name}, "includeSelectors": True}],
        }
        (tmp_path / name / "kustomization.yaml").write_text(json.dumps(overlay))
        overlays.append(rendered.kustomization(tmp_path / name))
    assert_select_only_their_own_pods(*overlays)


def test_the_overlay_makes_its_namespace_and_selects_by_labels():
    manifests = rendered.kustomization()
    assert_select_only_their_own_pods(manifests)
    namespace = one(manifests, "Namespace")
    used = {each["metadata"]["namespace"] for each in manifests if each is not namespace}
    assert used == {namespace["metadata"]["name"]}


def test_pods_are_replaced_for_what_they_read_only_at_their_start():
    role = {"eks.amazonaws.com/role-arn": "arn:aws:iam::123456789012:role/outrider"}
    with_role = chart({"serviceAccount": {"annotations": role}})
    assert one(with_role, "ServiceAccount")["metadata"]["annotations"] == role
    before = template(chart())
    assert template(with_role) != before
    assert template(chart({"config": {"log": {"level": "debug"}}})) != before
    assert template(chart({**MONITORED, "replicaCount": 3})) == before


def test_text_stays_text():
    texts = {"note": SYNTAX, "number": "007", "word": "no"}
    manifests = chart(
        {
            **pipeline(source={"heartbeat_sql": SYNTAX}, kafka={"properties": texts}),
            "podAnnotations": texts,
            "serviceAccount": {"annotations": texts, "name": "true"},
            "env": [{"name": "NOTE", "value": SYNTAX}],
            "existingSecrets": ["123"],
            "fullnameOverride": "null",
        },
        "--namespace=42",
    )
    assert {each["metadata"]["namespace"] for each in manifests} == {"42"}
    assert "Secret" not in [each["kind"] for each in manifests]
    (written,) = yaml.safe_load(config_text(manifests))["pipelines"]
    assert (written["source"]["heartbeat_sql"], written["kafka"]["properties"]) == (SYNTAX, texts)
    assert one(manifests, "ServiceAccount", "true")["metadata"]["annotations"] == texts
    pod = one(manifests, "Deployment", "null")["spec"]["template"]
    assert texts.items() <= pod["metadata"]["annotations"].items()
    assert {"name": "NOTE", "value": SYNTAX} in pod["spec"]["containers"][0]["env"]
    assert pod["spec"]["volumes"][-1]["secret"]["secretName"] == "123"


def test_the_relay_reads_from_the_values_what_it_would_read_from_a_file():
    """Helm reads numbers as floats, and on and off as booleans."""
    pipelines = """
  pipelines:
  - name: shop
    source: {dsn: host=db, heartbeat_sql: "SELECT 'a: b',  '%s'  -- é"}
    kafka: {bootstrap_servers: "k:9092", properties: {message.max.bytes: 10000000}}
    route: {replacement: "events.${routedByValue}"}
    cleanup: {retention_ms: 315360000000}
    dead_letters: {automatic_retry: off}
  - name: hooks
    source: {dsn: host=db, slot: hooks}
    webhook: {url: "http://127.0.0.1:1/${topic}?a=b", dead_letter_statuses: [400, 409]}
  - name: streams
    source: {dsn: host=db, slot: streams}
    nats: {servers: ["nats://127.0.0.1:1", "127.0.0.1:2"], key_header: ""}
""" % ("long  text " * 20)

    def effective(text):
        command = [binary(), "check-config", "--print", "-c", "/dev/stdin"]
        done = subprocess.run(
            command, input=text, capture_output=True, encoding="utf-8", env=environment()
        )
        assert done.returncode == 0, done.stderr
        return yaml.safe_load(done.stdout)["pipelines"]

    assert effective(config_text(chart("config:" + pipelines))) == effective(
        "  version: 1" + pipelines
    )


@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
def test_a_whole_file_arrives_as_it_is(tmp_path, line_end):
    text = "---\n" + (ROOT / "packaging" / "example.yaml").read_text(encoding="utf-8")
    text = (text + "    limits: {shutdown_timeout_ms: 90500}  # {{ x }}\n").replace("\n", line_end)
    (tmp_path / "file").write_bytes(text.encode())
    manifests = chart(NO_PIPELINES, f"--set-file=configText={tmp_path / 'file'}")
    assert config_text(manifests) == text
    assert template(manifests)["spec"]["terminationGracePeriodSeconds"] == 91 + 30


def test_what_exists_is_used_and_not_made():
    values = {
        **NO_PIPELINES,
        "existingConfigMap": "mine",
        "serviceAccount": {"create": False, "name": "ours"},
        "podDisruptionBudget": {"enabled": False},
        "image": {"digest": "sha256:" + "0" * 64},
        "podSecurityContext": {"runAsUser": None, "runAsGroup": None, "fsGroup": None},
    }
    manifests = chart(values)
    assert {each["kind"] for each in manifests} == {"Deployment", "Service"}
    spec = template(manifests)["spec"]
    assert spec["volumes"][0]["configMap"]["name"] == "mine"
    assert spec["serviceAccountName"] == "ours"
    assert spec["containers"][0]["image"] == "registry.example.com/outrider@sha256:" + "0" * 64
    assert spec["securityContext"].keys() == {"runAsNonRoot", "seccompProfile"}


@pytest.mark.parametrize(
    "values, says",
    [
        ({"replicas": 3}, "replicas"),
        ({"image": {"tag": 1.10}}, "image.tag"),
        ({"image": {"repository": ""}}, "image.repository is not set"),
        ({"image": {"repository": "registry.example.com/outrider:1"}}, "image.repository"),
        ({"existingSecrets": ["../etc"]}, "existingSecrets"),
        ({"env": [{"name": "PASSWORD", "value": 123}]}, "env.0.value"),
        ({"config": {"pipelines": [{"source": {}}]}}, "name"),
        (pipeline(kafka={"bootstrap_servers": None}), "kafka.bootstrap_servers"),
        (NO_PIPELINES, "no pipeline is defined"),
        ({"configText": "version: 1"}, "set only one of"),
        (
            {**NO_PIPELINES, "configText": "pipelines: [{limits: {shutdown_timeout_ms: 2m}}]"},
            "shutdown_timeout_ms as a number",
        ),
        ({**MONITORED, "config": {"http": {"token": "${env:T}"}}}, "serviceMonitor.tokenSecret"),
        ({"http": {"tokenSecret": {"name": "http"}}}, "http.tokenSecret"),
        ({"http": {"tokenSecret": {**TOKEN, "key": "../a"}}}, "http.tokenSecret.key"),
        ({"http": {"tokenSecret": TOKEN, "adminTokenSecret": TOKEN}}, "a key of its own"),
        (
            {"http": {"tokenSecret": TOKEN}, "config": {"http": {"token": "${env:T}"}}},
            "only one of http.tokenSecret",
        ),
        ({"networkPolicy": {"ingress": []}}, "ingress"),
        ({"prometheusRule": {"enabled": True, "disabled": ["Down"]}}, "there is no alert"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_wrong_values_are_refused_by_name(values, says):
    with pytest.raises(ToolError, match=says):
        chart(values)


def test_the_rules_are_those_of_monitoring():
    copy = CHART / "files" / RULES.name
    assert copy.read_bytes() == RULES.read_bytes(), f"run: cp {RULES} {copy}"
    rules = one(chart({"prometheusRule": {"enabled": True}}), "PrometheusRule")
    assert rules["spec"] == yaml.safe_load(RULES.read_text(encoding="utf-8"))


def test_the_monitor_finds_the_service_and_has_the_token():
    token = {"name": "metrics", "key": "token"}
    monitor = {"enabled": True, "tokenSecret": token, "labels": {"release": "prometheus"}}
    manifests = chart({"serviceMonitor": monitor, "config": {"http": {"token": "${env:T}"}}})
    monitor, service = one(manifests, "ServiceMonitor"), one(manifests, "Service")
    assert monitor["metadata"]["labels"]["release"] == "prometheus"
    selector = monitor["spec"]["selector"]["matchLabels"]
    assert selector and selector.items() <= service["metadata"]["labels"].items()
    ((endpoint,), (port,)) = monitor["spec"]["endpoints"], service["spec"]["ports"]
    assert endpoint["port"] == port["name"]
    assert endpoint["authorization"] == {"credentials": token}


def test_the_monitor_gets_the_readers_token_of_the_chart():
    http = {"tokenSecret": TOKEN, "adminTokenSecret": {**TOKEN, "key": "admin"}}
    (endpoint,) = one(chart({**MONITORED, "http": http}), "ServiceMonitor")["spec"]["endpoints"]
    assert endpoint["authorization"] == {"credentials": TOKEN}


def test_the_values_of_a_release_without_tokens_and_policy_still_render():
    """`helm upgrade --reuse-values` leaves out the defaults of the new chart."""
    older = {"networkPolicy": None, "http": {"tokenSecret": None, "adminTokenSecret": None}}
    assert chart({**MONITORED, **older}) == chart(MONITORED)


def test_a_policy_without_peers_admits_nobody_to_the_relays_and_the_job():
    manifests = chart({"networkPolicy": {"enabled": True}, "job": {"args": ["verify"]}})
    policy = one(manifests, "NetworkPolicy")["spec"]
    selector = policy.pop("podSelector")
    assert policy == {"policyTypes": ["Ingress"]}
    (among,) = selector["matchExpressions"]
    assert among["operator"] == "In"

    def selects(pod):
        labels = pod["metadata"]["labels"]
        named = labels[among["key"]] in among["values"]
        return named and selector["matchLabels"].items() <= labels.items()

    assert selects(template(manifests)) and selects(one(manifests, "Job")["spec"]["template"])
    assert not selects(template(chart(release="mail")))
    assert not selects(template(chart({"nameOverride": "sibling"})))


def test_the_manuals_policy_opens_the_http_port_the_servers_and_dns():
    page = (ROOT / "docs/guides/kubernetes.md").read_text(encoding="utf-8")
    (values,) = re.findall(r"```yaml\n([^`]*networkPolicy:[^`]*)```", page)
    wanted = yaml.safe_load(values)["networkPolicy"]
    policy = one(chart(values, "--set=http.port=9700"), "NetworkPolicy")["spec"]
    assert policy["policyTypes"] == ["Ingress", "Egress"]
    http = {"protocol": "TCP", "port": 9700}
    assert policy["ingress"] == [{"from": wanted["from"], "ports": [http]}]
    dns = {"ports": [{"protocol": protocol, "port": 53} for protocol in ("UDP", "TCP")]}
    assert policy["egress"] == [dns, *wanted["egress"]]


def test_the_rules_of_a_release_see_only_its_own_series(tmp_path):
    chosen = {"enabled": True, "disabled": ["OutriderPaused"], "alertLabels": {"team": "orders"}}
    manifests = chart({**MONITORED, "prometheusRule": chosen}, "--namespace=live")
    (endpoint,) = one(manifests, "ServiceMonitor")["spec"]["endpoints"]
    job = endpoint["relabelings"][0]["replacement"]
    spec = one(manifests, "PrometheusRule")["spec"]
    (source,) = yaml.safe_load(RULES.read_text(encoding="utf-8"))["groups"]
    kept = [rule for rule in source["rules"] if rule["alert"] != "OutriderPaused"]
    for rule, original in zip(spec["groups"][0]["rules"], kept, strict=True):
        matcher = f'job="{job}"'
        assert rule["expr"].count(matcher) == len(re.findall(r"\bup\b|outbox_", original["expr"]))
        unscoped = rule["expr"].replace(f"{{{matcher}}}", "").replace(f"{matcher},", "")
        assert unscoped == original["expr"]

    labels = {"job": job, "pipeline": "shop", "namespace": "live", "team": "orders"}
    alert = {
        "exp_labels": {**labels, "severity": "critical"},
        "exp_annotations": {
            "summary": "no relay streams pipeline shop; relays are there",
            "runbook": "docs/reference/alerts.md#outridernoactiverelay",
        },
    }
    series = [
        {"series": f'outbox_role{{job="{each}", pipeline="shop", role="active"}}', "values": "0x9"}
        for each in (job, "staging/shop-outrider")
    ]
    expected = {"eval_time": "5m", "alertname": "OutriderNoActiveRelay", "exp_alerts": [alert]}
    test = {"interval": "1m", "input_series": series, "alert_rule_test": [expected]}
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump(spec))
    (tmp_path / "test.yaml").write_text(
        yaml.safe_dump({"rule_files": ["rules.yaml"], "tests": [test]})
    )
    done = promtool.run("test", "rules", str(tmp_path / "test.yaml"))
    assert done.returncode == 0, done.stdout
