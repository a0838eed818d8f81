"""All commands read ids, numbers and times alike, and their waits have a reason and an end."""

import contextlib
import os
import pty
import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs.control import command, obeyed, socket_in
from support.rigs.relay import EXIT_FATAL, EXIT_POISON, EXIT_USAGE, binary, environment

UNKNOWN_ID = "00000000-0000-0000-0000-000000000009"


def outrider(*words, relay=None, stderr=subprocess.PIPE):
    config = ["-c", relay.config_path] if relay else []
    return subprocess.run(
        [binary(), *words, *config],
        stdout=subprocess.PIPE,
        stderr=stderr,
        text=True,
        timeout=120,
        check=False,
        env=environment(),
    )


def listed(r, *filters):
    code, letters, errors = command(r.relay, "dead-letters", "list", *filters)
    assert code == 0, errors
    return letters


def with_dead_letters(r, *payloads):
    socket_in(r.relay)
    r.start().insert(*payloads)
    r.wait_confirmed(90)
    return listed(r)


@pytest.mark.parametrize(
    ("words", "told"),
    [
        ("republish --sinse 1h", "republish has no flag --sinse; did you mean --since?"),
        ("dead-letters retry --password=hunter2", "see outrider dead-letters retry --help"),
        ("republish 17", "outrider republish --id 17"),
        ("status connector.json", "outrider status --debezium connector.json"),
        ("verify --timeout soon", "write a duration"),
        ("verify --timeout 2d", "not in range"),
        ("dead-letters discard --since 5", "is not a time"),
        ("dead-letters discard --until 26-12-01", "is not a time"),
        ("republish --since 1h --until 2h", "--since is not before --until"),
        ("dead-letters retry", "no dead letters are selected"),
    ],
)
def test_a_mistake_gets_advice_that_fits(words, told):
    done = outrider(*words.split())
    assert done.returncode == EXIT_USAGE and told in done.stderr, done.stderr
    assert " -c " not in done.stderr and "hunter2" not in done.stderr


def test_all_commands_read_the_same_times_and_ids(rig):
    r = rig(over={"dead_letters": {"on_poison": "dead_letter"}})
    old, new = with_dead_letters(r, "x" * 1_500_000, "y" * 1_500_000)
    then = ("2020-06-01 15:30:00+00", old["event_id"])
    r.sql("UPDATE outbox SET created_at = %s WHERE id = %s", then)
    r.sql("UPDATE outrider.dead_letters SET last_failure = %s WHERE event_id = %s", then)
    for flags, wanted in (
        (("--since", "1h"), [new]),
        (("--since", "2020-06-01 15:00"), [old, new]),
        (("--since", "2020-06-01", "--until", "2020-06-01T17:30:00.001+02:00"), [old]),
        (("--until", "@1591025400"), []),
    ):
        assert [each["number"] for each in listed(r, *flags)] == [each["number"] for each in wanted]
        assert obeyed(r.relay, "republish", "--dry-run", *flags)["matched"] == len(wanted)
        assert command(r.relay, "verify", "--timeout", "2m", *flags)[1][-1]["rows"] == len(wanted)

    number, event = str(new["number"]), new["event_id"]
    for words in (
        [number],
        ["--number", number],
        ["--id", event],
    ):
        for verb in ("list", "show", "retry --dry-run", "discard --dry-run"):
            lines = command(r.relay, "dead-letters", *verb.split(), *words)[1]
            assert [line["event_id"] for line in lines if "event_id" in line] == [event]

    shown = outrider(
        "dead-letters", "show", "--set", "log.level=info", number, relay=r.relay
    ).stdout
    assert len(shown) < 5_000 and "1500000 bytes in all; --full" in shown
    assert (
        "y" * 1_500_000 in outrider("dead-letters", "show", number, "--full", relay=r.relay).stdout
    )

    done = outrider("dead-letters", "retry", "--all", relay=r.relay)
    assert done.returncode == EXIT_POISON and "2 dead letters failed again" in done.stdout
    for letter in listed(r):
        assert "number {number} (event {event_id}): {message}".format(**letter) in done.stdout


def test_republish_fails_for_an_id_that_is_not_in_the_outbox(rig):
    r = rig()
    with_dead_letters(r, "one")
    [(known,)] = r.sql("SELECT id::text FROM outbox")
    for ids in ([UNKNOWN_ID], [known, UNKNOWN_ID]):
        code, _lines, errors = command(r.relay, "republish", "--id", *ids)
        assert code == EXIT_USAGE and f"1 of {len(ids)} ids" in errors
    obeyed(r.relay, "republish", "--id", known, "--id", known)
    r.expect(["one"] * 3)


def test_a_retry_ends_in_a_broker_outage_and_nothing_is_lost(rig):
    r = rig(create_topic=False, over={"kafka": {"properties": {"compression.codec": "none"}}})
    r.kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    roomy = r.topic + "-roomy"
    r.kafka.create_topics(roomy, partitions=1)
    [letter] = with_dead_letters(r, "x" * 20_000)
    r.kafka.freeze()
    done = outrider(
        "dead-letters", "retry", "--all", "--topic", roomy, "--timeout", "3s", relay=r.relay
    )
    assert done.returncode == EXIT_FATAL and "no progress for 3 s" in done.stderr, done.stderr
    lines = done.stderr.splitlines()
    assert "(delivered 0 of 1): " in done.stderr
    assert len(lines) == len(set(lines)), "progress repeats itself"
    assert listed(r) == [letter]
    r.kafka.thaw()
    r.consumer.wait_for(roomy, 1, timeout_s=120)
    wait_until(lambda: not listed(r), 120, "the relay to finish the retry")


def test_a_terminal_has_the_progress_and_its_reason_on_one_line(rig):
    r = rig()
    with_dead_letters(r, "one")
    obeyed(r.relay, "pause")
    screen, terminal = pty.openpty()
    done = outrider(
        "republish", "--where", "true", "--timeout", "2", relay=r.relay, stderr=terminal
    )
    os.close(terminal)
    shown = b""
    with contextlib.suppress(OSError):  # Linux ends a terminal's output with EIO.
        while piece := os.read(screen, 4096):
            shown += piece
    os.close(screen)
    progress, _, error = shown.decode().partition("outrider: ")
    assert done.returncode == EXIT_FATAL and "(COMMAND_TIMEOUT)" in error and " 2 s" in error, shown
    assert progress.count(", waiting: ") >= 2 and "\n" not in progress
