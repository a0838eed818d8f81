"""Each mended fault of 1cc161b1 (0.3.0) on PostgreSQL 19 or in first use fails a test there.

The test runs have the same tests on today's code, so the short form only finds them.
"""

from support import released_tests

TESTS = {
    "PostgreSQL 19 is refused with its default wal_level": [
        "test_postgres_19.py::test_the_quickstart_needs_no_setting_and_no_restart",
    ],
    "the slot of a REPACK counts against max_replication_slots": [
        "test_postgres_19.py::test_the_slot_of_a_repack_takes_no_room",
    ],
    "run says nothing of an unknown major version": [
        "test_postgres_19.py::test_run_warns_once_of_a_major_version_that_is_newer_than_it_knows",
    ],
    "a no-break space is called a second document": [
        "test_first_hour.py::test_a_no_break_space_is_named_at_its_place",
    ],
    "a flag before its command is called unknown": [
        "test_first_hour.py::test_flags_may_stand_before_their_command",
    ],
    "a NULL column removes a default of CloudEvents": [
        "test_first_hour.py::test_a_null_column_leaves_a_cloudevent_its_defaults",
    ],
    "emit() refuses headers under the README's configuration": [
        "test_first_hour.py::test_the_guides_event_with_headers_arrives_after_the_quickstart",
    ],
    "doctor asks twice for a position topic that fits the route": [
        "test_first_hour.py::test_doctor_takes_the_position_topic_for_no_topic_of_events",
    ],
    "relays hold up a smart shutdown": [
        "test_smart_shutdown.py::test_relays_serve_the_last_writer_and_then_let_the_server_stop",
    ],
}


def prove(short):
    if short:
        released_tests.find(TESTS)
        return
    with released_tests.sources("1cc161b1") as tree:
        released_tests.expect_failures(tree, TESTS)
