"""The ways in which one PostgreSQL server comes to replace another."""

import contextlib
import os
import subprocess
import uuid
from pathlib import Path

from support.cleanup import wait_until
from support.servers.postgres_cluster import PostgresCluster
from support.servers.postgres_majors import cluster_with_tools


def _as_owner(cluster, program, *words):
    """Runs one of the server's programs as the user who owns its files."""
    owner = os.stat(cluster.directory)
    identity = {"user": owner.st_uid, "group": owner.st_gid} if os.getuid() == 0 else {}
    command = [os.path.join(cluster.bin_dir, program), *map(str, words)]
    done = subprocess.run(
        command, cwd=cluster.directory, capture_output=True, text=True, **identity
    )
    logs = Path(cluster.data_dir).glob("pg_upgrade_output.d/*/log/*_dump_*.log")
    assert done.returncode == 0, "".join(
        [done.stdout, done.stderr, *(log.read_text()[-900:] for log in logs)]
    )
    return done.stdout


def restored_dump(old, dbname, role, *options):
    new = PostgresCluster(dead_letters=False)
    new.query(f"CREATE ROLE {role} LOGIN REPLICATION")
    new.create_database(dbname)
    new.psql(_as_owner(old, "pg_dump", *options, old.dsn(dbname)), dbname)
    return new


def upgraded(old, major):
    new = cluster_with_tools(major, start=False, dead_letters=False)
    old.stop()
    places = ("-b", old.bin_dir, "-d", old.data_dir, "-D", new.data_dir)
    _as_owner(new, "pg_upgrade", *places, "-U", "postgres", "--no-sync")
    return new.start()


def subscriber(old, dbname, role, tables="ALL TABLES"):
    new = restored_dump(old, dbname, role, "--schema-only")
    old.query(f"CREATE PUBLICATION green FOR {tables}", dbname=dbname)
    source = f"CONNECTION '{old.dsn(dbname)}' PUBLICATION green"
    new.set("wal_retrieve_retry_interval", "100ms")
    new.query(f"CREATE SUBSCRIPTION green {source}", dbname=dbname)
    copying = "SELECT 1 FROM pg_subscription_rel WHERE srsubstate <> 'r'"
    wait_until(lambda: not new.query(copying, dbname=dbname), 120, "the first copy", 0.2)
    return new


def end_subscription(old, new, dbname):
    """Once the old server has no writers left. Sequences are not carried over."""
    others = "SELECT 1 FROM pg_stat_activity WHERE datname = %s AND backend_type = 'client backend'"
    wait_until(lambda: not old.query(others, (dbname,)), 60, "the writers to leave", 0.1)
    applied = "SELECT 1 FROM pg_stat_replication WHERE application_name = 'green'"
    applied += f" AND replay_lsn >= '{old.current_lsn()}'"
    wait_until(lambda: old.query(applied), 120, "the subscriber to catch up", 0.1)
    new.query("DROP SUBSCRIPTION green", dbname=dbname)


@contextlib.contextmanager
def lagging_standby(cluster, before_promotion=lambda: None):
    """Makes a standby that gets nothing more. At the end it is promoted in the primary's place."""
    standby = os.path.join(cluster.directory, f"standby-{uuid.uuid4().hex[:8]}")
    _as_owner(cluster, "pg_basebackup", "-d", cluster.dsn(), "-D", standby, "-cfast", "--no-sync")
    Path(standby, "standby.signal").touch()
    yield
    cluster.stop("immediate")
    cluster.data_dir = standby
    cluster.start()
    before_promotion()
    assert cluster.scalar("SELECT pg_promote(true, 300)")


@contextlib.contextmanager
def recovery_to(cluster, point):
    """Takes a base backup. At the end the server is recovered from it up to that restore point."""
    backup = os.path.join(cluster.directory, "backup")
    cluster.set("wal_keep_size", "1GB")
    _as_owner(cluster, "pg_basebackup", "-d", cluster.dsn(), "-D", backup, "-cfast", "--no-sync")
    yield
    cluster.stop()
    archive, cluster.data_dir = os.path.join(cluster.data_dir, "pg_wal"), backup
    cluster.append_settings(
        {
            "restore_command": f"cp {archive}/%f %p",
            "recovery_target_name": point,
            "recovery_target_action": "promote",
            "hot_standby": "off",
        }
    )
    with open(os.path.join(backup, "recovery.signal"), "w", encoding="ascii"):
        pass
    cluster.start()
