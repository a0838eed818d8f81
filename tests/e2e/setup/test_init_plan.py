"""`init` shows a person a short plan, gives a program the SQL, and lists only what it changes."""

from support.clients.keyboard import Keyboard
from support.rigs.relay import binary, environment


def on_terminal(*flags):
    with Keyboard([binary(), "init", *flags], env=environment()) as terminal:
        assert terminal.exit_code() == 0, terminal.screen
        return terminal.screen


def test_a_terminal_gets_the_plan_and_the_sql_on_request(postgres, make_database, run_init, unique):
    database = make_database(f"plan_{unique}")
    flags = ("--dsn", postgres.dsn(database), "--role", database, "--slot", database)
    plan = on_terminal(*flags)
    assert f"  slot {database}:" in plan and "CREATE " not in plan and "--sql" in plan
    assert len(plan.splitlines()) < 40
    script = run_init(*flags).stdout
    assert "CREATE TABLE" in script and on_terminal(*flags, "--sql") == script

    postgres.psql(script, database)
    assert on_terminal(*flags) == f'init adds nothing to database "{database}".\n'
    postgres.query(f"REVOKE SELECT ON outbox FROM {database}", dbname=database)
    steps = [line for line in on_terminal(*flags).splitlines() if line.startswith("  ")]
    assert steps == [f"  role {database} has SELECT on public.outbox"]


def test_a_helper_is_listed_only_if_it_differs(postgres, make_database, run_init, unique):
    database = make_database(f"helpers_{unique}")
    flags = ("--dsn", postgres.dsn(database), "--role", database, "--slot", database, "--apply")
    flags += ("--with", "emit,uuidv7,inbox")
    run_init(*flags)
    assert run_init(*flags).stdout == f'init adds nothing to database "{database}".\n'
    told = run_init(*flags, "--delete-at-once").stdout
    (step,) = (line for line in told.splitlines() if line.endswith("... done"))
    assert "outrider.emit()" in step


def test_many_tables_get_few_lines(postgres, make_database, run_init, unique):
    database = make_database(f"many_{unique}")
    flags = ["--dsn", postgres.dsn(database), "--role", database, "--slot", database]
    flags += [f"--table=public.outbox_{number}" for number in range(40)]
    plan = on_terminal(*flags)
    told = run_init(*flags, "--apply").stdout
    assert all("more like these" in text and "outbox_39," not in text for text in (plan, told))
    assert postgres.scalar("SELECT to_regclass('outbox_39') IS NOT NULL", dbname=database)
