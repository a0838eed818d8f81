"""Each connector file of a folder that Debezium runs gives equal events, or is refused by name.

    DEBEZIUM_FILES=FOLDER ./dev prove debezium-files

Each file gets a table that fits it (debezium_files.py), one row before the start and four
after it; a file that decodes logical messages gets four of those. The real Debezium relays them,
then Outrider from the same beginning, and the records are compared as in debezium-cases. Debezium's
heartbeats are no events, and are left out. A refusal counts if it names a key of the file whose row
in docs/reference/debezium.md tells of it.
"""

import collections
import os
import re

from support.debezium import debezium_files
from support.debezium.debezium_cases import ROOT
from support.debezium.debezium_judge import judge
from support.debezium.debezium_recorder import Recorder, is_heartbeat
from support.proofs import say
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster

__test__ = False  # pytest has no files to give it, so only ./dev prove runs it.

CONFIGURATION = 78
NOT_RUN, WRONG = "not run by Debezium", "WRONG"


def prove(short):
    folder = os.environ.get("DEBEZIUM_FILES")
    if short or not folder:
        say(
            "needs the real Debezium and files of your own: only in the long form, with "
            "DEBEZIUM_FILES=FOLDER"
        )
        return
    cases = [
        debezium_files.case_of(os.path.join(folder, name))
        for name in sorted(os.listdir(folder))
        if name.endswith(debezium_files.SUFFIXES)
    ]
    assert cases, f"no connector file in {folder}"
    counts = collections.Counter()
    with PostgresCluster() as cluster, KafkaBroker(auto_create=True) as kafka:
        if cluster.knows_plugin_list:
            cluster.append_settings({"output_plugin_libraries": "pgoutput, decoderbufs"})
            cluster.restart()
        lane = Recorder(cluster, kafka, "files")
        for case in cases:
            verdict, detail = _verdict(lane, case)
            counts[verdict] += 1
            say(f"{case['id']}: {verdict}: {detail}")
        lane.close()
    say(f"{len(cases)} files: " + ", ".join(f"{n} {what}" for what, n in counts.most_common()))
    assert not counts[WRONG], f"{counts[WRONG]} files are neither equal nor refused by name"
    assert counts[NOT_RUN] < len(cases), "Debezium ran no file, so that nothing was compared"


def _verdict(lane, case):
    recorded = lane.record(case)
    if "failure" in recorded or "hang" in recorded:
        why = recorded.get("hang") or recorded["failure"]["message"]
        return NOT_RUN, " ".join(why.split())[:200]
    events = [record for record in recorded["records"] if not is_heartbeat(record["topic"])]
    recorded["records"] = events
    outcome = lane.run(recorded)
    if outcome.code == CONFIGURATION and not outcome.records:
        keys = _documented_refusals(case["options"], outcome.last_words())
        return ("refused by name", ", ".join(keys)) if keys else (WRONG, outcome.last_words())
    faults = judge(recorded, outcome)
    return (WRONG, "; ".join(faults)) if faults else ("equal", f"{len(events)} records")


def _documented_refusals(options, words):
    path = os.path.join(os.path.dirname(ROOT), "docs/reference/debezium.md")
    with open(path, encoding="utf-8") as page:
        groups = re.findall(r"^\| `([^|]+)` \|(.*)$", page.read(), re.MULTILINE)
    rows = [(name, text) for names, text in groups for name in names.split("`, `")]
    rows.sort(key=lambda row: -len(row[0]))

    def is_documented(key):
        row = next(
            (
                text
                for name, text in rows
                if key == name or (name.endswith("*") and key.startswith(name[:-1]))
            ),
            "",
        )
        return re.search("rejected|refused", row)

    return [key for key in options if f"{key}: " in words and is_documented(key)]
