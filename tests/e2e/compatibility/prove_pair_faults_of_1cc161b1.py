"""Each way in which a pair of 0.3.0 repeated, sent or stopped wrongly has a test that fails on it.

The short form only finds the tests.
"""

import shutil

from support import released_tests
from support.paths import CHECKOUT

_NGINX_EXAMPLE = "docs/operations/high-availability.md"
_TENURE = "test_tenures.py::"
_DISCARD = "test_final_discards.py::"
_SERVICE = "test_one_service.py::"

TESTS = {
    "exactly once repeats events": [
        _TENURE + "test_exactly_once_holds_when_a_restart_hides_the_others_turn"
    ],
    "an event passes its parked key": [
        _TENURE + "test_a_key_that_the_other_has_parked_stays_parked"
    ],
    "an empty filter widens a discard": [
        "test_empty_filters.py::test_an_empty_filter_discards_and_sends_nothing"
    ],
    "discarded events are sent from memory": [_DISCARD + "test_a_retry_ends_with_its_tenure"],
    "a former holder takes a retry": [
        _DISCARD + "test_a_former_holder_refuses_a_retry_and_names_the_active_relay"
    ],
    "a replay sends a discarded event": [
        _DISCARD + "test_a_replay_does_not_send_a_discarded_event"
    ],
    "no pause holds for both": [_SERVICE + "test_a_kept_pause_holds_for_both_through_restarts"],
    "a plain pause claims too much": [
        _SERVICE + "test_a_plain_pause_says_that_it_covers_one_process"
    ],
    "a relay without Kafka keeps the slot": [
        _SERVICE + "test_a_relay_that_cannot_deliver_leaves_the_slot"
    ],
    "a standby knows no dead letters": [
        _SERVICE + "test_a_standby_shows_dead_letters_and_gaps_and_names_the_active_relay"
    ],
    "the page fails behind nginx": [
        "test_load_balancer.py::test_a_dead_letter_is_retried_and_the_pipeline_paused"
    ],
    "a late checkpoint stops every start": [
        _TENURE + "test_a_late_checkpoint_stops_nobody",
        _TENURE + "test_the_last_checkpoint_of_a_deposed_relay_stops_nobody",
    ],
    "each restart leaves memory behind": ["prove_restart_memory.py::prove"],
    "a retry chases new entries": [_DISCARD + "test_a_retry_does_not_chase_new_entries"],
    "a retry cannot be cancelled": [_DISCARD + "test_a_retry_can_be_cancelled"],
    "a correction cannot go first": [_DISCARD + "test_a_correction_goes_before_its_key_is_freed"],
    "a retry of an unknown number succeeds": [
        _DISCARD + "test_a_retry_of_an_unknown_number_is_an_error"
    ],
    "the dead-letter table stays on a frozen primary": [
        "test_frozen_primary.py::test_dead_letters_and_the_clean_up_follow_the_stream"
    ],
}


def prove(short):
    if short:
        released_tests.find(TESTS)
        return
    with released_tests.sources("1cc161b1") as tree:
        shutil.copy(CHECKOUT / _NGINX_EXAMPLE, tree / _NGINX_EXAMPLE)
        released_tests.expect_failures(tree, TESTS)
