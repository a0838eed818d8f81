"""source.decoding_work_mem_mb, judged by the server's own count of spills."""

import json
import re

from support.cleanup import wait_until
from support.rigs.large_transactions import bulk, events, expect
from support.rigs.neighbours import outrider

#: The decoder needs about 3 MB for them.
ROWS = 20_000


def spilled_for_a_job(rig, job, event):
    """Runs a bulk job with one event, and returns how many bytes the server has spilled for it."""

    def statistics():
        return rig.sql(
            "SELECT total_bytes, spill_bytes FROM pg_stat_replication_slots WHERE slot_name = %s",
            (rig.slot,),
        )[0]

    decoded, spilled = statistics()
    job(f"BEGIN; {bulk(ROWS)}; {events(event)}; COMMIT")
    expect(rig, range(1, event + 1))
    wait_until(lambda: statistics()[0] > decoded + ROWS, 30, "the server to count the job")
    return statistics()[1] - spilled


def spill_check(rig):
    checks = json.loads(outrider("doctor", "-c", rig.relay.config_path, "--json").stdout)["checks"]
    return next(check for check in checks if check["number"] == 37)


def test_doctors_suggestion_ends_the_spills_and_is_not_repeated(site):
    rig, job = site(plugin="wal2json")
    assert spilled_for_a_job(rig, job, 1) > 0
    advice = json.dumps(spill_check(rig))
    assert "of the server's memory" in advice
    megabytes = int(re.search(r"source\.decoding_work_mem_mb: (\d+)", advice)[1])

    rig.stop()
    rig.configure({"source": {"decoding_work_mem_mb": megabytes}}).start()
    assert spilled_for_a_job(rig, job, 2) == 0
    advice = json.dumps(spill_check(rig))
    assert "decoding_work_mem_mb: " not in advice
    rig.sql(re.search(r"SELECT pg_stat_reset_replication_slot\('\w+'\)", advice)[0])
    assert spill_check(rig)["verdict"] == "pass"


def test_a_value_in_the_dsn_holds_unless_the_option_is_set(site):
    rig, job = site(plugin="wal2json")
    dsn = rig.pipeline["source"]["dsn"] + " options='-c logical_decoding_work_mem=32MB'"
    rig.stop()
    rig.configure({"source": {"dsn": dsn}}).start()
    assert spilled_for_a_job(rig, job, 1) == 0

    rig.stop()
    rig.configure({"source": {"decoding_work_mem_mb": 1}}).start()
    assert spilled_for_a_job(rig, job, 2) > 0
