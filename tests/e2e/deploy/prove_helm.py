"""The chart installs, upgrades and rolls back on a real Kubernetes API server, and loses nothing.

The pods run as processes (support/packaging/kubernetes.py) and relay a steady load all the while.
"""

import json
import urllib.error

import pytest

from support.packaging import rendered
from support.packaging.kubernetes import ControlPlane, Node
from support.packaging.shop import PASSWORD, Shop
from support.proofs import say
from support.servers.certificates import Authority
from support.servers.kafka_broker import shared_broker
from support.servers.secure_postgres import SecurePostgres

DEPLOYMENT = "deployment/shop-outrider"
VALUES = [
    *("-f", rendered.EXAMPLE_VALUES),
    *("--set", "serviceMonitor.enabled=true,prometheusRule.enabled=true,minReadySeconds=1"),
    *("--set", "http.adminTokenSecret.name=outrider-http,http.adminTokenSecret.key=admin"),
    *("--set", "networkPolicy.enabled=true,networkPolicy.egress[0].ports[0].port=5432"),
    *("--set", "networkPolicy.from[0].podSelector.matchLabels.app=prometheus"),
]


@pytest.mark.full
def prove(short):
    authority = Authority()
    with (
        ControlPlane(authority) as plane,
        shared_broker() as kafka,
        SecurePostgres(authority, dead_letters=False) as postgres,
        Shop(postgres, kafka.bootstrap_servers) as shop,
    ):
        plane.start()
        say(f"kube-apiserver {plane.call('/version')['gitVersion']}")
        _prepare_cluster(plane)
        shop.prepare()
        node = Node(plane, "shop", shop)
        _install(node)
        load = shop.workload(rate=100).start(10**9, writers=2)
        try:
            _upgrade(node, shop)
            _broken_upgrade(node, shop)
            _evict(plane, node, shop)
        finally:
            load.stop()
        shop.wait_for_events()
        node.run("helm", "uninstall", "shop", "-n", "shop")
        # There is no garbage collector in this control plane.
        plane.run("kubectl", "delete", "replicasets,pods", "--all", "-n", "shop")
        node.wait_until(lambda: not node.containers, "the pods to stop")
        say(f"exit codes of the pods: {node.exit_codes}")
        assert sorted(set(node.exit_codes)) == [0, 78]
        print(shop.audit().table())
        _kustomize(plane)


def _prepare_cluster(plane):
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    plane.call("/api/v1/namespaces", {"metadata": {"name": "shop", "labels": labels}})
    plane.call("/api/v1/namespaces/shop/secrets", rendered.secret("outrider-db", password=PASSWORD))
    plane.call("/api/v1/namespaces/shop/secrets", rendered.secret("outrider-http", admin="a" * 32))
    # In place of the Prometheus Operator's definitions; these take any fields.
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    for kind in ("ServiceMonitor", "PrometheusRule"):
        group, plural = "monitoring.coreos.com", f"{kind.lower()}s"
        spec = {
            "group": group,
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        }
        definition = {"metadata": {"name": f"{plural}.{group}"}, "spec": spec}
        plane.call("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    plane.run("kubectl", "wait", "--for=condition=established", "--timeout=5m", "crd", "--all")


def _helm(node, command, *more):
    node.run("helm", command, "shop", rendered.CHART, "-n", "shop", *VALUES, *more)


def _wait_for_rollout(node):
    """The names of the two pods, once one is active and the other stands by."""
    node.run("kubectl", "rollout", "status", "-n", "shop", DEPLOYMENT)

    def settled():
        lines = [each.probe(9640, "/readyz") for each in node.containers.values()]
        return len(lines) == 2 and all(lines) and sum("standby" in line for line in lines) == 1

    node.wait_until(settled, "an active relay and a standby")
    return set(node.containers)


def _install(node):
    _helm(node, "install", "--wait")
    _wait_for_rollout(node)
    say("helm install: an active relay and a standby, admitted as pod security 'restricted'")


def _upgrade(node, shop):
    before = set(node.containers)
    _helm(node, "upgrade", "--wait", "--set", "podDisruptionBudget.maxUnavailable=50%")
    assert _wait_for_rollout(node) == before
    _helm(node, "upgrade", "--wait", "--set", "config.log.format=text")
    assert not _wait_for_rollout(node) & before
    for container in node.containers.values():
        assert "outrider starts" in container.log_text() and container.log_text()[0] != "{"
    shop.wait_for_events()
    say("helm upgrade: another configuration replaced both pods, another budget none")


def _broken_upgrade(node, shop):
    before = set(node.containers)
    _helm(node, "upgrade", "--set", "config.log.levle=debug")
    (ended,) = node.wait_until(
        lambda: [each for each in node.containers.values() if not each.running()], "the new pod"
    )
    assert 'did you mean "level"' in ended.log_text()
    shop.wait_for_events()
    node.run("helm", "rollback", "shop", "-n", "shop", "--wait")
    assert _wait_for_rollout(node) == before
    say("an upgrade with a misspelt option left both old pods relaying; helm rollback ended it")


def _evict(plane, node, shop):
    def evicted(name):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        try:
            return bool(plane.call(f"/api/v1/namespaces/shop/pods/{name}/eviction", eviction))
        except urllib.error.HTTPError as error:
            assert error.code == 429, error.read()
            return False

    standby, active = sorted(
        node.containers,
        key=lambda name: "standby" not in node.containers[name].probe(9640, "/readyz"),
    )
    node.wait_until(lambda: evicted(active), "the budget to allow an eviction")
    assert not evicted(standby)
    assert standby in _wait_for_rollout(node)
    shop.wait_for_events()
    say("the budget let the active relay be evicted, and not the standby with it")


def _kustomize(plane):
    plane.run("kubectl", "apply", "-k", rendered.OVERLAY)
    stranger = {
        "metadata": {"name": "stranger"},
        "spec": {
            "serviceAccountName": "outrider",
            "containers": [{"name": "main", "image": "registry.example.com/other:1"}],
        },
    }
    plane.call("/api/v1/namespaces/outrider/pods", stranger)
    wait = ["kubectl", "wait", "-n", "outrider", "--timeout=5m"]
    plane.run(*wait, "--for=jsonpath={.status.replicas}=2", "deployment/outrider")
    plane.run(*wait, "--for=jsonpath={.status.expectedPods}=2", "pdb/outrider")
    pods = json.loads(plane.run("kubectl", "get", "pods", "-n", "outrider", "-o", "json"))
    assert len(pods["items"]) == 3
    say("kubectl apply -k: it made its namespace, and its budget counts 2 of the 3 pods there")
