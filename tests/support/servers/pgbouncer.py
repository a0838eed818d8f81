"""PgBouncer in transaction mode before a PostgresCluster, on a free loopback port."""

import os
import shutil
import subprocess

import psycopg2

from support import cleanup
from support.downloads.fetch import fetched
from support.downloads.newer_debian import unpack
from support.process import start_server
from support.servers.postgres_cluster import unprivileged_user

POOL_SIZE = 3
_PROGRAM = shutil.which("pgbouncer") or "/usr/sbin/pgbouncer"
_CONFIG = """
[databases]
* = host=127.0.0.1 port={server}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = {auth_type}
auth_file = {auth_file}
pool_mode = transaction
default_pool_size = {size}
max_client_conn = 100
"""


def fetch():
    """The path of a PgBouncer that passes replication on: the installed one, or Debian 13's."""
    if PgBouncer.version() >= (1, 23):
        return _PROGRAM
    folder = fetched("pgbouncer", "trixie",
                     lambda to: unpack(to, ["trixie"], ["pgbouncer"], "usr/sbin"))
    return str(folder / "bin/pgbouncer")


class PgBouncer:
    """Owns the process; few server connections are shared by all clients.

    Every client becomes the superuser, unless `roles` are named: then each keeps its own role.
    With `streams` it is a version that carries the WAL.
    """

    def __init__(self, cluster, roles=(), settings="", streams=False, size=POOL_SIZE):
        self.port = cleanup.free_port()
        self._directory = cleanup.temporary_directory("outrider-pgbouncer-")
        path = os.path.join(self._directory, "pgbouncer.ini")
        user = unprivileged_user()
        auth_file = os.path.join(self._directory, "users.txt")
        with open(auth_file, "w", encoding="utf-8") as out:
            out.writelines(f'"{role}" ""\n' for role in (cluster.superuser, *roles))
        os.chmod(auth_file, 0o644)
        with open(path, "w", encoding="utf-8") as out:
            config = _CONFIG.format(server=cluster.port, port=self.port, size=size,
                                    auth_type="trust" if roles else "any", auth_file=auth_file)
            out.write(config if roles else config.replace("* = ", f"* = user={cluster.superuser} "))
            out.write(f"{settings}\n")
            if user:
                out.write(f"user = {user.pw_name}\n")
        os.chmod(self._directory, 0o755)
        os.chmod(path, 0o644)
        self._process = start_server([fetch() if streams else _PROGRAM, "-q", path])
        self._cancel = cleanup.at_exit(self._destroy)
        cleanup.wait_until(lambda: self._answers(cluster), 10, "PgBouncer to answer")

    @staticmethod
    def version():
        number = subprocess.check_output([_PROGRAM, "--version"], text=True).split()[1]
        return tuple(int(part) for part in number.split(".")[:2])

    def _answers(self, cluster):
        try:
            psycopg2.connect(cluster.dsn().replace(f"port={cluster.port}",
                                                   f"port={self.port}")).close()
            return True
        except psycopg2.OperationalError:
            return False

    def close(self):
        self._destroy()
        self._cancel()

    def _destroy(self):
        if self._process.poll() is None:
            self._process.kill()
            self._process.wait(10)
        shutil.rmtree(self._directory, ignore_errors=True)

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()
