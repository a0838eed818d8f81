"""The fixture of the tests of an inbox's dead letters."""

import subprocess

import pytest

from support.clients.inbox_letters import InboxLetters
from support.rigs.relay import binary, environment


@pytest.fixture
def make_inbox(postgres, unique):
    """make_inbox(encoding) gives a database with an inbox, for a role that has what init grants."""
    name = f"inbox_{unique}"

    def make(encoding="UTF8"):
        postgres.query(f"CREATE ROLE {name} LOGIN")
        postgres.query(
            f"CREATE DATABASE {name} TEMPLATE template0 ENCODING '{encoding}' LOCALE 'C'"
        )
        # A hardened database has no right for PUBLIC to lean on.
        postgres.query(
            "ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC", None, name
        )
        words = ["init", "--only", "inbox", "--app-role", name, "--dsn", postgres.dsn(name)]
        subprocess.run([binary(), *words, "--apply"], env=environment(), check=True, timeout=120)
        return InboxLetters(postgres, name, name)

    yield make
    postgres.drop_database(name)
    postgres.query(f"DROP ROLE IF EXISTS {name}")


@pytest.fixture
def inbox(make_inbox):
    return make_inbox()
