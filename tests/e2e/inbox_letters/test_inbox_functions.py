"""The functions of sql/inbox.sql, as the consumer's role calls them."""

import concurrent.futures
import contextlib

import pytest

from support.cleanup import wait_until

IDS = "SELECT count(*) FROM outrider.processed_events"
PRUNE = "CALL outrider.prune_processed_events('1 day', 2)"
PARK = """
INSERT INTO outrider.inbox_dead_letters (event_id, consumer, topic, partition, record_offset, key,
  header_names, header_values, attempts, retry_at, in_order)
SELECT n, 'emails', 'orders', 0, n, CASE WHEN n <= 1000 THEN 'older' ELSE 'newer' END::bytea,
  '{}', '{}', 0, now(), true
FROM generate_series(1, 2000) n;
ANALYZE outrider.inbox_dead_letters
"""
ROWS_READ = """
SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables
WHERE relname = 'inbox_dead_letters'
"""


def call(inbox, verb, number):
    return inbox.sql(f"SELECT outrider.{verb}_inbox_letter(%s)", (number,))[0][0]


def test_a_letter_is_parked_only_behind_its_own_consumer_topic_and_key(inbox):
    first = inbox.store()
    inbox.store(behind=inbox.store(behind=first))
    for other in ({"consumer": "b"}, {"topic": "b"}, {"key": b"b"}, {"key": None}):
        assert call(inbox, "retry", inbox.store(**other))
    assert call(inbox, "retry", inbox.store(in_order=False))
    others = dict.fromkeys(range(4, 9), "due")
    assert inbox.states() == {1: "failed", 2: "parked", 3: "parked", **others}
    assert call(inbox, "discard", 2)
    assert inbox.sql("SELECT number, waits_for FROM outrider.list_inbox_letters() LIMIT 2") == [
        (1, None),
        (3, 1),
    ]
    assert call(inbox, "discard", 1)
    assert inbox.states() == {3: "due", **others}
    assert not any(call(inbox, verb, gone) for verb in ("retry", "discard") for gone in (1, None))
    assert inbox.sql(IDS) == [(8,)]


@pytest.mark.parametrize(
    ("question", "rows_max"),
    [
        ("claim_inbox_events('emails', '{a}', '{orders}', '{free}', '', '{}', '{}', true)", 10),
        ("list_inbox_letters()", 10_000),
    ],
    ids=["note", "list"],
)
def test_the_letters_of_a_busy_key_are_not_read_for_other_keys(inbox, postgres, question, rows_max):
    """The statistics then promise the planner a match at once, whichever way it reads the table."""
    with contextlib.closing(postgres.connect(inbox.database, autocommit=False)) as owner:
        cursor = owner.cursor()
        cursor.execute(PARK + ";" + ROWS_READ)
        (before,) = cursor.fetchone()
        cursor.execute(f"SELECT * FROM outrider.{question};" + ROWS_READ)
        assert cursor.fetchone()[0] - before < rows_max


@pytest.mark.parametrize("verb", ["retry", "discard"])
def test_a_change_waits_for_a_try_and_tells_that_the_letter_has_gone(inbox, verb):
    number = inbox.store()
    with (
        concurrent.futures.ThreadPoolExecutor() as pool,
        contextlib.closing(inbox.connect(autocommit=False)) as trying,
    ):
        trying.cursor().execute("DELETE FROM outrider.inbox_dead_letters")
        answer = pool.submit(call, inbox, verb, number)
        wait_until(lambda: inbox.sql("SELECT 1 FROM pg_locks WHERE NOT granted"), 60, "the wait")
        trying.commit()
        assert answer.result(60) is False


def test_pruning_never_forgets_the_id_of_a_stored_letter(inbox):
    # These are the oldest ids, and more than a batch.
    numbers = [inbox.store(age="1 year") for _ in range(3)]
    inbox.sql(
        "INSERT INTO outrider.processed_events"
        " SELECT event_id, 'invoices', now() - interval '2 days' FROM outrider.inbox_dead_letters"
    )
    inbox.sql(PRUNE)
    assert inbox.sql("SELECT consumer FROM outrider.processed_events") == [("emails",)] * 3
    call(inbox, "discard", numbers[0])
    inbox.sql(PRUNE)
    assert inbox.sql(IDS) == [(2,)]


@pytest.mark.parametrize(("encoding", "euro"), [("UTF8", "€"), ("LATIN1", r"\342\202\254")])
def test_bytes_that_are_no_text_here_are_listed_as_escapes(make_inbox, encoding, euro):
    inbox = make_inbox(encoding)
    texts = {b"\xff\\": r"\377\\", b"a\x00": r"a\000", "é\\".encode(): "é\\", "€".encode(): euro}
    for stored in texts:
        inbox.store(type=stored, key=stored, error=stored, payload=stored)
    listed = inbox.sql("SELECT event_type, key, error FROM outrider.list_inbox_letters()")
    assert listed == [(text,) * 3 for text in texts.values()]
