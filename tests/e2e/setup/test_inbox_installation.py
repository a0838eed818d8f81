"""The table of an inbox's dead letters is added to an old inbox, and is never dropped unasked."""

import subprocess

import pytest

from support.clients.inbox_letters import InboxLetters
from support.paths import CHECKOUT
from support.rigs.shipped_sql import run_file

PRUNE = "CALL outrider.prune_processed_events('1 day')"
OLD_IDS = (
    "INSERT INTO outrider.processed_events VALUES ('old', 'e', '2020-01-01'), ('new', 'e', now())"
)


@pytest.fixture(params=["4cbaf54", "e99f0e9d"])
def old_inbox(request, postgres, make_database):
    """A database whose inbox the script of 0.1.0 or of 0.5.0 has installed for "mailer"."""
    database = make_database("old_inbox")
    postgres.query("CREATE ROLE mailer LOGIN")
    show = ["git", "show", f"{request.param}:sql/inbox.sql"]
    script = subprocess.check_output(show, cwd=CHECKOUT, text=True)
    postgres.psql(f"\\set app mailer\n{script}\n{OLD_IDS}", database)
    return database


@pytest.mark.parametrize("how", ["--apply", "--migration", "printed"])
def test_an_old_inbox_gets_the_table_and_who_could_prune_still_can(
    postgres, run_init, old_inbox, how
):
    postgres.psql(
        """CREATE ROLE "Night job" LOGIN; CREATE ROLE writer LOGIN; CREATE ROLE second LOGIN;
        GRANT USAGE ON SCHEMA outrider TO PUBLIC;
        GRANT SELECT, DELETE ON outrider.processed_events TO "Night job";
        GRANT SELECT ON outrider.processed_events TO writer;
        GRANT pg_write_all_data TO writer""",
        old_inbox,
    )
    flags = ["--only", "inbox", "--app-role", "second"]
    for _again in range(2):
        if how == "--apply":
            run_init(*flags, how, "--dsn", postgres.dsn(old_inbox))
        else:
            postgres.psql(run_init(*flags, *[how] * (how != "printed")).stdout, old_inbox)
    letters = InboxLetters(postgres, old_inbox, "second")
    letters.store(age="1 year")
    for role in ("mailer", "'Night job'", "writer"):
        postgres.psql(PRUNE, old_inbox, role)
    assert letters.sql("SELECT count(*) FROM outrider.processed_events") == [(2,)]
    assert letters.json("retry", 1) == [{"queued": 1}]


def test_a_role_that_may_not_add_the_table_is_told_so_and_does_not_fail(
    postgres, run_init, old_inbox
):
    postgres.query("CREATE ROLE deployer LOGIN")
    flags = ["--apply", "--slot", "old_inbox", "--role", "old_relay", "--no-event-trigger"]
    run_init(*flags, "--dsn", postgres.dsn(old_inbox))
    flags += ["--with", "inbox", "--dsn", postgres.dsn(old_inbox, "deployer")]
    told = run_init(*flags).stdout
    assert "and its dead letters ... left for an administrator" in told
    postgres.psql(
        told[told.index("-- For an admin") : told.index("-- End of the admin")], old_inbox
    )
    assert "and its dead letters ... kept as it is" in run_init(*flags).stdout
    assert not InboxLetters(postgres, old_inbox).states()


def test_uninstall_drops_letters_only_if_told_to(postgres, database):
    run_file(postgres, database, "inbox.sql")
    letters = InboxLetters(postgres, database)
    letters.store()
    letters.sql("TRUNCATE outrider.processed_events")
    for variables in ({}, {"drop_inbox": "on"}, {"drop_dead_letters": "on"}):
        told = run_file(postgres, database, "uninstall.sql", **variables)
        assert "kept: outrider.inbox_dead_letters" in told
        assert letters.states() == {1: "failed"}
    run_file(postgres, database, "uninstall.sql", drop_inbox="on", drop_dead_letters="on")
    assert not letters.sql("SELECT 1 FROM pg_namespace WHERE nspname = 'outrider'")


def test_uninstall_removes_an_old_inbox(postgres, old_inbox):
    run_file(postgres, old_inbox, "uninstall.sql", drop_inbox="on")
    assert not postgres.query(
        "SELECT 1 FROM pg_namespace WHERE nspname = 'outrider'", None, old_inbox
    )
