"""Each mended fault of 1cc161b1 (0.3.0) with Debezium's files has a test that fails on it.

The test runs have the same tests on today's code, so the short form only finds them.
"""

from support import released_tests

_RECORDS = "test_records_of_3_7.py::test_records_are_equal"
TESTS = {
    "a payload that fits no struct stops the relay": [f"{_RECORDS}[expand-misfits-On]"],
    "optional_string drops an empty array": [f"{_RECORDS}[expand-empty-arrays-nested]"],
    "a column's default ends at a quote": [f"{_RECORDS}[default-with-quotes]"],
    "times are those of Debezium 3.6": [f"{_RECORDS}[time-edges-adaptive]"],
    "a placed Nats-Msg-Id is replaced": [
        "test_server_sinks.py::test_a_column_can_be_the_id_for_nats",
    ],
    "a header that NATS does not get is called honoured": [
        "test_server_sinks.py::test_a_header_that_nats_does_not_get_is_warned_of",
    ],
    "the class of the header format is ignored": [
        "test_server_sinks.py::test_the_class_of_a_format_makes_the_headers",
    ],
    "origin=none sends replicated rows": [
        "test_replicated_rows.py::test_replicated_rows_are_left_out_or_warned_of[17]",
    ],
    "keys of the real connector are unknown": ["test_real_keys.py::test_each_key_has_a_rule"],
    "keys that choose rows are ignored silently": [
        "test_real_keys.py::test_a_key_that_would_change_which_rows_are_sent_gets_a_warning",
    ],
}


def prove(short):
    if short:
        released_tests.find(TESTS)
        return
    with released_tests.sources("1cc161b1") as tree:
        released_tests.expect_failures(tree, TESTS)
