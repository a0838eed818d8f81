"""Which command runs an end-to-end test.

`./dev check`, which is CI, runs every test that is neither `full` nor `spare`, so a new file needs
no entry here. `./dev test` runs those of them that are in FEATURES. Both marks leave a test to
`./dev test full`: `full` is for long forms, and `spare` for short tests that CI can do without.
placed_tests.txt lists the spare tests, with the reason for each kind.
"""

import collections
from fnmatch import fnmatch
from pathlib import Path

#: What the README names, each with files or `file::test`. They download only brokers and clients.
FEATURES = {
    "committed rows arrive, in order for each key": (
        "test_smoke.py",
        "prove_exactly_the_committed.py",
        "test_relay_records.py",
    ),
    "kill audits": ("prove_audit.py", "prove_audit_exactly_once.py"),
    "exactly once": (
        "test_field_faults_delivery.py::test_poison_does_not_abort_its_transaction_each_time",
        "test_field_faults_delivery.py::test_standby_that_waits_does_not_fence_the_active_relay",
    ),
    "RabbitMQ": ("test_rabbitmq.py",),
    "SQS": ("test_sqs.py",),
    "webhooks": ("test_webhook.py", "test_webhook_receiver.py"),
    "NATS": ("test_nats.py",),
    "the relay inside a service": ("test_handler.py",),
    "dead letters": ("test_refused_rows.py",),
    "backpressure": (
        "test_faults_kafka.py::test_small_local_queue_means_waiting_not_dropping",
        "test_faults_kafka.py::test_order_within_one_transaction_survives_a_broker_restart",
    ),
    "a waiting relay does not hold up the server": (
        "test_waiting_relays.py::test_a_checkpoint_past_the_wal_limit",
        "test_waiting_relays.py::test_an_alter_with_an_insert_behind_it",
    ),
    "hot standby": (
        "test_faults_postgres.py::test_standby_evicts_a_frozen_relay_when_told_to",
        "test_tenures.py::test_exactly_once_holds_when_a_restart_hides_the_others_turn",
        "test_one_service.py::test_a_kept_pause_holds_for_both_through_restarts",
    ),
    "tenants": ("test_stream_tenants.py",),
    "pipelines come and go": ("test_reload_command.py",),
    "a lost slot": (
        "test_lost_slot.py::test_a_slot_that_is_dropped_under_the_relay_is_replaced",
        "test_gaps.py::test_a_slot_remade_after_a_failover_stops_every_start",
        "test_field_faults.py::test_slot_dropped_while_stopped_is_not_quietly_made_anew",
        "test_field_faults.py::test_the_hint_of_a_lost_slot_brings_the_rows_back",
        "test_field_faults.py::test_slot_advanced_while_stopped_does_not_lose_rows_unnoticed",
        "test_field_faults.py::test_restored_backup_does_not_look_fine_and_deliver_nothing",
    ),
    "a migration that hides rows": (
        "test_catalogue.py::test_catalogue_drift_under_pgoutput_is_loud",
        "test_catalogue.py::test_outbox_table_renamed_or_unlogged_under_wal2json_is_loud",
    ),
    "receipts": (
        "test_reconciliation.py::test_missed_rows_are_reported_kept_and_sent",
        "test_exact_position.py::test_a_slot_that_is_moved_by_one_row_*",
    ),
    "verify": (
        "test_verify.py::test_missing_duplicate_and_differing_events_are_named_and_only_missing_*",
        "test_verify.py::test_dead_letters_and_parked_keys_are_not_missing",
    ),
    "demo": ("test_demo.py::test_shows_the_main_job_and_leaves_nothing_behind",),
    "init, emit() and doctor": (
        "test_quickstart.py",
        "test_init.py",
        "test_producer_sql.py",
        "test_grants.py::test_the_printed_way_to_let_the_application_write_works_for_a_pattern",
        "test_doctor.py::test_nothing_fails_where_all_is_right_and_nothing_is_changed",
        "test_doctor.py::test_everything_that_is_wrong_is_told_in_one_run",
    ),
    "status and its page": (
        "test_control.py",
        "test_health.py",
        "test_compatibility.py::test_routes",
    ),
    "Debezium's files, bytes and slot": (
        "test_import_debezium.py",
        "prove_debezium_cases.py",
        "test_take_over.py::test_a_stopped_connector_is_not_passed_over_and_its_file_runs_*",
    ),
    "Avro": ("test_avro_cases.py",),
    "polling": (
        "test_polling.py::test_rows_are_published_in_order_and_marked",
        "test_polling.py::test_a_killed_relay_loses_nothing",
    ),
    "snapshots": ("test_snapshot.py::test_older_rows_come_before_newer_ones_and_once",),
    "clean-up": (
        "test_cleanup.py::test_published_rows_go_when_they_are_old",
        "test_cleanup.py::test_rows_that_kafka_has_not_taken_stay",
    ),
    "teardown": ("test_teardown.py",),
}

#: Proofs that repeat, under load or with more rounds, what the tests beside them show in CI. They
#: get the mark `full`.
REPETITIONS = {
    "prove_accounts.py": ("test_inbox_letters.py", "test_inbox_blame.py", "test_inbox_health.py"),
    "prove_change_over.py": ("test_change_over.py", "test_change_over_marks.py"),
    "prove_clean_root.py": ("test_demo.py::test_shows_the_main_job_and_leaves_nothing_behind",),
    "prove_deleted_rows.py": ("test_wal_only.py", "test_gaps.py", "prove_failover_slots.py"),
    "prove_deployment.py": ("test_waiting_key.py", "test_stops.py"),
    "prove_failed_savepoints.py": ("test_failed_savepoints.py",),
    "prove_failovers.py": ("test_gaps.py", "prove_failover_slots.py"),
    "prove_fast_shutdown.py": ("test_faults_postgres.py::test_shutting_down_primary_is_not_*",),
    "prove_hidden_rows.py": ("test_reconciliation.py",),
    "prove_huge_transaction.py": ("test_faults_postgres.py::test_short_sender_timeout_does_*",),
    "prove_bare_pair.py": ("test_default_parking.py", "test_healing.py", "test_tenures.py"),
    "prove_idle_slot.py": ("test_faults_postgres.py::test_wal_is_not_kept_by_an_idle_outbox_*",),
    "prove_inbox.py": ("test_inbox.py",),
    "prove_isolation.py": ("test_isolation.py",),
    "prove_lost_slots.py": ("test_lost_slot.py", "test_operations.py"),
    "prove_messages.py": ("test_messages.py",),
    "prove_migration_churn.py": ("test_doubted_tables.py",),
    "prove_nats_audit.py": ("test_nats.py", "test_nats_cluster.py"),
    "prove_order_service.py": ("test_inbox_handlers.py", "test_client_package.py"),
    "prove_page_load.py": ("test_incident.py", "test_http_rights.py"),
    "prove_parked_cost.py": ("test_default_parking.py",),
    "prove_pair_audit.py": ("test_tenures.py", "test_final_discards.py", "test_one_service.py"),
    "prove_partitions.py": ("test_schema_changes.py", "prove_ddl_sequences.py"),
    "prove_patroni_copies.py": ("test_skipped_commits.py",),
    "prove_poison.py": ("test_refused_rows.py",),
    "prove_polling.py": ("test_polling.py",),
    "prove_position_tail.py": ("test_position_reads.py::test_a_recent_checkpoint_in_a_long_*",),
    "prove_receipt_churn.py": ("test_reconciliation.py",),
    "prove_receipt_failovers.py": ("test_receipted_cleanup.py", "test_gaps.py"),
    "prove_reloads.py": ("test_reload_command.py",),
    "prove_resumed_snapshot.py": ("test_resumed_snapshot.py",),
    "prove_snapshot.py": ("test_snapshot.py", "test_resumed_snapshot.py"),
    "prove_stop_restart.py": (
        "test_relay_life.py::test_stop_under_load_and_start_again_repeats_nothing",
        "test_faults_postgres.py::test_killed_backends_are_reconnected_without_leaks",
        "prove_audit.py",
    ),
    "prove_tenant_churn.py": ("test_stream_tenants.py",),
    "prove_topic_acl.py": (
        "test_field_faults_delivery.py::test_missing_right_on_a_topic_is_visible_and_burns_no_row",
        "test_forbidden_topic.py",
    ),
    "prove_verify.py": ("test_verify.py",),
    "prove_webhook_audit.py": ("test_webhook.py", "test_setups.py::test_the_audit_holds"),
    "prove_write_outages.py": ("test_stalls.py",),
}

#: Cases of a test that repeat a mechanism which its other cases show in CI: {test: patterns of the
#: cases' ids}. They get the mark `full`.
FURTHER_CASES = {
    # The guarantee plays no part in the fault, and CI runs the other one.
    "test_empty_broker_list.py::test_rows_arrive_after_the_cluster_has_*": ("at_least_once",),
    "test_field_faults.py::test_promoted_server_that_has_the_slot_*": ("at_least_once",),
    "test_field_faults.py::test_promoted_server_with_a_slot_made_at_now_*": ("exactly_once",),
    "test_field_faults.py::test_slot_made_anew_behind_our_back_is_a_gap": ("exactly_once",),
    "test_field_faults_delivery.py::test_missing_dead_letter_topic_halts_*": ("at_least_once",),
    "test_forget_position.py::test_an_advanced_slot_is_adopted_*": ("exactly_once",),
    "test_late_records.py::test_a_backlog_is_delivered_when_the_limit_*": ("exactly_once",),
    "test_lost_slot.py::test_no_slot_is_made_while_kafka_is_down_or_after_teardown": ("exactly",),
    "test_lost_slot.py::test_recovered_rows_pass_the_filter_and_follow_a_parked_key": ("exactly",),
    "test_provider_rules.py::test_a_start_outlasts_throttling": ("at_least_once",),
    "test_source_name.py::test_a_collision_is_named_and_a_name_ends_it": ("exactly_once",),
    "test_source_name.py::test_a_move_needs_no_force_where_*": ("at_least_once",),
    "test_source_name.py::test_a_planned_move_needs_no_force": ("exactly_once",),
    "test_stored_gaps.py::test_a_possible_loss_reaches_the_monitoring_*": ("exactly_once",),
    "test_tenures.py::test_a_key_that_the_other_has_parked_stays_parked": ("at_least_once",),
    # The plugin plays no part, and CI runs the other one.
    "test_event_source.py::test_headers_tell_equal_ids_apart_on_every_path": ("wal2json",),
    "test_faults_postgres.py::test_confirmed_position_does_not_jump_*": ("wal2json",),
    "test_health.py::test_status_agrees_with_what_was_done_and_with_the_server": ("wal2json",),
    "test_restored_copy.py::test_a_stored_position_skips_no_row_of_a_restored_copy": ("wal2json",),
    "test_skipped_commits.py::test_the_servers_language_does_not_matter": ("wal2json-ru_RU",),
    # CI runs each value of each parameter, in other combinations.
    "test_interrupted_recoveries.py::test_every_row_arrives_in_order": (
        "walsender-at_least_once",
        "client backend-exactly_once",
    ),
    "test_messages.py::test_a_message_and_the_row_behind_it_*": (
        "pgoutput-at_least_once",
        "wal2json-exactly_once",
    ),
    "test_release.py::test_a_release_ends_while_events_*": (
        "2500-by_command-at_least_once",
        "2500-by_itself-exactly_once",
    ),
    "test_release.py::test_a_release_stops_at_a_letter_*": (
        "by_the_relay-exactly_once",
        "by_the_broker-at_least_once",
    ),
    "test_snapshot.py::test_rows_that_went_with_their_table_*": ("TRUNCATE*-True", "ALTER*-False"),
    # The sink plays no part. CI runs them with Kafka, and the dump with a webhook too.
    "test_operations.py::test_a_blue_green_switch": ("webhook",),
    "test_operations.py::test_a_failover_to_a_standby_that_lags": ("webhook",),
    "test_operations.py::test_a_point_in_time_recovery": ("webhook",),
    "test_operations.py::test_an_outage_past_max_slot_wal_keep_size": ("webhook",),
    # CI runs the same mechanism with other values.
    "test_busy_key.py::test_a_release_ends_while_events_*": ("1500-1-0",),
    "test_cluster_audit.py::test_the_short_form_holds": ("pgoutput-at_least_once-*",),
    "test_demo.py::test_a_signal_at_any_moment_*": ("2. Transactions*", "5. Kafka down-*"),
    "test_security.py::test_kafka_lets_the_relay_in": ("TLS", "SCRAM-SHA-256"),
    "test_snapshot.py::test_a_table_may_be_altered_within_its_snapshot": ("* ADD note text",),
}

_SERVERS = {"postgres", "victim_postgres", "kafka", "victim_kafka", "cluster"}


def _read_sections(path):
    sections = {}
    for line in path.read_text().splitlines():
        if line.startswith("["):
            section = sections[line.strip("[]")] = set()
        elif line and not line.startswith("#"):
            section.add(line)
    return sections


#: {section: entries}
PLACED = _read_sections(Path(__file__).with_name("placed_tests.txt"))


def names_of(path, test=None):
    """The entries of PLACED that would stand for a function of that file."""
    file = f"{path.parent.name}/{path.name}"
    return {file, f"{file}::{test}"}


def is_placed(section, path, test=None):
    return not PLACED[section].isdisjoint(names_of(path, test))


def entries():
    return [entry for names in FEATURES.values() for entry in names]


def files():
    return {entry.partition("::")[0] for entry in entries()}


def covers(entry, file, test):
    """Whether an entry of FEATURES stands for this function of a file, given without its folder."""
    return entry == file or fnmatch(f"{file}::{test}", entry)


def _is_further_case(item):
    case = item.name.partition("[")[2].removesuffix("]")
    return bool(case) and any(
        fnmatch(case, pattern)
        for entry, patterns in FURTHER_CASES.items()
        if covers(entry, item.path.name, item.originalname)
        for pattern in patterns
    )


def mark_of(item):
    """The mark that pytest's item gets from these tables, or None."""
    if item.path.name in REPETITIONS or _is_further_case(item):
        return "full"
    if "browser" in item.fixturenames:
        return None
    listed = any(covers(entry, item.path.name, item.originalname) for entry in entries())
    return "suite" if listed else None


def _is_second_choice(value):
    """Whether a parameter asks for the plugin or the guarantee that is not the default."""
    return isinstance(value, str | dict) and (value == "wal2json" or "exactly_once" in str(value))


def _repeats_a_default(case, cases):
    """Whether another case differs from this one only by the default plugin or guarantee."""
    own = case.callspec.params
    for other in (each.callspec.params for each in cases):
        differing = [name for name in own if own[name] != other[name]]
        if differing and all(
            _is_second_choice(own[name]) and not _is_second_choice(other[name])
            for name in differing
        ):
            return True
    return False


def _cases_for_ci(path, test, cases):
    if is_placed("spare", path, test):
        return []
    # Without a server a further case costs next to nothing.
    has_server = not _SERVERS.isdisjoint(cases[0].fixturenames)
    # A file that is named twice gives a test without parameters twice.
    has_cases = len(cases) > 1 and hasattr(cases[0], "callspec")
    if has_cases and has_server and not is_placed("every plugin and guarantee", path, test):
        cases = [case for case in cases if not _repeats_a_default(case, cases)]
    return cases[:1] if is_placed("first case", path, test) else cases


def spare_among(items):
    """Those of pytest's items that get the mark `spare`. They must have the mark `full` by now."""
    functions = collections.defaultdict(list)
    for item in items:
        if not item.get_closest_marker("full"):
            functions[item.path, item.originalname].append(item)
    for (path, test), cases in functions.items():
        kept = _cases_for_ci(path, test, cases)
        yield from (case for case in cases if case not in kept)
