"""A Kubernetes control plane on loopback, and a stand-in for a node that runs pods as processes.

etcd, kube-apiserver and the controllers are the real ones. There is no scheduler or kubelet.
"""

import contextlib
import json
import secrets
import ssl
import urllib.error
import urllib.request
from datetime import UTC, datetime
from pathlib import Path

from support import cleanup
from support.downloads import deploy_tools
from support.packaging import rendered
from support.process import start_server

_TIMEOUT_S = 600


class ControlPlane(contextlib.ExitStack):
    def __init__(self, authority):
        super().__init__()
        self._authority = authority
        self._folder = Path(cleanup.server_directory("outrider-kubernetes-"))
        self._token = secrets.token_hex(16)
        self._port = cleanup.free_port()
        self._url = f"https://127.0.0.1:{self._port}"
        self._servers = {}
        self.kubeconfig = str(self._folder / "kubeconfig")
        context = ssl.create_default_context(cafile=authority.path)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        self._opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
        )

    def start(self):
        self._write_kubeconfig()
        self._start_api_server(self._start_etcd())
        cleanup.wait_until(self._is_ready, _TIMEOUT_S, "kube-apiserver", 0.5)
        self._start(
            "kube-controller-manager",
            f"--kubeconfig={self.kubeconfig}",
            "--secure-port=0",
            "--leader-elect=false",
            "--controllers=deployment,replicaset,disruption,serviceaccount",
        )
        return self

    def call(self, path, body=None, method=None):
        """The decoded answer; raises urllib's HTTPError."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        request = urllib.request.Request(
            self._url + path,
            data=body and json.dumps(body).encode(),
            method=method,
            headers={"Authorization": f"Bearer {self._token}", "Content-Type": kind},
        )
        with self._opener.open(request, timeout=60) as answer:
            return json.load(answer) if "json" in answer.headers["Content-Type"] else answer.read()

    def run(self, tool, *arguments, text=None):
        return deploy_tools.run(tool, *arguments, text=text, KUBECONFIG=self.kubeconfig)

    def _is_ready(self):
        for name, process in self._servers.items():
            assert process.poll() is None, (self._folder / f"{name}.log").read_text()[-3000:]
        try:
            return self.call("/readyz")
        except OSError:
            return False

    def _write_kubeconfig(self):
        cluster = {"server": self._url, "certificate-authority": self._authority.path}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self._token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        Path(self.kubeconfig).touch(0o600)
        Path(self.kubeconfig).write_text(json.dumps(config))

    def _start_etcd(self):
        clients, peers = (f"http://127.0.0.1:{cleanup.free_port()}" for _ in range(2))
        self._start(
            "etcd",
            f"--data-dir={self._folder}/etcd",
            f"--listen-client-urls={clients}",
            f"--advertise-client-urls={clients}",
            f"--listen-peer-urls={peers}",
            f"--initial-advertise-peer-urls={peers}",
            f"--initial-cluster=default={peers}",
        )
        return clients

    def _start_api_server(self, etcd):
        certificate, key = self._authority.issue("kubernetes", "127.0.0.1")
        tokens = self._folder / "tokens.csv"
        tokens.write_text(f"{self._token},admin,admin,system:masters\n")
        self._start(
            "kube-apiserver",
            f"--etcd-servers={etcd}",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none",
            f"--secure-port={self._port}",
            f"--cert-dir={self._folder}",
            f"--tls-cert-file={certificate}",
            f"--tls-private-key-file={key}",
            f"--token-auth-file={tokens}",
            f"--service-account-issuer={self._url}",
            f"--service-account-key-file={certificate}",
            f"--service-account-signing-key-file={key}",
            "--service-cluster-ip-range=192.0.2.0/24",
        )

    def _start(self, name, *flags):
        process = self._servers[name] = start_server(
            [deploy_tools.program(name), *flags],
            self._folder / f"{name}.log",
            env=deploy_tools.environment(),
        )
        self.callback(process.wait)
        self.callback(process.kill)


class Node:
    """Runs the pods of one namespace in the shop's containers, and reports their readiness probes.

    It acts only inside wait_until() and run().
    """

    def __init__(self, plane, namespace, shop):
        self._plane, self._shop = plane, shop
        self._path = f"/api/v1/namespaces/{namespace}"
        self.containers = {}  # By the pod's name.
        self.ready = set()
        self.exit_codes = []

    def wait_until(self, condition, what):
        return cleanup.wait_until(lambda: self._sync() or condition(), _TIMEOUT_S, what, 0.3)

    def run(self, tool, *arguments, expect=0):
        """Output of a command that waits for pods."""
        log = Path(cleanup.temporary_directory("outrider-command-"), "log")
        process = start_server(
            [deploy_tools.program(tool), *arguments],
            log,
            env=deploy_tools.environment(KUBECONFIG=self._plane.kubeconfig),
        )
        try:
            self.wait_until(lambda: process.poll() is not None, tool)
        finally:
            process.kill()
        assert process.wait() == expect, log.read_text()
        return log.read_text()

    def _items(self, resource, kind):
        items = self._plane.call(f"{self._path}/{resource}")["items"]
        return [{"kind": kind, **item} for item in items]

    def _sync(self):
        pods = {pod["metadata"]["name"]: pod["spec"] for pod in self._items("pods", "Pod")}
        for name in self.containers.keys() - pods.keys():
            self.exit_codes.append(self.containers.pop(name).stop())
            self.ready.discard(name)
        for name, spec in pods.items():
            if name not in self.containers:
                sources = self._items("configmaps", "ConfigMap") + self._items("secrets", "Secret")
                self.containers[name] = self._shop.container(rendered.pod(spec, sources)).start()
            container = self.containers[name]
            target = rendered.probe_target(spec, "readinessProbe")
            ready = container.probe(*target) is not None
            if ready != (name in self.ready):
                self._report(name, ready)

    def _report(self, name, ready):
        since = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": since}
        status = {"status": {"phase": "Running", "conditions": [condition]}}
        try:
            self._plane.call(f"{self._path}/pods/{name}/status", status, "PATCH")
        except urllib.error.HTTPError as error:
            if error.code != 404:  # Deleted since it was listed.
                raise
        self.ready ^= {name}
