"""Each fault of release 6409c65 (0.2.0) that is mended has a test that fails on that release.

Today's tests run in a copy of the released sources, against the released binary, SQL and headers.
The test runs have the same tests on today's code, so the short form only finds them.
"""

from support import released_tests
from support.downloads import released

_DELIVERY = {
    "a checkpoint hides the gap of a failover": [
        "test_gaps.py::test_a_slot_remade_after_a_failover_stops_every_start",
    ],
    "a small gap stops only the relay that saw it": [
        "test_gaps.py::test_a_gap_that_a_running_relay_saw_stops_the_next_start",
        "test_gaps.py::test_a_gap_that_a_start_after_a_crash_saw_stops_the_next_start",
    ],
    "the clean-up runs ahead of the stream to a new primary": [
        "test_gaps.py::"
        "test_the_clean_up_removes_nothing_on_a_new_primary_that_the_stream_has_not_reached",
    ],
    "a streamed transaction loses an event after a failed savepoint": [
        "test_failed_savepoints.py::"
        "test_an_event_for_a_partition_that_was_attached_during_a_failed_savepoint",
    ],
    "the same, when the server reports no rollback": [
        "test_failed_savepoints.py::test_the_same_if_the_server_does_not_report_the_rollback",
    ],
    "a stuck record and a planned reconnect stop every topic": [
        "test_planned_reconnects.py::"
        "test_other_partitions_flow_across_a_forced_reconnect_and_nothing_is_repeated",
    ],
    "a reconnect ends a healthy relay of an exactly-once pair": [
        "test_planned_reconnects.py::"
        "test_an_exactly_once_holder_that_loses_the_slot_becomes_the_standby",
    ],
    "a small transaction with a message suspends streaming": [
        "test_open_transactions.py::"
        "test_a_small_transaction_with_a_message_beside_toasted_rows_suspends_nothing",
    ],
    "the teardown of one pipeline breaks another": [
        "test_shared_objects.py::"
        "test_a_neighbour_goes_on_and_the_last_teardown_removes_all[other_file-running]",
    ],
    "an empty routing value names a topic": [
        "test_header_sources.py::test_an_empty_routing_value_is_a_missing_one[stream]",
    ],
    "a connector's file turns on LZ4": [
        "test_producer_defaults.py::test_a_file_without_producer_keys_sends_as_kafka_connect_does",
    ],
    "a backlog older than the topic's limit on timestamps is not delivered": [
        "test_late_records.py::test_a_backlog_is_delivered[defaults]",
    ],
    "an empty header map makes a dead letter": [
        "test_header_sources.py::test_an_empty_map_in_any_spelling_is_no_headers",
    ],
    "a header is sent twice": [
        "test_header_sources.py::test_each_name_is_sent_once_and_the_documented_source_wins",
    ],
    "missing topics use up the limit": ["test_topic_limit.py::test_missing_topics_take_no_place"],
    "the stop after a restore denies a skipped message": [
        "test_restored_copy.py::test_the_stop_after_a_restore_admits_a_message_that_was_skipped",
    ],
    "a schema that is too large holds every row": [
        "test_schema_registry.py::test_a_schema_that_is_too_large_holds_up_no_other_row",
    ],
}
#: What the release said about itself was inferred from side signs, or from wording.
INFERENCES = {
    "ready while a dead standby holds the events back": [
        "test_progress.py::test_a_dead_standby_in_synchronized_standby_slots",
        "test_foresight.py::test_doctor_names_the_standby_slots_that_hold_events_back",
    ],
    "ready while another program holds the slot": [
        "test_progress.py::test_another_program_holds_the_slot",
    ],
    "a lock on one table holds up all": [
        "test_doubted_tables.py::test_a_lock_on_one_new_table_holds_up_no_other",
    ],
    "a bulk job delays events without a word": [
        "test_progress.py::test_a_bulk_job_under_wal2json_is_logged_as_a_delay",
    ],
    "rows from before ALTER PUBLICATION are skipped without a word": [
        "test_doubted_tables.py::"
        "test_rows_from_before_alter_publication_are_an_alarm_and_hold_back_no_other_table",
    ],
    "nothing names a table that nearly matches": [
        "test_near_matches.py::test_a_table_that_differs_only_by_case_is_named",
    ],
    "doctor passes an outbox that publishes twice": [
        "test_foresight.py::test_doctor_warns_of_an_outbox_that_is_partitioned_by_its_mark",
    ],
    "harmless migrations raise an alarm": [
        "test_doubted_tables.py::test_harmless_migrations_raise_nothing_and_are_cleaned_up",
    ],
    "a lagging standby's promotion is a false gap": [
        "test_lagging_standby.py::test_a_lost_checkpoint_is_no_gap",
    ],
    "a return after a take-over warns of missing rows": [
        "test_take_over.py::test_a_quick_return_after_a_take_over_raises_no_doubt",
    ],
    "a name changes an error's class": [
        "test_error_causes.py::test_the_name_of_a_socket_directory_does_not_end_the_retries",
    ],
    "an outage is told in a library's words, or blamed on the wrong side": [
        "test_error_causes.py::test_a_broker_that_is_down_takes_one_short_line",
        "test_error_causes.py::test_a_relay_that_was_frozen_does_not_blame_the_broker",
    ],
    "a silent first host blinds the commands": [
        "test_error_causes.py::test_a_command_goes_on_to_the_host_that_answers",
    ],
    "the trigger deadlocks sign-ups and breaks a parallel restore": [
        "test_sign_ups.py::test_sign_ups_that_share_a_row_do_not_deadlock",
        "test_sign_ups.py::test_a_parallel_restore_of_tenants_works_under_the_trigger",
    ],
}
#: Advice that failed or did harm when it was followed, and habits that were misread.
_ADVICE = {
    "init makes a second outbox without a word": [
        "test_existing_outbox.py::"
        "test_an_outbox_of_another_name_is_offered_and_its_waiting_rows_are_sent",
    ],
    "nothing mentions the rows that wait in an outbox": [
        "test_existing_outbox.py::test_doctor_names_waiting_rows_until_the_relay_has_run",
        "test_existing_outbox.py::test_a_snapshot_that_is_asked_for_too_late_is_warned_of",
    ],
    "init without the rights takes several runs": [
        "test_missing_rights.py::"
        "test_one_script_for_the_administrator_and_the_next_run_completes[owner]",
    ],
    "emit() refuses json": [
        "test_emit_arguments.py::test_json_and_keys_of_psycopg_and_asyncpg_arrive",
    ],
    "a misspelt slot is answered with a new one": [
        "test_advice.py::test_a_misspelt_slot_leads_to_the_existing_one_and_its_backlog",
    ],
    "the option that the hint of a lost slot names is refused by --set": [
        "test_advice.py::test_the_flag_in_the_hint_of_a_lost_slot_is_accepted",
        "test_advice_spelling.py::test_an_override_may_leave_out_the_only_pipeline",
    ],
    "doctor passes what run refuses": [
        "test_advice.py::test_doctor_and_run_agree_after_teardown_and_init",
        "test_advice.py::test_doctor_knows_that_run_creates_no_slot_without_checkpoints",
    ],
    "doctor blames the server for this shell's missing password": [
        "test_advice.py::test_a_secret_that_this_shell_lacks_is_not_blamed_on_a_server",
    ],
    "a wrong broker port is blamed on a record": [
        "test_advice.py::test_a_port_that_is_not_kafkas_is_named_and_the_hint_arrives_whole",
    ],
    "Debezium's placement becomes part of a header's name": [
        "test_advice.py::test_a_header_may_be_written_as_debezium_places_it",
    ],
    "a connector's file under -c is not recognised": [
        "test_advice_spelling.py::test_a_connectors_file_under_the_wrong_flag_is_recognised",
    ],
    "a column's name in a topic gets an unreadable error": [
        "test_advice_spelling.py::test_a_column_in_a_topic_leads_to_the_routed_value",
    ],
    "a discard of all dead letters asks nothing": [
        "test_advice.py::test_a_discard_of_many_asks_on_a_terminal",
    ],
    "a file with CR line ends is called empty": [
        "test_advice_spelling.py::test_lines_may_end_in_cr",
    ],
    "a badly saved file gets a wrong cause": [
        "test_advice_spelling.py::test_a_file_that_was_pasted_or_saved_badly_gets_its_true_cause",
    ],
}
TESTS = _ADVICE | _DELIVERY | INFERENCES


def prove(short):
    if short:
        released_tests.find(TESTS)
        return
    with released_tests.sources(released.THIRD) as tree:
        released_tests.expect_failures(tree, TESTS)
