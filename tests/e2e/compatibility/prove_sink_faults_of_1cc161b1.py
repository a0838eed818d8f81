"""Each mended fault of webhooks and NATS in 1cc161b1 (0.3.0) has a test that fails on that release.

Today's tests run in a copy of the released sources, against the released binary, SQL and examples.
The test runs have the same tests on today's code, so the short form only finds them.
"""

from support import released_tests

TESTS = {
    "an empty filter widens a discard": [
        "test_empty_filters.py::test_an_empty_filter_discards_and_sends_nothing",
    ],
    "status 400 for everything makes every event a dead letter": [
        "test_who_is_at_fault.py::test_400_for_everything_is_an_outage_after_five",
    ],
    "one event that gets 403 holds the slot for good": [
        "test_who_is_at_fault.py::test_an_event_that_alone_is_denied_becomes_a_dead_letter[403]",
    ],
    "so does one that hangs, under automatic retry": [
        "test_who_is_at_fault.py::test_an_unanswered_event_is_retried_from_the_table[hang]",
    ],
    "a stuck event cannot be skipped": [
        "test_who_is_at_fault.py::test_a_stuck_event_is_named_and_skipped_on_a_quiet_night",
    ],
    "on_topic_error does nothing for a missing path": [
        "test_who_is_at_fault.py::test_a_missing_path_follows_on_topic_error",
    ],
    "an outage with status 500 makes dead letters": [
        "test_who_is_at_fault.py::test_one_success_as_an_outage_begins_blames_no_event",
    ],
    "an outage uses up a parked key's attempts": [
        "test_who_is_at_fault.py::test_an_outage_uses_no_attempts_of_a_parked_key",
    ],
    "batches defeat the judgement": [
        "test_who_is_at_fault.py::test_bad_events_are_found_although_every_batch_fails",
    ],
    "a bad certificate at a restart ends all pipelines": [
        "test_good_client.py::test_a_bad_certificate_at_a_restart_is_waited_out[exit]",
    ],
    "an isolated pipeline stays failed after the certificate's repair": [
        "test_good_client.py::test_a_bad_certificate_at_a_restart_is_waited_out[isolate]",
    ],
    "a refused login at a restart ends the relay": [
        "test_good_client.py::test_a_refused_login_stops_only_a_pipeline_that_has_never_run",
    ],
    "a slow receiver handles events several times": [
        "test_good_client.py::test_one_worker_handles_each_event_about_once[150]",
    ],
    "one key's burst delays the others": [
        "test_good_client.py::test_a_burst_of_one_key_delays_no_other",
    ],
    "409 for a repeat cannot count as delivered": [
        "test_good_client.py::test_409_for_a_repeat_can_count_as_delivered",
    ],
    "the relay stays on a NATS node that is cut off": [
        "test_nats_cluster.py::test_the_relay_leaves_a_node_that_is_cut_off[installed-False]",
    ],
    "the same after a restart": [
        "test_nats_cluster.py::test_the_relay_leaves_a_node_that_is_cut_off[installed-True]",
    ],
    "doctor fails on a leaf node": [
        "test_nats_topologies.py::"
        "test_doctor_does_not_fail_a_stream_beyond_a_leaf[installed-plain]",
    ],
    "a leaf's lost link counts as a missing stream": [
        "test_nats_topologies.py::test_a_leafs_lost_link_is_no_missing_stream[installed-running]",
    ],
    "NATS reorders a key across subjects": [
        "test_nats_topologies.py::test_a_key_keeps_its_order_across_subjects[installed]",
    ],
    "the status calls one hanging event an outage": [
        "test_who_is_at_fault.py::test_the_status_does_not_call_one_hanging_event_an_outage",
    ],
    "the token endpoint's Retry-After is ignored": [
        "test_good_client.py::test_the_token_endpoints_retry_after_is_kept",
    ],
    "invalid_scope is never shown": [
        "test_good_client.py::test_the_token_endpoints_error_is_shown_without_its_free_text",
    ],
    "ca_file is refused if only the token endpoint has TLS": [
        "test_good_client.py::test_ca_file_may_serve_the_token_endpoint_alone",
    ],
    "ce-datacontenttype is sent": [
        "test_good_client.py::test_a_rows_datacontenttype_becomes_the_content_type",
    ],
    "the manual's receiver processes a republished event twice": [
        "test_webhook_receiver.py::test_the_manuals_receiver_verifies_and_deduplicates",
    ],
}


def prove(short):
    if short:
        released_tests.find(TESTS)
        return
    with released_tests.sources("1cc161b1") as tree:
        released_tests.expect_failures(tree, TESTS)
