"""Each needless stop, false alarm and false health of 4cbaf54 has a test that fails on it.

.ci/run runs the same tests on today's code, so the short form only finds them. Faults that also
lose or garble events are in prove_released_faults.py.
"""

from support import released_tests
from support.downloads import released

TESTS = {
    "one pipeline stops all": [
        "test_isolation.py::test_a_renamed_table_stops_no_other_pipeline_and_no_start"
    ],
    "ready although nothing is acknowledged": [
        "test_stalls.py::test_brokers_that_answer_and_acknowledge_nothing_are_an_outage"
    ],
    "stale leader of the position topic": [
        "test_position_reads.py::test_a_stale_leader_is_not_believed"
    ],
    "frozen broker": ["test_position_reads.py::test_a_batch_at_a_frozen_broker_is_sent_again_soon"],
    "hanging transaction on the position topic": [
        "test_position_reads.py::test_another_pipelines_open_transaction_holds_up_only_exactly_once"
    ],
    "a dry run takes the slot": [
        "test_dry_run_slot.py::test_a_dry_run_beside_a_relay_that_restarts_does_not_take_its_slot"
    ],
    "memory for a huge row": ["test_huge_rows.py::test_an_envelope_is_moved_to_the_producer"],
    "init chooses the wrong plugin": [
        "test_hosted_servers.py::test_init_chooses_the_plugin_as_run_does"
    ],
    "pg_repack": ["test_ordinary_changes.py::test_pg_repack_of_a_partition"],
    "atomic migrations": [
        "test_ordinary_changes.py::test_an_atomic_migration_does_not_stop_the_relay"
    ],
    "another owner": ["test_ordinary_changes.py::test_another_owner_and_back_without_the_trigger"],
    "a new role": ["test_passing_states.py::test_new_role_in_the_file_and_the_old_one_dropped"],
    "a reset database": ["test_passing_states.py::test_database_that_is_reset_under_recreate"],
    "a configuration past its limits": [
        "test_config_files.py::test_a_configuration_past_a_limit_is_refused[depth]"
    ],
    "a variable with our prefix": [
        "test_config_files.py::test_a_referenced_variable_may_begin_with_our_prefix"
    ],
    "too large, without size or limit": [
        "test_provider_rules.py::test_a_record_that_is_too_large_is_told_with_size_and_limit"
    ],
    "dead-letters show prints the encoding": [
        "test_stalls.py::test_show_prints_the_columns_of_a_row_that_has_no_record"
    ],
    "the status page hides dead letters": [
        "test_status_problems.py::test_dead_letters_come_first_however_long_their_values"
    ],
    "the status page blames the relay": [
        "test_status_problems.py::test_the_errors_of_kafkas_client_are_labelled_kafka"
    ],
    "Patroni drops the slot": ["prove_patroni.py::prove"],
    "a provider's topic rules": [
        "test_provider_rules.py::test_the_position_topic_is_made_with_fewer_settings"
    ],
    "a long position topic": [
        "test_position_reads.py::test_a_recent_checkpoint_in_a_long_topic_behind_a_slow_link"
    ],
    "closed TLS handshakes": ["test_provider_rules.py::test_a_balancer_that_closes_tls_handshakes"],
    "promotion within a large transaction": ["prove_failover_slots.py::prove"],
    "* in synchronous_standby_names": [
        "test_hosted_servers.py::test_a_star_in_synchronous_standby_names_is_waited_out"
    ],
    "two servers with the same names": [
        "test_source_name.py::test_a_collision_is_named_and_a_name_ends_it"
    ],
    "init demands a superuser": [
        "test_hosted_servers.py::test_init_for_polling_needs_no_superuser"
    ],
    "unreadable compaction": [
        "test_provider_rules.py::test_compaction_that_cannot_be_read_is_called_unknown"
    ],
    "the address leads to a standby": [
        "test_passing_states.py::test_address_that_leads_to_a_standby_for_a_while"
    ],
    "a read-only server": [
        "test_passing_states.py::test_read_only_server_is_streamed_and_only_a_dead_letter_waits"
    ],
    "Aurora without logical replication": [
        "test_hosted_servers.py::test_aurora_without_logical_replication_can_be_polled"
    ],
    "no compressed batches": [
        "test_provider_rules.py::"
        "test_a_broker_that_takes_no_compressed_batch_is_answered_with_the_codec"
    ],
    "an older slot raises an alarm": [
        "test_ordinary_changes.py::test_a_failed_first_start_beside_an_older_slot_raises_no_alarm"
    ],
    "no connections allowed": ["test_passing_states.py::test_database_that_allows_no_connections"],
    "revoked functions": [
        "test_hosted_servers.py::test_doctor_and_run_do_without_the_control_functions"
    ],
    "a removed timeline history": [
        "test_passing_states.py::test_timeline_history_file_that_was_removed"
    ],
    "the wrong grant on RDS": [
        "test_hosted_servers.py::test_run_and_doctor_name_the_same_grant_on_rds"
    ],
    "write grants on Redpanda": [
        "test_provider_rules.py::test_doctor_does_not_vouch_for_write_grants_on_redpanda"
    ],
}


def prove(short):
    if short:
        released_tests.find(TESTS)
        return
    with released_tests.sources(released.FIRST) as tree:
        released_tests.expect_failures(tree, TESTS)
