"""A table that a pattern misses only by case is named by doctor, the status and the log."""

import contextlib
import json
import re

import pytest

from support.cleanup import wait_until
from support.rigs.footprint import COLUMNS, NO_MATCH_YET, Installed, many_tenants
from support.rigs.neighbours import outrider
from support.rigs.tenants import Tenants

FAST = {"watch_interval_ms": 100}


def problems(r):
    """Those of single tables. No table matches the pattern itself in these tests."""
    found = json.loads(r.relay.get("/status", 10)[1])["pipelines"][0]["table_problems"]["first"]
    return [one for one in found if NO_MATCH_YET not in one["message"]]


def matches(r):
    report = outrider("doctor", "--json", "-c", r.relay.config_path).stdout
    return next(check for check in json.loads(report)["checks"] if check["number"] == 47)


@pytest.mark.parametrize("mode", ["wal", "polling"])
def test_a_table_that_differs_only_by_case_is_named(cluster, kafka, mode):
    near = ['"Tenant_B".outbox', 'tenant_c."OutBox"']
    over = {"source": {**FAST, "mode": mode}}
    with contextlib.closing(Tenants(cluster, kafka, over=over)) as r:
        r.start()
        # One transaction, or a search in between would find only the first table.
        cluster.psql(
            'BEGIN; CREATE SCHEMA "Tenant_B"; CREATE SCHEMA tenant_c; CREATE SCHEMA other;'
            + "".join(f"CREATE TABLE {name} {COLUMNS};" for name in [*near, "other.outbox"])
            + "COMMIT",
            r.dbname,
        )
        found = wait_until(lambda: problems(r), 30, "the status to name the tables")
        assert [re.search(r"table (\S+)", one["message"])[1] for one in found] == near
        check = matches(r)
        assert check["verdict"] == "warn" and all(name in check["found"] for name in near)
        logged = [json.loads(line)["message"] for line in r.complaints()]
        assert logged == [one["message"] for one in found]
        assert r.relay.ready()

        cluster.psql('ALTER SCHEMA "Tenant_B" RENAME TO former', r.dbname)
        wait_until(lambda: len(problems(r)) == 1, 30, "the renamed table to leave the status")


def test_both_remedies_work(cluster, kafka):
    layout = "".join(
        f'CREATE SCHEMA "Tenant_{name}"; CREATE TABLE "Tenant_{name}".outbox {COLUMNS};'
        for name in "AB"
    )
    with contextlib.closing(Tenants(cluster, kafka, f"{layout} SELECT")) as r:
        entries = re.findall(r"add '(.*?)' to outbox.tables", matches(r)["fix"]["note"])
        assert len(entries) == 2
        r.pipeline["outbox"]["tables"].append(entries[0])
        r.pipeline["outbox"]["exclude_tables"] = [entries[1]]
        r.init()
        assert "by case" not in matches(r)["found"]
        r.start().sql('INSERT INTO "Tenant_A".outbox (payload) VALUES (1)')
        r.expect([1])
        assert problems(r) == []


def test_the_search_reads_nothing_while_no_ddl_runs(cluster, kafka):
    made = Installed(cluster, kafka, *many_tenants(50), over={"source": FAST})
    with contextlib.closing(made) as r:
        r.reconnect()  # A session reports its statistics when it ends.
        r.start()

        def is_free():
            r.reset_counts()
            wait_until(lambda: r.relay_counts("%near.*%")[0] >= 2, 60, "two searches")
            return r.relay_counts("%near.*%")[1] == 0

        wait_until(is_free, 60, "searches without a buffer")
