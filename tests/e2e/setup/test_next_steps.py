"""`init --apply` lists each step once, and advises only what is still to do."""

import contextlib
import re

import pytest

from support.cleanup import wait_until
from support.rigs.starter import Starter

TABLE = """CREATE TABLE outbox (id uuid PRIMARY KEY, aggregate_id text, event_type text,
  payload jsonb, created_at timestamptz NOT NULL DEFAULT now())"""


@pytest.fixture
def starter(postgres, database, kafka, topic):
    with contextlib.closing(Starter(postgres, database, kafka, topic.replace("-", "_"))) as made:
        yield made


def test_a_step_is_listed_once_and_advice_ends_when_it_is_followed(starter):
    def advice():
        starter.sql("DROP TABLE outrider.pauses")  # A run that changes nothing advises nothing.
        admin = starter.cluster.dsn(starter.database)
        done = starter.command("init", "--apply", "--dsn", admin, "--role", starter.name)
        return done.stdout.partition("\nNext:\n")[2].splitlines()

    told = starter.init().stdout
    steps = re.findall(r"^  (.*) \.\.\. done$", told, flags=re.M)
    assert len(steps) > 10 and not any(f" {step}\n" in told for step in steps)
    assert "RELAY_PASSWORD" not in told, "the variable is set"

    password = rf"  - give the role a password, in psql: \password {starter.name}"
    start = [
        f"  - check the set-up: outrider doctor -c '{starter.file}'",
        f"  - start the relay: outrider run -c '{starter.file}'",
    ]
    assert advice() == [password, *start]
    starter.sql(f"ALTER ROLE {starter.name} PASSWORD 'chosen'")
    starter.sql(f"REVOKE ALL ON outbox FROM {starter.app}")
    application, *rest = advice()
    assert "--app-role" in application and rest == start
    starter.sql(f"GRANT INSERT ON outbox TO {starter.app}")
    starter.start()
    wait_until(lambda: starter.cluster.slot(starter.name)["active"], 90, "the relay")
    assert advice() == []


def test_a_new_file_needs_no_option_for_automatic_repair(starter):
    starter.sql(TABLE)
    starter.init()
    assert "on_missed_rows" not in starter.file.read_text()
    assert "on_missed_rows: auto" in starter.command("check-config", "--print").stdout
    assert starter.init().stdout == f'init adds nothing to database "{starter.database}".\n'
