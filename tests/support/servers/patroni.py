"""A Patroni cluster on loopback: three nodes of PostgreSQL, and one etcd.

Patroni comes from PyPI into a virtual environment, and etcd from Debian's package, which is
unpacked and not installed because it would start a service. Both live in build/patroni.
"""

import base64
import contextlib
import json
import os
import shutil
import signal
import subprocess
import urllib.error
import urllib.request
from pathlib import Path

import psycopg2

from support import cleanup
from support.cleanup import wait_until
from support.clients.sql_rows import rows_of
from support.downloads.fetch import fetched, from_debian, python_with, run
from support.paths import BUILD, SUPPORT
from support.process import start_server
from support.servers.postgres_cluster import find_binaries, unprivileged_user

SCOPE = "shop"
_REQUIREMENTS = SUPPORT / "downloads/patroni-requirements.txt"
_FOLDER = BUILD / "patroni"
_VENV = _FOLDER / "venv"
_ETCD = _FOLDER / "etcd" / "usr" / "bin" / "etcd"
# The smallest ttl and loop_wait that Patroni accepts.
_TIMING = {"ttl": 20, "loop_wait": 1, "retry_timeout": 9}
_NO_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def fetch():
    """Bring Patroni and etcd into build/patroni unless they are there."""
    python_with("patroni/venv", _REQUIREMENTS.read_text())
    fetched("patroni/etcd", "1", lambda folder: from_debian(folder, lambda: ["etcd-server"]))


def _request(port, path, body=None, timeout_s=5):
    """(status, text) of a GET, or of a POST if there is a body; status 0 if nobody answers."""
    data = None if body is None else json.dumps(body).encode()
    try:
        with _NO_PROXY.open(f"http://127.0.0.1:{port}{path}", data, timeout_s) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError as error:
        return 0, str(error)


def _clean_environment():
    """Patroni reads PATRONI_ variables, etcd ETCD_ ones, and both would use a proxy."""
    return {"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8"}


class Node:
    """One Patroni process and the PostgreSQL server that it runs."""

    def __init__(self, cluster, name):
        self.name = name
        self.port = cleanup.free_port()
        self.api_port = cleanup.free_port()
        self.directory = Path(cleanup.server_directory("outrider-patroni-", cluster.owner))
        self.config_path = self.directory / "patroni.yaml"
        self.config_path.write_text(json.dumps(self._config(cluster)))
        self._cluster = cluster
        self._log_path = self.directory / "patroni.log"
        self._process = None

    def start(self):
        # On SIGTERM Patroni stops its server, which would outlive a SIGKILL.
        self._process = start_server(
            [self._cluster.python, "-m", "patroni", self.config_path],
            self._log_path,
            cwd=self.directory,
            death_signal=signal.SIGTERM,
            env={**_clean_environment(), "HOME": str(self.directory)},
            **self._cluster.identity,
        )

    def kill(self, number=signal.SIGKILL):
        """Power cut: SIGKILL for Patroni, and that signal for the postmaster and its children."""
        if self._process is None:
            return
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        self._process = None
        pids = self._server_pids()
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        wait_until(lambda: not any(map(self._is_server, pids)), 20, f"{self.name} to end")

    def request(self, path, body=None, timeout_s=5):
        return _request(self.api_port, path, body, timeout_s)

    def is_primary(self):
        return self.request("/primary")[0] == 200

    def is_streaming(self):
        status, text = self.request("/replica")
        return status == 200 and json.loads(text).get("replication_state") == "streaming"

    def query(self, sql, parameters=None, dbname="postgres"):
        dsn = f"host=127.0.0.1 port={self.port} dbname={dbname} user=postgres connect_timeout=10"
        with contextlib.closing(psycopg2.connect(dsn)) as connection:
            connection.autocommit = True
            cursor = connection.cursor()
            cursor.execute(sql, parameters)
            return rows_of(cursor)

    def catalog_xmins(self):
        """{slot: catalog_xmin} of the slots that have one; empty while the server is down."""
        sql = "SELECT slot_name, catalog_xmin FROM pg_replication_slots"
        with contextlib.suppress(psycopg2.OperationalError):
            return {slot: int(xmin) for slot, xmin in self.query(sql) if xmin}
        return {}

    def log_text(self):
        return self._log_path.read_text(errors="replace") if self._log_path.exists() else ""

    def _server_pids(self):
        """Patroni detaches the postmaster, so it is known by its lock file, which may be stale."""
        with contextlib.suppress(OSError, ValueError):
            pid = int((self.directory / "data" / "postmaster.pid").read_text().partition("\n")[0])
            if self._is_server(pid):
                children = Path(f"/proc/{pid}/task/{pid}/children").read_text()
                return [pid, *map(int, children.split())]
        return []

    def _is_server(self, pid):
        with contextlib.suppress(OSError):
            return os.fsencode(self.directory) in Path(f"/proc/{pid}/cmdline").read_bytes() or (
                Path(f"/proc/{pid}/cwd").readlink() == self.directory / "data"
            )
        return False

    def _config(self, cluster):
        api, server = f"127.0.0.1:{self.api_port}", f"127.0.0.1:{self.port}"
        return {
            "scope": SCOPE,
            "name": self.name,
            "restapi": {"listen": api, "connect_address": api},
            "etcd3": {"host": f"127.0.0.1:{cluster.etcd_port}"},
            "watchdog": {"mode": "off"},
            "bootstrap": {
                "initdb": [{"encoding": "UTF8"}, {"locale": "C"}, "no-sync"],
                "dcs": {
                    **_TIMING,
                    "maximum_lag_on_failover": 2**30,
                    "postgresql": {
                        "use_pg_rewind": True,
                        "parameters": {"wal_level": "logical", **cluster.parameters},
                    },
                },
            },
            "postgresql": {
                "listen": server,
                "connect_address": server,
                "data_dir": str(self.directory / "data"),
                "bin_dir": cluster.bin_dir,
                "pgpass": str(self.directory / "pgpass"),
                "authentication": {
                    "superuser": {"username": "postgres"},
                    "replication": {"username": "replicator"},
                },
                "pg_hba": [
                    "host all all 127.0.0.1/32 trust",
                    "host replication all 127.0.0.1/32 trust",
                ],
                "basebackup": [{"checkpoint": "fast"}, "no-sync"],
                "parameters": {
                    "unix_socket_directories": "",
                    "fsync": "off",
                    "shared_buffers": "32MB",
                    # A killed server leaves its segments behind; files go with the directory.
                    "dynamic_shared_memory_type": "mmap",
                    "wal_retrieve_retry_interval": "500ms",
                    "wal_receiver_status_interval": "1s",
                },
            },
        }


class PatroniCluster:
    """Running, with a primary and two streaming replicas. Everything is removed by close()."""

    def __init__(self, bin_dir=None):
        fetch()
        user = unprivileged_user()
        self.owner = (user.pw_uid, user.pw_gid) if user else None
        self.identity = (
            {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []} if user else {}
        )
        self.bin_dir = bin_dir or find_binaries()
        self.parameters = self._plugin_list()
        self.python = self._reachable_venv() / "bin" / "python"
        self.etcd_port = cleanup.free_port()
        self._etcd_dir = Path(cleanup.server_directory("outrider-etcd-"))
        self._etcd = None
        self.nodes = [Node(self, f"node{number}") for number in (1, 2, 3)]
        self._cancel_cleanup = cleanup.at_exit(self._destroy)
        try:
            self._start()
        except BaseException:
            self.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()

    def close(self):
        self._destroy()
        self._cancel_cleanup()

    def server(self):
        """The part of a DSN that names all nodes, and leads to the primary."""
        hosts = ",".join("127.0.0.1" for _node in self.nodes)
        ports = ",".join(str(node.port) for node in self.nodes)
        return f"host={hosts} port={ports} target_session_attrs=read-write"

    def dsn(self, dbname="postgres", user="postgres"):
        return f"{self.server()} dbname={dbname} user={user}"

    def primary(self, timeout_s=90):
        return self.wait(
            lambda: next((node for node in self.nodes if node.is_primary()), None),
            "a primary",
            timeout_s,
        )

    def replicas(self):
        primary = self.primary()
        return [node for node in self.nodes if node is not primary]

    def shell(self, command):
        """Run a command line as an operator would, with patronictl set up for this cluster."""
        environment = _clean_environment()
        environment["PATH"] = f"{_VENV / 'bin'}:{environment['PATH']}"
        environment["PATRONICTL_CONFIG_FILE"] = str(self.nodes[0].config_path)
        run(command, shell=True, env=environment)

    def restart(self, node):
        status, text = node.request("/restart", {}, 120)
        assert status == 200, text

    def switchover(self, candidate):
        primary = self.primary()
        body = {"leader": primary.name, "candidate": candidate.name}
        status, text = primary.request("/switchover", body, 120)
        # Patroni answers 503 if the change takes more than 20 s, and carries it out all the same.
        assert status in (200, 503), text
        self.wait(candidate.is_primary, f"{candidate.name} to be promoted ({text})")
        # Patroni names its primary before that server has left recovery.
        writable = "SELECT 1 WHERE NOT pg_is_in_recovery()"
        self.wait(lambda: candidate.query(writable), f"{candidate.name} to accept writes")

    def wait_for_replay(self):
        """libpq gives up at a replica that does not know the role or the database yet."""
        end = self.primary().query("SELECT pg_current_wal_flush_lsn()::text")[0][0]

        def replayed(node):
            with contextlib.suppress(psycopg2.OperationalError):
                return node.query("SELECT pg_last_wal_replay_lsn() >= %s", (end,))[0][0]
            return False

        replicas = self.replicas()
        self.wait(lambda: all(map(replayed, replicas)), "the replicas to catch up")

    def wait_for_copies(self, slots):
        """Until both replicas can use their copies, by Patroni's rule (it does not always log it).

        The replica's feedback must hold back the primary's vacuum, and each copy must have passed
        the catalog_xmin that its original had by then.
        """
        primary, replicas = self.primary(), self.replicas()
        targets = {}

        def usable(node):
            copies, originals = node.catalog_xmins(), primary.catalog_xmins()
            if not (copies.keys() >= set(slots) and node.name in originals and node.is_streaming()):
                return False
            target = targets.setdefault(node, originals)
            return all(copies[slot] >= max(target[slot], originals[node.name]) for slot in slots)

        def all_usable():
            primary.query("CHECKPOINT")  # catalog_xmin moves with the snapshot that this writes.
            return all([usable(node) for node in replicas])

        self.wait(all_usable, "usable copies of the slots", interval_s=0.5)

    def expire_leader_key(self):
        """What etcd does by itself 20 s after the primary's death."""
        key = base64.b64encode(f"/service/{SCOPE}/leader".encode()).decode()
        status, text = _request(self.etcd_port, "/v3/kv/deleterange", {"key": key})
        assert status == 200, text

    def wait(self, condition, what, timeout_s=120, interval_s=0.2):
        """As wait_until, with the end of each node's log if the time runs out."""
        try:
            return wait_until(condition, timeout_s, what, interval_s)
        except TimeoutError as error:
            logs = "".join(f"\n--- {node.name}\n{node.log_text()[-2500:]}" for node in self.nodes)
            raise TimeoutError(f"{error}{logs}") from None

    def _start(self):
        client = f"http://127.0.0.1:{self.etcd_port}"
        peer = f"http://127.0.0.1:{cleanup.free_port()}"
        options = {
            "data-dir": self._etcd_dir / "data",
            "listen-client-urls": client,
            "advertise-client-urls": client,
            "listen-peer-urls": peer,
            "initial-advertise-peer-urls": peer,
            "initial-cluster": f"default={peer}",
        }
        self._etcd = start_server(
            [_ETCD, *(f"--{name}={value}" for name, value in options.items())],
            self._etcd_dir / "etcd.log",
            env=_clean_environment(),
        )
        wait_until(lambda: _request(self.etcd_port, "/health")[0] == 200, 60, "etcd")
        for node in self.nodes:
            node.start()
        for node in self.replicas():
            self.wait(node.is_streaming, f"{node.name} to stream")

    def _plugin_list(self):
        """Older minor releases do not know the setting, and would not start with it."""
        known = subprocess.run(
            [f"{self.bin_dir}/postgres", "--describe-config"], capture_output=True, text=True
        )
        if "output_plugin_libraries" not in known.stdout:
            return {}
        return {"output_plugin_libraries": "pgoutput, wal2json"}

    def _reachable_venv(self):
        """The environment, or a copy of it where the path is closed to the server's user."""
        with contextlib.suppress(OSError, RuntimeError):
            run(_VENV / "bin" / "python", "-c", "import patroni", cwd="/", **self.identity)
            return _VENV
        copy = Path(cleanup.temporary_directory("outrider-patroni-venv-", self.owner)) / "venv"
        shutil.copytree(_VENV, copy, symlinks=True)
        return copy

    def _destroy(self):
        for node in self.nodes:
            node.kill(signal.SIGQUIT)  # Lets the server release its shared memory.
            shutil.rmtree(node.directory, ignore_errors=True)
        if self._etcd is not None:
            self._etcd.kill()
            self._etcd.wait()
        shutil.rmtree(self._etcd_dir, ignore_errors=True)
