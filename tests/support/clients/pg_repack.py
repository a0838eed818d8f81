"""pg_repack, from Debian's package for the installed server."""

import os
import subprocess

from support.servers import newest_postgres


def repack(cluster, dbname, *arguments):
    """Rebuilds the tables that the arguments select; without any, all tables of the database."""
    newest_postgres.skip_without("pg_repack")
    cluster.query("CREATE EXTENSION IF NOT EXISTS pg_repack", dbname=dbname)
    server = ["-h", cluster.host, "-p", str(cluster.port), "-U", cluster.superuser, "-d", dbname]
    done = subprocess.run(
        [os.path.join(cluster.bin_dir, "pg_repack"), *server, *arguments],
        env={**os.environ, "PGPASSWORD": cluster.password},
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    assert done.returncode == 0 and "repacking table" in done.stderr, done.stdout + done.stderr
