"""Each fault of release 3226b44 that is mended has a test that fails on that release.

Today's tests run in a copy of the released sources, against the released binary, SQL and headers.
.ci/run runs the same tests on today's code, so the short form only finds them.
"""

from support import released_tests
from support.downloads import released

TESTS = {
    "init grants no USAGE on the outbox's schema": [
        "test_grants.py::test_the_role_may_use_the_schema_of_the_outbox",
    ],
    "a role without rights takes a child out of the publication": [
        "test_event_trigger.py::test_a_role_without_rights_can_neither_move_nor_silence_the_trigger",
    ],
    "DDL on another table locks the children": [
        "test_event_trigger.py::test_set_unlogged_of_another_table_locks_no_child",
    ],
    "a comment hides rows from the trigger": [
        "test_event_trigger.py::test_no_disguise_hides_rows_from_the_log",
    ],
    "the trigger taxes all DDL": [
        "test_event_trigger.py::test_other_ddl_costs_few_buffers_and_locks_no_outbox",
    ],
    "an idle relay reads every outbox's catalog rows": [
        "test_catalog_watch.py::test_with_the_trigger_an_idle_relay_costs_the_same_for_many_tables",
    ],
    "a dropped table stays watched": [
        "test_event_trigger.py::test_init_forgets_a_table_that_was_unlisted_and_dropped",
    ],
    "other people's commits cause queries": [
        "test_catalog_watch.py::test_other_peoples_commits_cause_no_queries",
    ],
    "one answer of a lagging broker is taken for a deletion": [
        "test_topic_lookups.py::test_a_moment_in_which_a_topic_is_unknown_repeats_nothing",
        "test_topic_lookups.py::test_a_new_producer_takes_no_single_answer_for_a_deletion",
    ],
    "a lost producer's request lands after its repeat": [
        "test_topic_lookups.py::test_no_request_of_a_lost_producer_lands_after_its_repeat",
    ],
    "a misspelt type displaces an existing topic": [
        "test_topic_lookups.py::test_a_misspelt_type_does_not_displace_an_existing_topic",
    ],
    "topics are looked up one by one, and again for each producer": ["prove_many_topics.py::prove"],
    "the pool uses up producer ids": [
        "test_producers.py::test_a_partition_keeps_to_one_producer",
        "test_producers.py::test_idle_producers_are_kept_also_when_their_connections_are_closed",
    ],
    "a small metadata.max.age.ms cuts a batch in two": [
        "test_topic_lookups.py::test_no_batch_waits_in_the_client_for_expired_metadata",
    ],
    "init stops subscribers": [
        "test_neighbours.py::test_init_writes_no_row_that_a_subscriber_must_apply",
    ],
    "commands leave settings in a pool": [
        "test_pooled_sessions.py::test_every_command_leaves_the_pool_as_it_found_it",
    ],
    "the owner's dump fails": [
        "test_neighbours.py::test_the_owners_dump_works_with_the_printed_flags_or_grant",
    ],
    "a restored log raises an alarm": [
        "test_event_trigger.py::test_a_dump_restored_into_a_younger_cluster_raises_no_alarm",
    ],
    "a connector's file loses a later tenant's events": [
        "test_tenant_connector.py::test_a_tenant_that_is_created_later_is_relayed",
    ],
    "rows from before a table was listed are skipped silently": [
        "test_stream_tenants.py::test_rows_from_before_a_table_was_listed_are_reported",
    ],
    "a tenant takes a restart": [
        "test_stream_tenants.py::test_tenants_come_and_go_without_a_stop_or_a_warning",
    ],
    "mending a dead letter's cause takes a restart": [
        "test_reload_command.py::"
        "test_a_dead_letters_cause_is_mended_without_a_restart_of_the_process",
    ],
    "the clean-up rereads the table and empties the cache": [
        "test_page_reads.py::test_rows_that_stay_are_read_once_and_not_through_the_cache",
    ],
    "a slow link gets the same batch for ever": [
        "test_smaller_batches.py::"
        "test_a_backlog_gets_through_a_link_that_has_become_too_slow_for_its_batches",
    ],
    "a Kafka transaction that times out is repeated as it was": [
        "test_smaller_batches.py::test_a_transaction_that_times_out_is_split_by_the_users_limit",
    ],
    "exactly once loops on a forbidden topic": [
        "test_forbidden_topic.py::test_only_the_forbidden_topics_rows_become_dead_letters",
    ],
    "a batch over an unreadable limit is resent row by row": [
        "test_smaller_batches.py::"
        "test_batches_over_an_unreadable_limit_are_halved_and_not_sent_row_by_row",
    ],
    "one topic's limit caps all batches": [
        "test_smaller_batches.py::test_one_topics_small_limit_leaves_the_batches_of_others_alone",
    ],
    "a full batch waits for linger.ms": [
        "test_smaller_batches.py::test_a_full_batch_does_not_wait_for_linger_ms",
    ],
    "a prefix passes the refusals of Kafka properties": [
        "test_smaller_batches.py::test_the_prefix_of_topic_properties_passes_no_refusal",
    ],
    "a resumed snapshot reorders newer events": [
        "test_resumed_snapshot.py::test_newer_events_keep_their_commit_order",
    ],
    "a snapshot skips rows with equal keys": [
        "test_row_identity.py::test_rows_with_equal_keys_are_all_sent_and_verified",
    ],
    "change-over marks rows from before the slot": [
        "test_change_over_marks.py::test_rows_from_before_the_slot_are_left_to_the_poller",
    ],
    "change-over hides a new dead letter": [
        "test_change_over_marks.py::test_a_new_dead_letter_stays_visible_and_can_be_retried",
    ],
    "the clean-up deletes rows that a row filter hid": [
        "test_known_published.py::test_rows_that_an_earlier_row_filter_hid_stay",
    ],
    "the clean-up deletes old rows whose time was converted": [
        "test_known_published.py::test_rows_from_before_the_slot_stay_when_their_time_changes",
    ],
    "the clean-up stops behind an old attachment": [
        "test_known_published.py::test_a_partition_that_was_attached_long_ago_is_cleaned_up",
    ],
    "verify misses what expired before the topic grew": [
        "test_verify.py::test_records_that_expired_before_the_topic_grew_are_undecidable",
    ],
    "verify misses what an earlier compaction removed": [
        "test_verify.py::test_what_an_earlier_compaction_has_removed_is_undecidable",
    ],
    "verify walks the primary key": [
        "test_page_reads.py::test_verify_since_reads_at_most_twice_the_table",
    ],
    "two pipelines split a polled table's events": [
        "test_polling_troubles.py::test_two_pipelines_on_one_table_are_refused_by_every_command",
    ],
    "a polled row overtakes a refused one of its transaction": [
        "test_polled_tables.py::test_a_refused_row_stays_ahead_of_the_rest_of_its_transaction",
    ],
    "a polled partitioned table is sent for ever": [
        "test_polled_tables.py::test_the_partitioned_table_of_init_is_marked",
    ],
    "a poller sends nothing and is ready": [
        "test_polling_troubles.py::test_a_poller_behind_an_unread_slot_is_not_ready",
        "test_polling_troubles.py::test_another_tables_slot_stops_no_poller_silently",
        "test_polling_troubles.py::test_row_security_that_is_switched_on_later_is_named",
    ],
    "the broker refuses a polled row's timestamp": [
        "test_polled_tables.py::test_the_broker_accepts_the_timestamp_whatever_created_at_says",
    ],
    "polled rows that wait are not counted": [
        "test_polling_troubles.py::test_waiting_rows_are_counted_whatever_holds_them_up",
    ],
    "confirmed rows behind a rejected one are never marked": [
        "test_polling_troubles.py::test_confirmed_rows_behind_a_rejected_one_are_marked",
    ],
    "a frozen poller keeps its keys": [
        "test_polling_troubles.py::test_a_relay_that_is_frozen_while_it_receives_loses_its_keys",
    ],
    "the textbook tables cannot be polled": [
        "test_polled_tables.py::test_the_textbook_table_with_processed_at_is_polled_as_it_is",
        "test_polled_tables.py::test_the_textbook_table_whose_rows_are_deleted_is_polled_as_it_is",
    ],
    "RabbitMQ's renewed credentials are never read": [
        "test_rabbitmq_logins.py::test_an_expired_token_gives_way_to_the_renewed_one",
        "test_rabbitmq_logins.py::"
        "test_a_refused_permission_leads_to_the_user_that_the_file_names_now",
    ],
    "RabbitMQ takes no login by certificate": [
        "test_rabbitmq_logins.py::test_the_certificate_logs_in_where_the_password_is_empty",
    ],
    "a missing client certificate is not named": [
        "test_rabbitmq_logins.py::test_a_missing_or_foreign_client_certificate_is_named",
    ],
    "the test message stays in a recent-history exchange": [
        "test_rabbitmq_logins.py::test_the_test_message_stays_out_of_a_recent_history",
    ],
    "doctor passes where SQS refuses every request": [
        "test_sqs.py::test_doctor_fails_where_every_request_is_refused",
    ],
    "a default does not give way to a value that is set": [
        "test_compatibility.py::test_each_option_alone_takes_the_values_that_a_release_took",
    ],
    "one unroutable key takes its whole topic": [
        "test_bad_among_sound.py::"
        "test_only_the_bad_rows_suffer[rabbitmq-at_least_once-unbound_key-dead_letter]",
        "test_keyed_faults.py::test_a_retry_passes_over_a_key_that_is_still_unroutable",
    ],
    "every row follows a parked key, and the relay is ready": [
        "test_keyed_faults.py::test_a_relay_whose_rows_all_follow_parked_keys_is_not_ready",
    ],
    "a full queue floods the other queues with duplicates": [
        "test_keyed_faults.py::test_a_full_queue_gives_the_other_queues_few_duplicates",
    ],
    "a stop behind a hot key times out": [
        "test_keyed_faults.py::test_a_stop_behind_a_hot_key_is_clean",
    ],
    "a dead letter that is too large for SQS stops the relay": [
        "test_keyed_faults.py::test_a_dead_letter_that_is_too_large_arrives_in_parts",
    ],
    "the log says that rows flow while one is retried": [
        "test_keyed_faults.py::test_the_log_does_not_say_that_rows_flow_while_one_is_retried",
    ],
    "secrets stay in the process list": ["test_process_list.py::test_secret_options_are_masked"],
    "nothing tells equal ids of two outboxes apart": [
        "test_event_source.py::test_headers_tell_equal_ids_apart_on_every_path",
        "test_event_source.py::test_doctor_warns_of_ids_that_can_collide",
    ],
}


def prove(short):
    if short:
        released_tests.find(TESTS)
        return
    with released_tests.sources(released.SECOND) as tree:
        released_tests.expect_failures(tree, TESTS)
