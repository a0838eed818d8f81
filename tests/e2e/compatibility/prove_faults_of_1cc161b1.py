"""Each way in which 0.3.0 lost, stranded or wrongly reported rows has a test that fails on it.

The short form only finds the tests.
"""

from support import released_tests

_CLEANUP = "test_receipted_cleanup.py::"
_POSITION = "test_exact_position.py::"

TESTS = {
    "rows that a slot skips within the margin are deleted": [
        _CLEANUP + "test_rows_that_a_slot_skips_within_the_margin_stay"
    ],
    "rows that were written unlogged before a crash are deleted": [
        _CLEANUP + "test_rows_that_were_written_unlogged_before_a_crash_stay"
    ],
    "a filtered row whose type is corrected is deleted": [
        _CLEANUP + "test_a_filtered_row_whose_type_is_corrected_stays_until_it_is_sent"
    ],
    "a switchover strands delivered rows": [
        _CLEANUP + "test_delivered_rows_go_when_the_standby_relay_wins_a_switchover"
    ],
    "a crash strands delivered rows": [_CLEANUP + "test_delivered_rows_go_after_a_fault[crash]"],
    "a gap strands delivered rows": [_CLEANUP + "test_delivered_rows_go_after_a_fault[gap]"],
    "a slot that is remade within the margin goes unnoticed": [
        _POSITION + "test_a_slot_that_is_moved_by_one_row_after_a_kill_stops_every_start[remade]"
    ],
    "a standby takes a slot that another client has read": [
        _POSITION + "test_a_standby_does_not_take_a_slot_that_another_client_has_read"
    ],
    "the rows that a partition hid before the first start are not identified": [
        _CLEANUP + "test_a_partition_that_hid_rows_before_the_first_start_is_reported"
    ],
    "a partitioned table is swapped in and out before a crash": [
        _CLEANUP + "test_a_partitioned_table_that_was_swapped_in_and_out_before_a_crash_is_a_gap"
    ],
    "rows that PostgreSQL 19 excepts are deleted": [
        "test_hidden_rows.py::test_a_table_that_postgresql_19_excepts_costs_no_row"
    ],
    "rows are deleted after DDL that skips the trigger": [
        "test_hidden_rows.py::test_ddl_that_skips_the_event_trigger_costs_no_row"
    ],
    "counters acquit a loss": [
        "test_hidden_rows.py::test_counters_do_not_acquit_the_loss_of_rows_that_were_deleted_at_once"
    ],
    "a loss reaches no monitoring": [
        "test_stored_gaps.py::test_a_possible_loss_reaches_the_monitoring_and_stays_until_accepted"
    ],
    "an accepted gap is forgotten": [
        "test_stored_gaps.py::test_the_gap_of_a_recreated_slot_is_not_forgotten"
    ],
    "a hand-over after a harmless change stops the relay": [
        "test_needless_stops.py::test_a_hand_over_soon_after_a_harmless_change_of_the_publication"
    ],
    "a backfill stops the relay": [
        "test_needless_stops.py::test_a_backfill_between_drop_table_and_add_table"
    ],
    "a crash beside a table like the outbox stops the relay": [
        "test_needless_stops.py::"
        "test_a_crash_empties_the_triggers_log_beside_a_table_like_the_outbox[history]"
    ],
    "the advice of a shared clean-up loses an event": [
        _CLEANUP + "test_the_advice_after_a_widened_filter_loses_no_event"
    ],
}


def prove(short):
    if short:
        released_tests.find(TESTS)
        return
    with released_tests.sources("1cc161b1") as tree:
        released_tests.expect_failures(tree, TESTS)
