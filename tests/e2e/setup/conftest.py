"""Fixtures of the tests that run `outrider init`."""

import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs.relay import binary, environment


@pytest.fixture
def run_init(tmp_path):
    """run_init(*flags, code=0, env={…}) in the test's folder; insists on the exit code."""

    def run(*flags, code=0, env=None):
        done = subprocess.run(
            [binary(), "init", *map(str, flags)],
            capture_output=True,
            text=True,
            timeout=120,
            env={**environment(), **(env or {})},
            cwd=tmp_path,
            check=False,
        )
        assert done.returncode == code, done.stdout + done.stderr
        return done

    return run


@pytest.fixture
def make_database(postgres):
    """make_database(name), for any name. These and the test's new roles are dropped afterwards."""
    made = []
    roles = set(postgres.query("SELECT quote_ident(rolname) FROM pg_roles"))

    def make(name):
        made.append(name)
        postgres.create_database(postgres.scalar("SELECT quote_ident(%s)", (name,)))
        return name

    yield make
    for name in made:
        # This drops its slots too, once no walsender holds them.
        wait_until(
            lambda name=name: (
                not postgres.query(
                    "SELECT FROM pg_replication_slots WHERE database = %s AND active", (name,)
                )
            ),
            30,
            "the slots to be free",
        )
        quoted = postgres.scalar("SELECT quote_ident(%s)", (name,))
        postgres.drop_database(quoted)
    for (role,) in set(postgres.query("SELECT quote_ident(rolname) FROM pg_roles")) - roles:
        postgres.query(f"DROP ROLE {role}")
