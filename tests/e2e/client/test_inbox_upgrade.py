"""From the inbox of the last release to this one, by the steps of the manual."""

import subprocess

import pytest

from support.cleanup import wait_until
from support.clients.inbox import program
from support.downloads import released
from support.downloads.fetch import fetched
from support.paths import CHECKOUT
from support.rigs.relay import binary, environment


@pytest.fixture
def old(service):
    """The service with the release's tables, and the role for which they were installed."""
    role = f"mailer_{service.database}"
    show = ["git", "show", f"{released.LATEST}:sql/inbox.sql"]
    script = subprocess.check_output(show, cwd=CHECKOUT, text=True)
    service.sql(
        f"DROP SCHEMA outrider CASCADE; CREATE ROLE {role} LOGIN; GRANT ALL ON effects TO {role}"
    )
    service.postgres.psql(f"\\set app {role}\n{script}", service.database)
    yield service, role
    service.close()
    service.sql(f"DROP OWNED BY {role}; DROP ROLE {role}")


def upgrade_tables(service, role):
    words = ["init", "--only", "inbox", "--app-role", role, "--apply"]
    words += ["--dsn", service.postgres.dsn(service.database)]
    subprocess.run([binary(), *words], env=environment(), check=True, timeout=120)


def test_it_says_what_to_run_and_then_opens_what_the_release_stored(old):
    service, role = old
    service.send("", "", "SELECT 2", "", "")
    service.set_offset(1)
    service.sql(
        f"""INSERT INTO outrider.processed_events SELECT n, '{service.topic}'
        FROM unnest('{{1,2,10,11,12}}'::text[]) n;
        INSERT INTO outrider.inbox_dead_letters (event_id, consumer, event_type, topic, partition,
          record_offset, key, header_names, header_values, attempts, error, failed_at, in_order)
        SELECT id, '{service.topic}', 'Paid', 'earlier', 0, 0, id::bytea, '{{id,kind}}',
          ARRAY[id, 'Paid']::bytea[], 1, error::bytea, now(), in_order
        FROM (VALUES ('10', 'no handler for type Paid', true), ('11', 'it failed', true),
                     ('12', 'no handler for type Paid', false)) AS letter(id, error, in_order)"""
    )
    service.start_with_metrics(dsn=f"user={role}", table="")
    service.reach_health("outrider init --only inbox --app-role ROLE --apply")
    assert service.effects() == []
    upgrade_tables(service, role)
    assert sorted(service.reach_effects(3)) == [3, 4, 10]
    service.reach_health()
    assert service.stored() == [(11, "failed"), (12, "failed")]
    service.decide("retry", 11)
    assert service.reach_effects(4)[-1] == 11


@pytest.mark.full
def test_no_event_takes_effect_twice_in_a_rolling_upgrade(old):
    service, role = old
    sources = fetched(
        "released-sources", released.LATEST, lambda to: released.extract(released.LATEST, to)
    )
    programs = {"old": program(variant="released", root=sources), "new": program()}
    topic, sent = f"{service.topic}.wide", 0
    service.kafka.create_topics(topic, partitions=4)
    options = {"dsn": f"user={role}", "table": "on", "session_timeout_ms": 3_000, "instance": ""}

    def start(release):
        return service.start(topic, driver=programs[release], heartbeat_interval_ms=200, **options)

    def trade():
        """Each event is sent twice, and so are all earlier ones."""
        nonlocal sent
        sent += 40
        for number in [*range(sent), *range(sent - 40, sent)]:
            headers = {"id": str(number)}
            service.send(str(number), headers=headers, topic=topic, key=str(number % 8))
        service.reach_effects(sent)

    one, two = start("old"), start("old")
    trade()
    upgrade_tables(service, role)
    trade()
    one.kill()
    start("new")
    positions = "SELECT FROM outrider.inbox_positions"
    wait_until(lambda: service.sql(positions), 30, "the new process to get partitions")
    trade()
    assert two.stop() == 0
    start("new")
    trade()
    read = "SELECT sum(next_offset) FROM outrider.inbox_positions"
    wait_until(lambda: service.sql(read) == [(service.kafka.count(topic),)], 30, "all records")
    by_key = service.sql("SELECT event_id::int FROM effects ORDER BY key, number")
    assert by_key == [(number,) for key in range(8) for number in range(key, sent, 8)]
    assert (service.stored(), service.gaps()) == ([], [])
