"""Each way in which 0.3.0 misled a repair or a move has a test that fails on it.

The short form only finds the tests.
"""

from support import released_tests

_REPAIR = "test_repairs.py::"
TESTS = {
    "a gap has no time": [_REPAIR + "test_the_time_in_the_error_covers_the_gap"],
    "a repair goes by random keys": [
        _REPAIR + "test_republish_sends_in_the_order_of_insertion",
        _REPAIR + "test_verify_repairs_in_that_order_across_its_batches",
    ],
    "dead letters vanish in a move": [
        _REPAIR + "test_dead_letters_and_parked_keys_follow_to_a_new_server"
    ],
    "advice sends a delivered table again": [
        _REPAIR + "test_no_advice_sends_a_delivered_table_again"
    ],
}


def prove(short):
    if short:
        released_tests.find(TESTS)
        return
    with released_tests.sources("1cc161b1") as tree:
        released_tests.expect_failures(tree, TESTS)
