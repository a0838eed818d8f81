"""A database with a schema for each tenant, and the commands that an operator runs against it."""

import contextlib
import itertools
import subprocess
import threading

from support.rigs.relay import binary, environment

COLUMNS = (
    "id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregatetype text NOT NULL DEFAULT 'order',"
    " aggregateid text NOT NULL DEFAULT 'k', type text NOT NULL DEFAULT 'made', payload text,"
    " created_at timestamptz NOT NULL DEFAULT now()"
)
PATTERN = "tenant_*.outbox"
_numbers = itertools.count(3)


def tenant_sql(name, columns=COLUMNS, kind="TABLE"):
    return f"CREATE SCHEMA tenant_{name}; CREATE {kind} tenant_{name}.outbox ({columns});"


def outrider(*words, code=0):
    """Runs a command, insists on its exit code, and returns all that it printed."""
    done = subprocess.run(
        [binary(), *map(str, words)],
        capture_output=True,
        text=True,
        timeout=180,
        check=False,
        env=environment(),
    )
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def published(cluster, database, publication):
    rows = cluster.query(
        "SELECT schemaname || '.' || tablename FROM pg_publication_tables WHERE pubname = %s",
        (publication,),
        database,
    )
    return {name for (name,) in rows}


@contextlib.contextmanager
def coming_and_going(cluster, database, then=""):
    """Creates and drops tenants until the block ends. `then` is formatted with each new schema."""
    stop = threading.Event()
    failures = []

    def churn():
        connection = cluster.connect(database)
        try:
            while not stop.wait(0.02):
                number = next(_numbers)
                cursor = connection.cursor()
                cursor.execute(tenant_sql(f"x{number}") + then.format(f"tenant_x{number}"))
                cursor.execute(f"DROP SCHEMA IF EXISTS tenant_x{number - 2} CASCADE")
        except Exception as error:  # noqa: BLE001 (raised again in the test's thread)
            failures.append(error)
        finally:
            connection.close()

    thread = threading.Thread(target=churn)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    assert not failures, failures
