"""With the prose of every message scrambled, the tests of faults pass as they are.

The long form builds such a relay from the last commit, and runs that commit's tests against it.
They read its output with the words put back, so a test that fails here and nowhere else has found
code that decides by our own wording. TEST_SEED chooses other letters. The short form only checks
that the scrambler still fits the sources.
"""

import json
import os
import random
import subprocess
import tempfile
from pathlib import Path
from unittest import mock

import pytest

from support import named_tests, scrambler, unscrambling
from support.downloads import released
from support.paths import BUILD, CHECKOUT
from support.proofs import say

#: By file; an empty list stands for all of its tests.
_TESTS = {
    "test_progress.py": [],
    "test_error_causes.py": [],
    "test_doubted_tables.py": [],
    "test_passing_states.py": [],
    "test_foresight.py": [
        "doctor_names_the_standby_slots_that_hold_events_back",
        "doctor_warns_of_an_outbox_that_is_partitioned_by_its_mark",
    ],
    "test_near_matches.py": ["a_table_that_differs_only_by_case_is_named"],
    "test_lagging_standby.py": ["a_lost_checkpoint_is_no_gap"],
    "test_take_over.py": ["a_quick_return_after_a_take_over_raises_no_doubt"],
    "test_sign_ups.py": [
        "sign_ups_that_share_a_row_do_not_deadlock",
        "a_parallel_restore_of_tenants_works_under_the_trigger",
    ],
    "test_fault_messages.py": [
        "broker_down",
        "database_down",
        "missing_topic_which_only_the_relay_knows_of",
        "denied_topic",
        "poison_row",
        "poison_row_that_ends_the_relay",
        "lost_slot_after_the_relay_has_exited",
        "lost_slot_while_the_process_lives_on",
        "lost_slot_that_the_server_has_invalidated",
    ],
    "test_relay_life.py": [
        "exit_codes_tell_kinds_apart",
        "typo_or_broken_guarantee_in_the_configuration_is_refused",
        "rotated_password_is_read_again_at_reconnect",
        "second_signal_ends_at_once_with_its_own_code",
        "stop_with_the_broker_gone_ends_within_its_limit",
    ],
    "test_faults_postgres.py": [
        "database_down_at_start_and_for_a_while_in_mid_run",
        "slot_dropped_while_streaming_is_not_a_passing_fault",
        "slot_recreated_ahead_of_the_relay_is_a_gap_not_progress",
        "tls_misconfiguration_is_neither_swallowed_nor_downgraded",
    ],
    "test_gaps.py": ["the_clean_up_keeps_the_rows_of_an_accepted_gap"],
    "test_catalogue.py": [
        "dropped_membership_stops_and_the_next_start_is_refused_until_it_is_back",
        "membership_made_anew_while_stopped_is_reported_at_the_start",
        "no_false_alarm_over_restarts_or_ordinary_changes",
        "catalogue_drift_under_pgoutput_is_loud",
        "outbox_table_renamed_or_unlogged_under_wal2json_is_loud",
    ],
    "test_stalls.py": [],
    "test_forbidden_topic.py": [],
    "test_refused_rows.py": ["five_kinds_of_poison_among_good_rows_are_kept_with_their_reasons"],
    "test_rabbitmq.py": [],
    "test_rabbitmq_logins.py": [],
    "test_sqs.py": [],
    "test_webhook.py": [],
    "test_nats.py": [],
    "test_nats_logins.py": [],
    "test_nats_cluster.py": [],
}
#: What the tests download or build once, below build/.
_FETCHED = """aws debezium deploy-tools elasticmq kafka patroni postgres promtool rabbitmq
    rabbitmq-4 released conda-env shipped-librdkafka nats nginx pgbouncer
    standardwebhooks""".split()


@pytest.mark.full
def prove(short):
    if short:
        _scrambled_sources(CHECKOUT)
        return
    head = ["git", "-C", CHECKOUT, "rev-parse", "--short", "HEAD"]
    commit = subprocess.check_output(head, text=True).strip()
    with tempfile.TemporaryDirectory(prefix="outrider-scrambled-") as folder:
        results = _run_tests(commit, _build(commit, Path(folder)), Path(folder, "tree"))
    named_tests.check(results)
    translated = sum(unscrambling.TRANSLATED in result.output for result in results)
    assert translated, "no test has seen a scrambled word"
    say(f"{len(results)} cases of {commit} pass; {translated} of them have read scrambled words")


def _nodes():
    names = []
    for file, tests in _TESTS.items():
        names += [f"{file}::test_{test}" for test in tests] or [file]
    return [named_tests.node_of(name) for name in names]


def _scrambled_sources(tree):
    """Returns {file: text} of the C++ sources, and {token: word}."""
    mixer = scrambler.Scrambler(random.Random(int(os.environ.get("TEST_SEED", "1"))))
    texts = {
        file: mixer.scrambled(file.read_text(encoding="utf-8"), str(file.relative_to(tree)))
        for file in sorted([*tree.glob("src/**/*.*"), *tree.glob("include/**/*.h")])
        if file.suffix in (".cc", ".h")
    }
    for path, phrases in scrambler.FOREIGN.items():
        gone = [one for one in scrambler.literals(phrases) if one not in texts[tree / path]]
        assert not gone, f"{path} no longer looks for {gone}"
    judge = tree / "src/core/model/slot_loss.h"
    assert " may be missing in " not in texts[judge]
    assert " may be missing in " in scrambler.unscrambled(texts[judge], mixer.words)
    say(f"{len(mixer.words):,} words are scrambled")
    return texts, mixer.words


def _build(commit, folder):
    source, program = folder / "source", folder / "outrider"
    source.mkdir()
    released.extract(commit, source)
    texts, words = _scrambled_sources(source)
    for file, text in texts.items():
        file.write_text(text, encoding="utf-8")
    released.build_unoptimised(source, program)
    unscrambling.dictionary_of(program).write_text(json.dumps(words), encoding="ascii")
    return program


def _run_tests(commit, program, tree):
    tree.mkdir()
    released.extract(commit, tree)
    (tree / "build").mkdir()
    for fetched in _FETCHED:
        (BUILD / fetched).mkdir(parents=True, exist_ok=True)
        (tree / "build" / fetched).symlink_to(BUILD / fetched)
    with mock.patch.dict(os.environ, OUTRIDER_BIN=str(program)):
        arguments = ["-p", unscrambling.__name__, *_nodes()]
        return named_tests.run_pytest(arguments, say, str(tree / "tests"))
