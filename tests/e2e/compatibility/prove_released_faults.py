"""Each way in which release 4cbaf54 loses or garbles events has a test that fails on that release.

Today's tests run in a copy of the released sources, against the released binary, SQL and headers.
.ci/run runs the same tests on today's code, so the short form only finds them.
"""

import shutil
import subprocess
from pathlib import Path

from support import released_tests
from support.downloads import released
from support.proofs import say
from support.rigs.relay import ROOT

TESTS = {
    "a batch overtakes a refused first one": [
        "test_acknowledgements.py::test_a_new_producer",
        "test_acknowledgements.py::test_a_producer_forgotten_after_a_quiet_spell",
    ],
    "swap for a partitioned table under wal2json": [
        "test_schema_changes.py::test_swap_for_a_partitioned_table_reopens_the_wal2json_stream",
    ],
    "schema renamed and back": [
        "test_schema_changes.py::test_rows_arrive_although_the_schema_had_another_name"
        "[pgoutput-False-native]",
        "test_schema_changes.py::test_a_renamed_schema_holds_back_the_cleanup_under_wal2json",
    ],
    "restored copy or clone": [
        "test_restored_copy.py::test_a_stored_position_skips_no_row_of_a_restored_copy",
        "test_restored_copy.py::test_the_position_of_a_clone_skips_no_row_of_production",
    ],
    "inheritance children": [
        "test_schema_changes.py::test_inheritance_children_are_snapshotted_relayed_and_cleaned",
    ],
    "SET UNLOGGED and back": [
        f"test_schema_changes.py::test_rows_written_while_unlogged_are_reported_and_kept[{case}]"
        for case in ("pgoutput-False", "wal2json-False")
    ],
    "a row names a missing partition": [
        "test_acknowledgements.py::test_nothing_passes_a_row_whose_missing_partition_" + policy
        for policy in ("stops_the_relay", "parks_its_key")
    ],
    "NUL byte in the C++ client": ["test_client_package.py::test_no_argument_is_cut_at_a_nul_byte"],
    "null xid": [
        "test_stream_variants.py::test_a_non_transactional_message_has_no_xid_under_wal2json",
    ],
    "database not in UTF-8": [
        "test_stream_variants.py::test_messages_arrive_as_utf8_from_any_database",
    ],
    "missing publication on PostgreSQL 18": [
        "test_postgres_majors.py::test_rows_written_without_the_publication_stop_the_relay[18]",
    ],
    "two-phase slot": [
        "test_stream_variants.py::test_a_two_phase_slot_is_refused_by_run_and_doctor"
    ],
}
UNIT_FILE = "tests/unit/relay/relay_refusals_test.cc"
UNIT_TEST = "ADeadLetterLostWithItsProducerIsNotBlamedForTheNextRefusal"


def prove(short):
    assert UNIT_TEST in Path(ROOT, UNIT_FILE).read_text()
    if short:
        released_tests.find(TESTS)
        return
    with released_tests.sources(released.FIRST) as tree:
        _fail_the_unit_test(tree)
        released_tests.expect_failures(tree, TESTS)


def _fail_the_unit_test(tree):
    for other in (tree / UNIT_FILE).parent.glob("*_test.cc"):
        other.unlink()
    shutil.copy(Path(ROOT, UNIT_FILE), tree / UNIT_FILE)
    for arguments in (
        ["--preset", "test", "-Wno-dev", "-DCMAKE_CXX_FLAGS_RELEASE=-O0 -DNDEBUG"],
        ["--build", "build/test", "--target", "unit_relay"],
    ):
        subprocess.run(["cmake", *arguments], cwd=tree, stdout=subprocess.DEVNULL, check=True)
    done = subprocess.run(
        [tree / "build/test/tests/unit_relay", f"--gtest_filter=*.{UNIT_TEST}"],
        capture_output=True,
        text=True,
        check=False,
    )
    assert "1 FAILED TEST" in done.stdout, done.stdout
    say("a dead letter lost with its producer: 1 of 1 cases fail")
    say("    " + " ".join(done.stdout.partition("Failure\n")[2].split())[:200])
