"""The clean-up, snapshots, verify and republish read the tables that match a pattern."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.rigs.control import command, obeyed, socket_in
from support.rigs.footprint import COLUMNS
from support.rigs.log_messages import SNAPSHOT_END
from support.rigs.neighbours import outrider
from support.rigs.positions import committed, stored_position
from support.rigs.relay import EXIT_OK
from support.rigs.rig import merged
from support.rigs.tenants import Tenants
from support.rigs.verify import EXIT_FAILED, EXIT_INCOMPLETE, Verification

pytestmark = pytest.mark.usefixtures("reporting")

FAST = {"source": {"watch_interval_ms": 100}}
CLEANUP = {"cleanup": {"retention_ms": 1_000}}
SNAPSHOT = {"source": {"snapshot": "initial"}}
TRIGGER = pytest.mark.parametrize("trigger", [True, False], ids=["trigger", "bare"])


@pytest.fixture
def tenants(make):
    def made(over, *layout, **options):
        r = make(Tenants, "; ".join(layout) or "SELECT", over=merged(FAST, over), **options)
        socket_in(r.relay)
        return r

    return made


def table(name, columns=COLUMNS):
    """A tenant without publication and grants, unless init or the trigger adds them."""
    return f"CREATE SCHEMA tenant_{name}; CREATE TABLE tenant_{name}.outbox {columns}"


def row(name, payload):
    return f"INSERT INTO tenant_{name}.outbox (payload) VALUES ('{payload}')"


def grants(r, name):
    return (
        f"GRANT USAGE ON SCHEMA tenant_{name} TO {r.role};"
        f" GRANT SELECT, DELETE ON tenant_{name}.outbox TO {r.role}"
    )


def left(r, name):
    return sorted(payload for (payload,) in r.sql(f"SELECT payload FROM tenant_{name}.outbox"))


def said(r, text):
    return [line for line in r.complaints() if text in line]


def wait_first_round(r, timeout_s=60):
    def has_ended():
        return "\noutbox_cleanup_age_seconds" in r.relay.get("/metrics")[1]

    wait_until(has_ended, timeout_s, "the clean-up's first round")


def clean_up_a_row_of(r, name):
    """Writes rows until one of them is gone, since the first ones may have no receipt."""
    written = set()

    def one_is_gone():
        written.update(r.sql(row(name, "passing") + " RETURNING id"))
        return written - set(r.sql(f"SELECT id FROM tenant_{name}.outbox"))

    wait_until(one_is_gone, 60, f"the clean-up of tenant {name}", 0.2)


def let_rounds_pass(r, name):
    """The second deletion is of a later round, so one has been through all tables."""
    clean_up_a_row_of(r, name)
    clean_up_a_row_of(r, name)


# ---- the clean-up --------------------------------------------------------------------------------


@TRIGGER
def test_published_rows_of_old_and_new_tenants_are_removed(tenants, trigger):
    r = tenants(CLEANUP, table("old"), row("old", "before the slot"), trigger=trigger).start()
    wait_first_round(r)
    r.sql(row("old", 1))
    r.sql(r.creation("new"))
    r.sql(row("new", 2))
    r.sql(f"{r.creation('brief')}; {row('brief', 3)}")
    r.sql("DROP SCHEMA tenant_brief CASCADE")
    r.expect([1, 2, 3])
    wait_until(lambda: left(r, "old") + left(r, "new") == ["before the slot"], 30, "the clean-up")
    assert r.complaints() == []


def test_the_clean_up_begins_without_any_match(tenants):
    r = tenants(CLEANUP).start()
    wait_first_round(r)
    r.sql(f"{r.creation('a')}; {row('a', 1)}")
    r.expect([1])
    wait_until(lambda: not left(r, "a"), 30, "the clean-up")
    assert said(r, "clean") == []


def test_rows_of_an_unpublished_tenant_stay_before_and_after_it_is_mended(tenants):
    r = tenants(CLEANUP, table("good"), trigger=False).start()
    wait_first_round(r)
    r.sql(f"{table('a')}; {grants(r, 'a')}")
    r.sql(row("a", "unpublished"))
    let_rounds_pass(r, "good")
    assert left(r, "a") == ["unpublished"]
    report = outrider("cleanup", "--dry-run", "-c", r.relay.config_path).stdout
    assert "tenant_a.outbox: 0 rows would be deleted, 1 as old stay" in report
    r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE tenant_a.outbox")
    let_rounds_pass(r, "a")
    assert "unpublished" in left(r, "a") and "unpublished" not in r.values()


@TRIGGER
def test_earlier_rows_of_a_table_that_is_renamed_into_the_pattern_stay(tenants, trigger):
    r = tenants(CLEANUP, table("good"), trigger=trigger).start()
    wait_first_round(r)
    r.sql(f"CREATE SCHEMA draft; CREATE TABLE draft.outbox {COLUMNS}")
    r.sql("INSERT INTO draft.outbox (payload) VALUES ('earlier')")
    mend = f"; ALTER PUBLICATION {r.slot} ADD TABLE tenant_a.outbox; {grants(r, 'a')}"
    r.sql("ALTER SCHEMA draft RENAME TO tenant_a" + ("" if trigger else mend))
    let_rounds_pass(r, "a")
    assert "earlier" in left(r, "a") and "earlier" not in r.values()


def test_rows_that_a_tenant_is_created_with_stay(tenants):
    r = tenants(CLEANUP, table("good"), f"CREATE TABLE seed {COLUMNS}").start()
    wait_first_round(r)
    r.sql("INSERT INTO seed (payload) VALUES ('copied')")
    r.sql("CREATE SCHEMA tenant_a; CREATE TABLE tenant_a.outbox AS TABLE seed")
    let_rounds_pass(r, "good")
    assert left(r, "a") == ["copied"] and "copied" not in r.values()


def test_rows_from_before_the_alter_publication_of_their_transaction_stay(tenants):
    r = tenants(CLEANUP, trigger=False).start()
    wait_first_round(r)
    r.sql(
        f"BEGIN; {table('a')}; {row('a', 'early')}; SAVEPOINT s; {row('a', 'nested')}; RELEASE s;"
        f" ALTER PUBLICATION {r.slot} ADD TABLE tenant_a.outbox; {grants(r, 'a')}; COMMIT"
    )
    let_rounds_pass(r, "a")
    assert {"early", "nested"} <= set(left(r, "a")) and set(r.values()) == {"passing"}


def test_rows_from_before_the_slot_stay_in_a_tenant_that_is_granted_later(tenants):
    r = tenants(CLEANUP, table("good"), table("a"), row("a", "before the slot"))
    r.sql(f"REVOKE USAGE ON SCHEMA tenant_a FROM {r.role}")
    wait_first_round(r.start())
    let_rounds_pass(r, "good")
    (warning,) = said(r, "tenant_a.outbox is not cleaned up")
    assert f"GRANT USAGE ON SCHEMA tenant_a TO {r.role}" in warning
    assert r.relay.stop() == EXIT_OK
    r.sql(grants(r, "a"))
    let_rounds_pass(r.start(), "a")
    assert "before the slot" in left(r, "a")


def test_a_tenant_that_cannot_be_cleaned_up_holds_up_no_other(tenants):
    timeless = COLUMNS.replace("created_at", "made_at")
    guard = (
        "CREATE FUNCTION no() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no''; END';"
        "CREATE TRIGGER no BEFORE DELETE ON tenant_guarded.outbox FOR EACH ROW"
        " EXECUTE FUNCTION no()"
    )
    layout = [table("timeless", timeless), table("guarded"), guard, table("locked"), table("good")]
    # Without an index the reconciliation rests a hundred times as long as its queries took.
    for name in ("guarded", "locked", "good"):
        layout.append(f"CREATE INDEX ON tenant_{name}.outbox (created_at)")
    r = tenants(CLEANUP, *layout).start()
    wait_first_round(r)
    r.sql(f"{row('guarded', 1)}; {row('locked', 2)}; {row('good', 3)}")
    wait_until(lambda: said(r, "tenant_guarded.outbox is not cleaned up"), 30, "the warning")
    let_rounds_pass(r, "good")
    assert len(said(r, "is not cleaned up")) == len(said(r, "clean")) == 2
    assert "cleanup.time_column" in said(r, "tenant_timeless.outbox is not cleaned up")[0]
    assert left(r, "guarded") == ["1"]
    assert "tenant_guarded.outbox is not cleaned up" in r.relay.get("/status")[1]
    # A lock takes a transaction id, which holds the mark. So the rounds are counted, not rows.
    with contextlib.closing(r.cluster.connect(r.dbname)) as migration:
        migration.cursor().execute("BEGIN; LOCK TABLE tenant_locked.outbox")
        r.reset_counts()
        wait_until(lambda: r.relay_counts("%AS leaf_oid%")[0] >= 3, 30, "three rounds")
        r.relay.wait_for_log("tenant_locked.outbox cannot be compared")
    assert len(said(r, "is not cleaned up")) == 2
    assert len(said(r, "clean")) == 3, "the third is the reconciliation's"


def test_processed_rows_of_all_polled_tenants_are_removed(tenants):
    polled = COLUMNS.replace(
        "part int",
        "number bigint GENERATED ALWAYS AS IDENTITY, processed_at timestamptz, last_error text,"
        " attempts int NOT NULL DEFAULT 0, retry_after timestamptz, part int",
    ).replace("(id, part)", "(id)")
    polling = {"source": {"mode": "polling", "polling": {"interval_ms": 100}}}
    r = tenants(merged(CLEANUP, polling), table("a", polled), table("b", polled), trigger=False)
    r.start().sql(f"{row('a', 1)}; {row('b', 2)}")
    assert sorted(r.values(2)) == ["1", "2"]
    wait_until(lambda: not left(r, "a") + left(r, "b"), 30, "the clean-up")
    assert r.relay.stop() == EXIT_OK
    r.sql(row("b", 3))
    (pending,) = Verification(r.relay, EXIT_INCOMPLETE).events
    assert (pending["table"], pending["status"]) == ("tenant_b.outbox", "not_yet_relayed")


# ---- snapshots -----------------------------------------------------------------------------------


def test_a_snapshot_may_have_no_match(tenants):
    r = tenants(SNAPSHOT).start()
    r.relay.wait_for_log(SNAPSHOT_END)
    r.sql(f"{r.creation('a')}; {row('a', 1)}")
    r.expect([1])


def test_a_snapshot_names_what_it_cannot_read_and_the_command_sends_it(tenants):
    keyless = COLUMNS.replace(", PRIMARY KEY (id, part)", "")
    odd = "(id int PRIMARY KEY, payload text)"
    r = tenants(
        SNAPSHOT,
        *(table("z"), table("hidden"), table("empty"), table("keyless", keyless), table("a")),
        *(row("z", 1), row("hidden", 4), row("keyless", "never"), row("a", 2)),
        *(table("odd", odd), "INSERT INTO tenant_odd.outbox VALUES (7, 'x')"),
    )
    r.sql(f"REVOKE USAGE ON SCHEMA tenant_hidden FROM {r.role}")
    r.start().sql(row("empty", 3))
    r.expect([1, 2, 3])
    r.wait_confirmed()
    ((letter,),) = r.sql("SELECT table_name FROM outrider.dead_letters")
    assert bytes(letter) == b"tenant_odd.outbox"
    assert "add a primary key" in said(r, "leaves out tenant_keyless.outbox")[0]
    (warning,) = said(r, "leaves out tenant_hidden.outbox")
    words = ["republish", "--table", "tenant_hidden.outbox", "--where", "true"]
    assert "GRANT USAGE ON SCHEMA tenant_hidden" in warning and " ".join(words) in warning
    r.sql(grants(r, "hidden"))
    assert obeyed(r.relay, *words)["delivered"] == 1
    r.expect([1, 2, 3, 4])


@pytest.mark.parametrize("crash", [False, True], ids=["running", "crashed"])
def test_tenants_come_and_go_during_a_snapshot(tenants, crash):
    large, small = 20_000, range(40)
    # The snapshot cannot pass the middle of the large table until the gate's topic exists.
    fill = f"""
      INSERT INTO tenant_large.outbox (payload) SELECT generate_series(1, {large // 2});
      INSERT INTO tenant_large.outbox (id, event_type) VALUES ('{"8" * 32}', 'gate');
      INSERT INTO tenant_large.outbox (payload) SELECT generate_series({large // 2 + 1}, {large})"""
    slow = {"limits": {"in_flight_records_max": 200}, "delivery": {"guarantee": "exactly_once"}}
    layout = [table("large"), fill, *(f"{table(n)}; {row(n, f't{n}')}" for n in small)]
    r = tenants(merged(SNAPSHOT, slow), *layout)
    r.pipeline["route"] = {"replacement": f"{r.topic}-${{routedByValue}}"}
    r.pipeline["kafka"]["topics"]["create"] = False
    r.relay.write_config()
    gate_topic, r.topic = f"{r.topic}-gate", f"{r.topic}-made"
    r.kafka.create_topics(r.topic, partitions=1)
    r.start(wait_ready=False).relay.wait_for_log(gate_topic, 60)
    wait_until(lambda: "rows" in stored_position(r).get("snapshot", ""), 60, "progress")
    progress = stored_position(r)["snapshot"]
    assert progress["rows"] < large and len(progress["tables"]) == 16
    if crash:
        r.relay.kill()
    r.sql("DROP SCHEMA tenant_1 CASCADE; DROP SCHEMA tenant_30 CASCADE")
    r.sql(f"{r.creation('1')}; {row(1, 'reborn')}; {r.creation('new')}; {row('new', 'new')}")
    r.kafka.create_topics(gate_topic, partitions=1)
    if crash:
        r.start()
    wanted = [*map(str, range(1, large + 1)), *(f"t{n}" for n in small if n not in (1, 30))]
    r.wait_confirmed(180)
    values = [record.value.decode() for record in committed(r)]
    assert sorted(values[:-2]) == sorted(wanted) and values[-2:] == ["reborn", "new"]
    dropped = said(r, "before the snapshot had read it")
    assert len(dropped) == 2 and "tenant_1.outbox" in dropped[0]
    assert ("1 in all" if crash else "tenant_30.outbox") in dropped[1]


# ---- verify and republish ------------------------------------------------------------------------


def test_verify_repairs_an_unpublished_tenant_and_names_one_that_it_cannot_read(tenants):
    r = tenants({}, trigger=False).start()
    assert Verification(r.relay, EXIT_OK).summary["rows"] == 0
    r.sql(f"{r.creation('good')}; {row('good', 1)}")
    r.sql(f"{table('a')}; {grants(r, 'a')}; {row('a', 2)}")
    r.sql(f"{table('hidden')}; {r.creation('odd', '(id int PRIMARY KEY)')}")
    r.expect([1])
    found = Verification(r.relay, EXIT_FAILED)
    assert [(each["table"], each["status"]) for each in found.events] == [
        ("tenant_a.outbox", "missing")
    ]
    repaired = Verification(r.relay, EXIT_INCOMPLETE, "--republish-missing")
    r.expect([1, 2])
    unchecked = {each["table"]: each for each in repaired.lines if "hint" in each}
    assert set(unchecked) == {"tenant_hidden.outbox", "tenant_odd.outbox"}
    assert "GRANT USAGE ON SCHEMA tenant_hidden" in unchecked["tenant_hidden.outbox"]["hint"]
    r.sql("DROP SCHEMA tenant_hidden, tenant_odd CASCADE")
    assert Verification(r.relay, EXIT_OK).summary["delivered"] == 2


def test_republish_sends_all_matches_or_one(tenants):
    r = tenants({}, f"CREATE TABLE other {COLUMNS}", trigger=False).start()
    assert obeyed(r.relay, "republish", "--where", "true")["sent"] == 0
    r.sql(f"{r.creation('a')}; {row('a', 1)}; {r.creation('b')}; {row('b', 2)}")
    r.expect([1, 2])
    obeyed(r.relay, "republish", "--where", "true")
    obeyed(r.relay, "republish", "--where", "true", "--table", "tenant_b.outbox")
    r.expect([1, 2, 1, 2, 2])
    r.sql(table("hidden"))
    for words, message in [
        (["--where", "true", "--table", "public.other"], "no outbox table"),
        (["--where", "true) OR (true"], "one whole SQL condition"),
        (["--where", "payload = '1'"], "GRANT USAGE ON SCHEMA tenant_hidden"),
    ]:
        code, lines, errors = command(r.relay, "republish", *words)
        assert code != EXIT_OK and message in f"{lines}{errors}"
    r.expect([1, 2, 1, 2, 2, 1])


# ---- many tenants --------------------------------------------------------------------------------


@pytest.mark.parametrize("count", [50, pytest.param(2_000, marks=pytest.mark.full)])
def test_the_cost_is_linear_in_the_tenants(tenants, count):
    # With receipts the clean-up would delete the snapshot's rows, and the tables would be empty.
    r = tenants({**merged(SNAPSHOT, CLEANUP), "delivery": {"receipts": "off"}})
    for n in range(count):
        r.sql(f"{r.creation(n)}; {row(n, n)}")
    r.reset_counts()
    r.start(timeout_s=300).expect(range(count), 600)
    statements, buffers = r.relay_counts("%AS intact%")
    print(f"snapshot: {statements} checks of tables, {buffers} buffers")
    assert statements == 2 * count and buffers < 200 * count
    wait_first_round(r, 600)

    def idle_rounds():
        """The server counts the writes late, and each table is looked at once more for them."""
        r.reset_counts()
        wait_until(lambda: r.relay_counts("%AS leaf_oid%")[0] >= 3, 300, "three rounds", 0.2)
        looks, _ = r.relay_counts("%AS oldest_ms%")
        rounds, buffers = r.relay_counts("%AS leaf_oid%")
        return looks <= 4 * (rounds + 1) and (looks / rounds, buffers / rounds)

    looks, buffers = wait_until(idle_rounds, 120, "rounds that read only four tables")
    print(f"idle clean-up: {looks:.1f} looks and {buffers:.0f} buffers a round")
    assert buffers < 60 * count
    assert Verification(r.relay, EXIT_OK, timeout_s=900).summary["delivered"] == count
    assert r.complaints() == []


def test_partitions_that_are_published_by_their_own_names_are_not_called_unrelayed(tenants):
    r = tenants(
        {},
        table("a", f"{COLUMNS} PARTITION BY HASH (id)"),
        "CREATE TABLE tenant_a.part PARTITION OF tenant_a.outbox"
        " FOR VALUES WITH (MODULUS 1, REMAINDER 0)",
        trigger=False,
    )
    r.sql(f"ALTER PUBLICATION {r.slot} SET (publish_via_partition_root = false)")
    r.start().relay.wait_for_log("under their own names")
    r.sql(row("a", 1))
    r.expect([1])
    assert "not relayed" not in r.relay.log_text()
