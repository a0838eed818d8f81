"""A role that has to log in with a password, which its clients read from a secret's file."""

import contextlib
from pathlib import Path

from support import cleanup


class RotatedPassword:
    """The server asks only this role for a password, until close()."""

    def __init__(self, cluster, role):
        self._cluster, self._role, self._number = cluster, role, 0
        self._file = Path(cleanup.temporary_directory("outrider-secret-"), "password")
        self._hba = Path(cluster.data_dir, "pg_hba.conf")
        self._rule = f"host all {role} 127.0.0.1/32 scram-sha-256\n"
        self.change_at_server()
        self.deliver_secret()
        self._hba.write_text(self._rule + self._hba.read_text())
        cluster.reload()

    def close(self):
        with contextlib.suppress(FileNotFoundError):
            self._hba.write_text(self._hba.read_text().replace(self._rule, ""))
            self._cluster.reload()

    def use_in(self, pipeline):
        source = pipeline["source"]
        assert "${env:RELAY_PASSWORD}" in source["dsn"]
        source["dsn"] = source["dsn"].replace("${env:RELAY_PASSWORD}", f"${{file:{self._file}}}")

    def change_at_server(self):
        self._number += 1
        self._cluster.query(f"ALTER ROLE {self._role} PASSWORD 'password-{self._number}'")

    def deliver_secret(self):
        """As a secret store does, some time after the change."""
        fresh = self._file.with_suffix(".new")
        fresh.write_text(f"password-{self._number}")
        fresh.chmod(0o600)
        fresh.replace(self._file)
