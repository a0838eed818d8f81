"""`outrider tail` shows what a consumer gets, and a reader that stops holds nothing up."""

import contextlib
import json
import signal
import subprocess

from support.cleanup import wait_until
from support.process import freeze
from support.rigs.matrix_site import PATIENCE_S
from support.rigs.relay import binary, environment
from support.rigs.traced import ILLEGAL_TOPIC, PRIVATE

MORE_THAN_IS_REMEMBERED = 40_000


@contextlib.contextmanager
def tail(s, output):
    command = [binary(), "tail", "--json", "-c", s.relay.config_path]
    with subprocess.Popen(command, stdout=output, env=environment()) as process:
        try:
            yield process
        finally:
            process.kill()


def test_filters(traced):
    s = traced()
    events = [s.emit(key="same") for _ in range(3)]
    s.expect_delivered(events[-1])
    poison = s.emit(ILLEGAL_TOPIC)
    s.trace(poison, state="dead_letter")

    def shown(*flags):
        return [line["id"] for line in s.json("tail", "--no-follow", *flags)]

    wait_until(lambda: shown() == [*events, poison], PATIENCE_S, "all four")
    assert shown("--table", "public.outbox", "--pipeline", "test") == [*events, poison]
    assert shown("--table", "Outbox") == [*events, poison]
    assert shown("--topic", s.topic, "-n", "2") == events[1:]
    assert shown("--id", events[0], "--id", poison) == [events[0], poison]
    assert shown("--state", "dead_letter") == shown("--type", ILLEGAL_TOPIC) == [poison]
    assert shown("--last", "0") == shown("--table", "other") == []
    text, record = s.run("tail", "--no-follow").stdout, s.consumed(events[2])
    assert text.splitlines()[2].endswith(f"partition {record.partition} offset {record.offset}")
    assert PRIVATE not in text and "\t" not in text
    s.run("tail", "--pipeline", "other", code=78)
    for path in ("/events?after=x", "/events?key=1", "/trace", "/trace?id", "/history?after"):
        assert s.relay.get(path)[0] == 400
    with tail(s, subprocess.PIPE) as process:
        process.stdout.readline()
        process.stdout.close()
        assert process.wait(PATIENCE_S) in (0, -signal.SIGPIPE)


def test_a_stopped_reader_is_told_what_it_missed_and_follows_a_restart(traced, tmp_path):
    s = traced()
    path = tmp_path / "tail"

    def emit_and_await():
        event = s.emit()
        wait_until(lambda: event in path.read_text(), PATIENCE_S, "the event's line", 0.1)
        return event

    with path.open("w") as output, tail(s, output) as process:
        first = emit_and_await()
        freeze(process.pid)
        s.flood(MORE_THAN_IS_REMEMBERED)
        process.send_signal(signal.SIGCONT)
        emit_and_await()
        s.trace(first, state="delivered", source="kafka")
        s.relay.stop()
        s.start()
        emit_and_await()
    lines = [json.loads(line) for line in path.read_text().splitlines()]
    shown = [(line["id"], line["partition"], line["offset"]) for line in lines if "id" in line]
    missed = sum(line.get("missed", 0) for line in lines)
    read = {(r.header("id").decode(), r.partition, r.offset) for r in s.destination.take(s.topic)}
    assert missed > 0 and len(shown) > 20_000
    assert missed + len(shown) == MORE_THAN_IS_REMEMBERED + 3
    assert len(set(shown)) == len(shown) and set(shown) <= read
