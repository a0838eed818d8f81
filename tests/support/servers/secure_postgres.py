"""A cluster that lets nobody in but over TLS and with a password (SCRAM-SHA-256)."""

import os
import shutil

from support.servers.postgres_cluster import PostgresCluster

_HBA = "hostssl all all 127.0.0.1/32 scram-sha-256\n"


class SecurePostgres(PostgresCluster):
    """Its certificate is of the authority's and names 127.0.0.1. encrypted_dsn() checks both."""

    def __init__(self, authority, **options):
        super().__init__(auth="scram-sha-256", start=False, **options)
        self.authority = authority
        self.renew_certificate()
        self.append_settings({"ssl": "on", "password_encryption": "scram-sha-256"})
        with open(os.path.join(self.data_dir, "pg_hba.conf"), "w", encoding="ascii") as hba:
            hba.write(_HBA)
        self.start()

    def renew_certificate(self):
        """New files in place of the old ones; a running server takes them at its next reload."""
        certificate, key = self.authority.issue("database", self.host)
        for source, name in ((key, "server.key"), (certificate, "server.crt")):
            target = os.path.join(self.data_dir, name)
            shutil.copyfile(source, target + ".new")
            os.chmod(target + ".new", 0o600)
            if self._user:
                os.chown(target + ".new", self._user.pw_uid, self._user.pw_gid)
            os.replace(target + ".new", target)

    def encrypted_dsn(self, dbname, user=None, password=None, **more):
        return self.dsn(dbname, user, password, **{
            "sslmode": "verify-full", "sslrootcert": self.authority.path, **more})
