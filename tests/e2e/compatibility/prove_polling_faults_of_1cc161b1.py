"""Each mended fault of polling in 1cc161b1 (0.3.0) has a test that fails on that release.

The test runs have the same tests on today's code, so the short form only finds them.
"""

from support import released_tests

TESTS = {
    "the poller and the sink wait for each other": [
        "test_polling_pace.py::test_a_backlog_drains_while_the_relays_clock_stands_still",
    ],
    "a table with marks of its own cannot be polled": [
        "test_existing_tables.py::test_exactly_the_waiting_rows_arrive[eventuate-tram]",
        "test_existing_tables.py::test_exactly_the_waiting_rows_arrive[cap]",
    ],
    "init advises to republish rows whose status is sent": [
        "test_existing_tables.py::"
        "test_the_advice_for_rows_older_than_a_slot_selects_the_waiting_ones[cap]",
    ],
    "a slow receiver gets a row without end": [
        "test_polling_pace.py::test_a_receiver_that_answers_within_its_timeout_gets_a_row_once",
    ],
    "a slow receiver counts as a lost database connection": [
        "test_polling_pace.py::test_a_row_that_is_given_back_blames_no_broker_and_no_database",
    ],
}


def prove(short):
    if short:
        released_tests.find(TESTS)
        return
    with released_tests.sources("1cc161b1") as tree:
        released_tests.expect_failures(tree, TESTS)
