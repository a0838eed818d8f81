"""The test kit records an event at a cost that does not grow with the record."""

import json
import subprocess

import pytest

from support.clients.inbox import service_driver

#: A page of the record, and one more event.
COPIED_BYTES_MAX = 8192 + 300


def install(starter, program=None):
    words = ("init", "--apply", "--dsn", starter.cluster.dsn(starter.database))
    words += ("--only", "outbox_table,emit", "--payload-type", "bytea")
    starter.run(*words, "--set", "pipelines.0.outbox.columns.headers=headers", program=program)


def record(starter, library):
    """The driver checks the record. Returns the bytes that an event copies as the record grows."""
    command = [service_driver(), "record", library, starter.cluster.dsn(starter.database)]
    return [int(size) for size in subprocess.check_output(command).split()]


@pytest.mark.parametrize("library", ["libpq", "libpqxx"])
def test_an_event_copies_only_the_last_page_of_the_record(starter, library):
    install(starter)
    sizes = record(starter, library)
    assert len(sizes) == 2 and max(sizes) < COPIED_BYTES_MAX


def test_the_kit_of_0_5_0_finds_all_events_in_one_setting(starter):
    install(starter)
    ((recorded,),) = starter.sql(
        """SET outrider.emitted = '[]';
        SELECT outrider.emit('e', key, '1') FROM generate_series(1, 200) key;
        SELECT current_setting('outrider.emitted')"""
    )
    assert [int(each["aggregate_id"]) for each in json.loads(recorded)] == list(range(1, 201))
