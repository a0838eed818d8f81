"""An endpoint that refuses a few events costs only those, and one that refuses all is not fed."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.rigs.shipped_sql import run_file
from support.rigs.sink_rig import SinkRig
from support.servers.webhook_receiver import WebhookDestination, WebhookReceiver

PATIENCE_S = 90
ROWS, KEYS = 2_000, 101
DEFAULT_BURST = 100
QUICK_RETRIES = {"max_attempts": 7, "retry_first_ms": 300, "retry_max_ms": 300}


@pytest.fixture
def start(postgres):
    """Starts a relay to an endpoint that answers by `script`; returns the rig and the endpoint."""
    with contextlib.ExitStack() as stack:

        def started(script, over=None):
            endpoint = stack.enter_context(WebhookReceiver())
            rig = SinkRig(postgres, WebhookDestination(endpoint), over=over, tell=True)
            stack.callback(rig.close)
            run_file(postgres, rig.dbname, "dead_letters.sql")
            endpoint.script = script
            return rig.start(timeout_s=PATIENCE_S), endpoint

        yield started


def dead_letters(rig):
    rows = rig.sql("SELECT convert_from(payload, 'UTF8')::int FROM outrider.dead_letters")
    return sorted(number for (number,) in rows)


def accepted(endpoint):
    return [int(event.value) for event in endpoint.accepted()]


@pytest.mark.usefixtures("overtaking")
def test_refusals_and_a_failing_key_never_restart_the_stream(start):
    def status(number):
        return 500 if number % KEYS == 7 else 422 if number % 100 == 0 else 200

    over = {"dead_letters": {"burst": ROWS}, "webhook": {"patience_ms": 200}}
    rig, endpoint = start(lambda request: status(int(request.body)), over)
    log_start = len(rig.cluster.log_text())
    walsender = rig.slot_state()["active_pid"]
    rig.singles(ROWS, keys=KEYS)
    written = ROWS

    def all_have_a_verdict():
        """A 500 is blamed on its event only while others succeed, so the load goes on."""
        nonlocal written
        written += 1
        if status(written) == 200:
            rig.singles(1, start=written, keys=KEYS)
        return dead_letters(rig) == [n for n in range(1, ROWS + 1) if status(n) != 200]

    wait_until(all_have_a_verdict, PATIENCE_S, "the dead letters")
    rig.wait_confirmed()
    sound = [number for number in range(1, written + 1) if status(number) == 200]
    assert sorted(accepted(endpoint), key=lambda n: n % KEYS) == sorted(
        sound, key=lambda n: n % KEYS
    )
    assert rig.slot_state()["active_pid"] == walsender
    assert f'logical decoding for slot "{rig.slot}"' not in rig.cluster.log_text()[log_start:]


@pytest.mark.usefixtures("overtaking")
def test_the_default_rate_limit_holds_back_an_endpoint_that_refuses_everything(start):
    rig, endpoint = start(lambda _request: 422, {"webhook": {"dead_letter_statuses": [422]}})
    rig.singles(ROWS, keys=KEYS)
    wait_until(lambda: len(dead_letters(rig)) >= DEFAULT_BURST, PATIENCE_S, "the burst")
    wait_until(lambda: not rig.relay.ready(), PATIENCE_S, "the relay to hold back")
    # The next dead letter comes at the limit's pace, so a flood would have shown by then.
    so_far = len(dead_letters(rig))
    wait_until(lambda: len(dead_letters(rig)) > so_far, PATIENCE_S, "one more dead letter", 0.2)
    assert len(dead_letters(rig)) <= DEFAULT_BURST + 20
    assert len(endpoint.requests) < ROWS / 4

    endpoint.script = lambda _request: 200
    assert rig.relay.stop() == 0
    rig.start(timeout_s=PATIENCE_S).wait_confirmed()
    assert sorted({*accepted(endpoint), *dead_letters(rig)}) == list(range(1, ROWS + 1))


@pytest.fixture
def polled(postgres, request):
    """A relay that polls. A parameter replaces its settings for dead letters."""
    polling = {"mode": "polling", "polling": {"interval_ms": 50, "hold_max_ms": 2_000}}
    letters = getattr(request, "param", {"burst": 10, "retry_first_ms": 100})
    over = {"source": polling, "dead_letters": letters}
    with WebhookReceiver() as endpoint:
        destination = WebhookDestination(endpoint)
        with contextlib.closing(SinkRig(postgres, destination, table=None, over=over)) as rig:
            run_file(postgres, rig.dbname, "outbox_table.sql", polling="on")
            yield rig.start(timeout_s=PATIENCE_S), endpoint


def write_keys(rig, first, last):
    rig.sql(
        "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
        " SELECT 'order', n, 'made', to_jsonb(n) FROM generate_series(%s, %s) n",
        (first, last),
    )


def test_a_poller_is_held_back_by_an_endpoint_that_refuses_everything(polled):
    rig, endpoint = polled
    endpoint.script = lambda _request: 400
    write_keys(rig, 1, 50)
    wait_until(lambda: "HELD_TOO_LONG" in rig.relay.log_text(), PATIENCE_S, "the batch to be held")
    wait_until(lambda: not rig.relay.ready(), PATIENCE_S, "the relay to hold back")
    assert rig.sql("SELECT sum(attempts) FROM outbox")[0][0] < 25

    endpoint.script = lambda _request: 200
    wait_until(lambda: set(accepted(endpoint)) == set(range(1, 51)), PATIENCE_S, "all events")


@pytest.mark.parametrize("polled", [QUICK_RETRIES], indirect=True)
@pytest.mark.parametrize("bad_rows", [1, 6])
def test_the_retries_of_polled_rows_are_no_outage(polled, bad_rows):
    rig, endpoint = polled
    endpoint.script = lambda request: 422 if int(request.body) % 2 else 200
    attempts = "SELECT min(attempts) FROM outbox WHERE aggregate_id::int % 2 = 1"
    for good in range(2, 2 * bad_rows + 1, 2):
        write_keys(rig, good - 1, good - 1)
        wait_until(lambda: rig.sql(attempts)[0][0] > 0, PATIENCE_S, "the refusal")
        write_keys(rig, good, good)
        wait_until(lambda good=good: good in accepted(endpoint), PATIENCE_S, "the good row")

    def were_retried():
        assert rig.relay.ready()
        return rig.sql(attempts)[0][0] == QUICK_RETRIES["max_attempts"]

    wait_until(were_retried, PATIENCE_S, "the last attempt of each row")
    assert "every event is refused" not in rig.relay.log_text()


def test_a_polled_row_that_fails_alone_lets_later_rows_pass(polled):
    rig, endpoint = polled
    endpoint.script = lambda request: 500 if int(request.body) == 1 else 200
    write_keys(rig, 1, 1)
    wait_until(lambda: len(endpoint.requests) > 3, PATIENCE_S, "the first attempts")
    assert rig.sql("SELECT attempts FROM outbox") == [(0,)]
    write_keys(rig, 2, 5)
    failed = "SELECT 1 FROM outbox WHERE aggregate_id = '1' AND last_error LIKE '%500%'"
    written = 5

    def is_refused():
        """A row is blamed only while others keep succeeding."""
        nonlocal written
        written += 1
        write_keys(rig, written, written)
        return rig.sql(failed)

    wait_until(is_refused, PATIENCE_S, "the row to be refused", 0.5)
    assert set(accepted(endpoint)) >= {2, 3, 4, 5}
