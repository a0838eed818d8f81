"""`outrider inbox` lists, retries and discards, with nothing but the consumer's own login."""

import contextlib
import os
import re
import signal
import subprocess

import pytest

from support.cleanup import wait_until
from support.clients.inbox_letters import InboxLetters
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL, EXIT_USAGE, environment

MANY = """
INSERT INTO outrider.inbox_dead_letters (event_id, consumer, event_type, topic, partition,
  record_offset, key, header_names, header_values, attempts, error, retry_at, in_order)
SELECT n, 'emails', 'OrderPaid', 'orders', 0, n, convert_to((n / 10)::text, 'UTF8'), '{}', '{}', 1,
  'no such account', CASE WHEN n %% 10 > 0 THEN now() END, true
FROM generate_series(0, %s - 1) n
"""


def test_the_list_shows_each_letter_and_what_to_do(inbox):
    assert inbox.run("list") == "no dead letters found\n"
    inbox.store(behind=inbox.store(age="3 hours"), age="5 minutes")
    inbox.store(consumer="invoices", type=None, key=None)
    told = inbox.run("list")
    assert [re.split(" {2,}", line) for line in told.splitlines()[:3]] == [
        ["NUMBER", "CONSUMER", "STATE", "AGE", "TYPE", "KEY", "TRIES", "ERROR"],
        ["1", "emails", "failed", "3 h", "OrderPaid", "order-17", "3", "no such account"],
        ["2", "emails", "parked", "5 min", "OrderPaid", "order-17", "0", "waits for letter 1"],
    ]
    assert "3 letters: 2 failed, 1 parked" in told and "outrider inbox retry NUMBER" in told
    first, second, third = inbox.json("list")
    assert (first["error"], first["payload_bytes"]) == ("no such account", 10)
    assert re.fullmatch(r"[-\d]{10}T[:\d]{8}\.\d{3}Z", first["stored_at"])
    assert (second["waits_for"], second["failed_at"], third["key"]) == (1, None, None)
    assert "secret" not in told + inbox.run("list", "--json")
    for words, numbers in [
        (["--consumer", "invoices"], [3]),
        (["--type", "OrderPaid", "--state", "failed"], [1]),
        ([3, 2], [2, 3]),
    ]:
        assert [letter["number"] for letter in inbox.json("list", *words)] == numbers


@pytest.mark.parametrize("encoding", ["UTF8", "LATIN1", "SQL_ASCII"])
def test_the_texts_of_events_stay_text(make_inbox, encoding):
    inbox = make_inbox(encoding)
    odd = "é'\\; --{}\x1b[2J\x9b\r\n"
    inbox.store(type=odd.encode(), key=b"\x00\xff\x1b", error=odd.encode() * 10_000, consumer=odd)
    inbox.store()
    told = inbox.run("list")
    assert len(told) < 2_000 and not re.search("[\x00-\x09\x0b-\x1f\x7f-\x9f]", told)
    assert told.splitlines()[2].startswith("2 ")
    (letter,) = inbox.json("list", "--type", odd, "--consumer", odd)
    assert (letter["event_type"], letter["error"]) == (odd, odd * 10_000)
    if encoding == "LATIN1":
        assert "by their numbers" in inbox.run("discard", "--type", "€", code=EXIT_FATAL)
    assert inbox.json("discard", "--type", odd) == [{"discarded": 1}]
    assert inbox.states() == {2: "failed"}


@pytest.mark.parametrize("count", [450, pytest.param(1_000_000, marks=pytest.mark.full)])
def test_many_letters_give_a_short_list_and_take_little_memory(inbox, count):
    inbox.sql(MANY, (count,))
    told = inbox.run("list")
    assert len(told.splitlines()) < 110 and "there are more" in told
    summary = f"\n{count} letters: {count // 10} failed, {count - count // 10} parked\n"
    assert summary in inbox.run("list", "--all")
    words = inbox.words("list", "--json")
    with subprocess.Popen(words, stdout=subprocess.PIPE, env=environment()) as listing:
        # The last lines fill the pipe, so the process is still there.
        for number in range(1, count - 400):
            assert listing.stdout.readline().startswith(b'{"number":%d,' % number)
        with open(f"/proc/{listing.pid}/status", encoding="utf-8") as status:
            assert int(re.search(r"VmHWM:\s*(\d+)", status.read())[1]) < 64 * 1024
        assert len(listing.stdout.readlines()) == 401
    assert inbox.json("discard", "--all") == [{"discarded": count // 10}]


def test_a_retry_makes_failed_letters_due_and_says_what_parked_ones_wait_for(inbox):
    inbox.store(behind=inbox.store())
    inbox.store(key=b"3", type=b"OrderSent")
    inbox.store(key=b"4", consumer="invoices")
    assert "Letter 2 is parked: its turn comes after letter 1," in inbox.run("retry", 2)
    assert "nothing was changed" in inbox.run("retry", "--all", "--dry-run")
    assert inbox.states() == {1: "failed", 2: "parked", 3: "failed", 4: "failed"}
    told = inbox.run("retry", "--all", "--consumer", "emails", "--type", "OrderPaid")
    assert "queued 1 dead letter " in told and "running inbox takes" in told
    assert inbox.states() == {1: "due", 2: "parked", 3: "failed", 4: "failed"}
    assert inbox.json("retry", "--all") == [{"queued": 2}]
    assert inbox.states() == {1: "due", 2: "parked", 3: "due", 4: "due"}


def test_a_bulk_discard_takes_parked_letters_only_if_asked(inbox):
    first = inbox.store()
    for _ in range(3):
        inbox.store(behind=first)
    assert "1 dead letter, nothing was changed" in inbox.run("discard", "--all", "--dry-run")
    told = inbox.run("discard", "--all")
    assert "discarded 1 dead letter\n" in told and "Kept 3 letter(s)" in told
    assert inbox.json("discard", "--type", "OrderPaid") == [{"discarded": 0}]
    assert inbox.states() == {2: "due", 3: "parked", 4: "parked"}
    assert inbox.json("discard", "--state", "parked") == [{"discarded": 2}]
    assert inbox.json("discard", 2) == [{"discarded": 1}]
    assert inbox.sql("SELECT count(*) FROM outrider.processed_events") == [(4,)]


@contextlib.contextmanager
def on_a_terminal(words):
    """Yields the process, and a function that answers its next question and returns that."""
    ours, theirs = os.openpty()
    streams = {"stdin": theirs, "stderr": theirs, "stdout": subprocess.DEVNULL}
    process = subprocess.Popen(words, env=environment(), **streams)
    os.close(theirs)

    def answer(word, meanwhile=lambda: None):
        question = b""
        while not question.endswith(b"Type yes: "):
            question += os.read(ours, 1_000)
        meanwhile()
        os.write(ours, word + b"\n")
        return question.decode()

    try:
        yield process, answer
    finally:
        process.kill()
        process.wait()
        os.close(ours)


def test_a_person_is_asked_and_agrees_to_no_more_than_was_counted(inbox):
    inbox.store(key=b"1")
    inbox.store(key=b"2")
    inbox.run("retry", 1)
    with on_a_terminal(inbox.words("discard", "--all")) as (process, answer):
        answer(b"no")
        assert process.wait(60) == EXIT_CONFIGURATION and len(inbox.states()) == 2

    def more_fail():
        inbox.sql("UPDATE outrider.inbox_dead_letters SET retry_at = NULL")
        inbox.store(key=b"3")

    with on_a_terminal(inbox.words("discard", "--all")) as (process, answer):
        assert "deletes 1 dead letter " in answer(b"yes", more_fail)
        assert "deletes 2 dead letters " in answer(b"yes")
        assert process.wait(60) == 0 and inbox.states() == {3: "failed"}
    with on_a_terminal(inbox.words("discard", "--all", "--yes")) as (process, answer):
        assert process.wait(60) == 0 and not inbox.states()


def test_a_wrong_selection_changes_nothing(inbox):
    inbox.store()
    for words, said in [
        ([], "no dead letters are selected"),
        ([1, "--all"], "contradict"),
        ([1, "password=hunter2"], "whole number"),
        ([2**63], "whole number"),
        (["--all", "--consumer", ""], "it is empty"),
        (["--all", "--type", ""], "it is empty"),
        (["--number", "{}", "--all"], "it is empty"),
        (["--type", os.fsdecode(b"\xff")], "not UTF-8"),
        (["--state", "all"], "failed"),
        ([7], "has number 7\n  hint: it may have taken effect"),
        ([1, "--consumer", "invoices"], "has number 1"),
    ]:
        told = inbox.run("discard", *words, code=EXIT_USAGE)
        assert said in told and "hunter2" not in told, words
    assert inbox.states() == {1: "failed"}
    assert "has number 7, 8" in inbox.run("retry", 8, 1, 7, code=EXIT_USAGE)
    assert inbox.states() == {1: "due"}
    assert "has number 7" in inbox.run("list", 7, code=EXIT_USAGE)
    inbox.dsn = ""
    assert "--dsn is empty" in inbox.run("discard", "--all", code=EXIT_USAGE)


def test_a_missing_table_or_right_has_a_remedy(inbox, postgres, database):
    inbox.store()
    admin = InboxLetters(postgres, inbox.database)
    admin.sql(f"REVOKE ALL ON outrider.inbox_dead_letters FROM {inbox.role}")
    for verb in ("list", "retry", "discard"):
        for letters, said in [
            (inbox, "lacks a right"),
            (InboxLetters(postgres, database), "no table"),
        ]:
            told = letters.run(verb, 1, code=EXIT_CONFIGURATION)
            assert said in told and "init --only inbox --app-role" in told
    assert admin.states() == {1: "failed"}


def test_a_hung_try_is_named_and_nothing_is_changed(inbox):
    inbox.store(key=b"1")
    inbox.store(key=b"2")
    waiting = "SELECT 1 FROM pg_locks WHERE NOT granted"
    with contextlib.closing(inbox.connect(autocommit=False)) as hung:
        hung.cursor().execute("DELETE FROM outrider.inbox_dead_letters WHERE number = 2")
        assert len(inbox.json("list")) == 2
        told = inbox.run("discard", 1, 2, code=EXIT_FATAL)
        assert str(hung.get_backend_pid()) in told and "pg_terminate_backend" in told
        with subprocess.Popen(inbox.words("discard", 1, 2), env=environment()) as interrupted:
            wait_until(lambda: inbox.sql(waiting), 60, "the command to wait")
            interrupted.send_signal(signal.SIGINT)
    left = "SELECT 1 FROM pg_stat_activity WHERE application_name = 'outrider_inbox_command'"
    wait_until(lambda: not inbox.sql(left), 60, "its session to end")
    assert inbox.states() == {1: "failed", 2: "failed"}
