"""The files in sql/ as a user runs them, and what they leave in a database."""

import os
import re
import subprocess

from support.paths import CHECKOUT

SQL = os.path.join(CHECKOUT, "sql")
TABLE_FILES = ["outbox_table.sql", "outbox_table_simple.sql", "outbox_table_debezium.sql",
               "outbox_table_partitioned.sql"]
#: Objects below this number are the server's own.
_FIRST_OWN = 16_384


def run_file(cluster, database, file, **variables):
    """Run one file through psql; returns what that said."""
    command = [cluster._tool("psql"), "-X", "-q", "-d", cluster.dsn(database)]
    for name, value in variables.items():
        command += ["-v", f"{name}={value}"]
    done = subprocess.run(command + ["-f", os.path.join(SQL, file)], capture_output=True,
                          text=True, check=False)
    assert done.returncode == 0 and "ERROR" not in done.stderr, f"{file}: {done.stderr}"
    return done.stdout + done.stderr


def traces(cluster, database):
    """{catalogue: numbers of the objects in it that somebody made, and rights that were given}."""
    catalogues = cluster.query(
        "SELECT c.relname FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid AND a.attname ="
        " 'oid' WHERE c.relnamespace = 'pg_catalog'::regnamespace AND c.relkind = 'r'")
    found = dict(cluster.query(" UNION ALL ".join(
        f"SELECT '{name}', array_agg(oid ORDER BY oid) FROM {name} WHERE oid >= {_FIRST_OWN}"
        " HAVING count(*) > 0" for (name,) in catalogues), dbname=database))
    found["slots"] = cluster.query("SELECT slot_name FROM pg_replication_slots")
    # An access list that was there once stays, and then says what holds without one.
    found["rights"] = cluster.query(
        "SELECT a.grantee, a.privilege_type FROM pg_database d, aclexplode(d.datacl) a"
        " WHERE d.datname = %s AND a.grantee NOT IN (0, d.datdba)", (database,))
    return found


def queries():
    """{name: (kind, text)} of sql/queries.sql, as sqlc divides it."""
    with open(os.path.join(SQL, "queries.sql"), encoding="utf-8") as file:
        parts = re.split(r"^-- name: (\w+) :(\w+)\n", file.read(), flags=re.M)[1:]
    return {name: (kind, text.strip())
            for name, kind, text in zip(parts[::3], parts[1::3], parts[2::3])}
