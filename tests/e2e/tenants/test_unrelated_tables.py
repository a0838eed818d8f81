"""Under wal2json, a partitioned outbox does not make the server send every other table."""

import json

from support.rigs.footprint import Installed, many_partitions
from support.rigs.neighbours import outrider

LAYOUT, TABLES = many_partitions(2)
ODD = '"a.b"."c, \'d\' ü"'
FILES = f'{LAYOUT}; CREATE TABLE files (body text); CREATE SCHEMA "a.b"; CREATE TABLE {ODD} (n int)'
OTHER_ROWS = "outbox_other_table_rows_total"
EVENT = "INSERT INTO outbox (payload, part) VALUES ({}, {})"


def partitioned_outbox(make):
    return make(Installed, FILES, TABLES, trigger=False, plugin="wal2json")


def test_rows_of_unrelated_tables_stay_on_the_server(make):
    r = partitioned_outbox(make).start()
    r.sql(f"INSERT INTO files VALUES ('x'); INSERT INTO {ODD} VALUES (1);" + EVENT.format(1, 0))
    r.sql("CREATE TABLE late PARTITION OF outbox DEFAULT;" + EVENT.format(2, 9))
    r.expect([1, 2])
    r.wait_confirmed()
    assert r.relay.metric(OTHER_ROWS) == 0
    assert r.relay.log_text().count('"streaming"') == 1

    # A newer table is still sent, so the relay and doctor say what that costs.
    report = json.loads(outrider("doctor", "--json", "-c", r.relay.config_path).stdout)
    warnings = [json.dumps(check) for check in report["checks"] if check["verdict"] == "warn"]
    for text in (r.relay.log_text(), "".join(warnings)):
        assert "four times its size in memory" in text and "source.foreign_tables" in text


def test_a_partition_may_take_the_name_of_an_unrelated_table(make):
    r = partitioned_outbox(make).start()
    r.sql("DROP TABLE files; CREATE TABLE files PARTITION OF outbox DEFAULT;" + EVENT.format(1, 9))
    r.sql(EVENT.format(2, 0))
    r.expect([1, 2])


def test_an_unrelated_table_may_take_the_name_of_a_partition_with_waiting_rows(make):
    r = partitioned_outbox(make)
    r.sql(EVENT.format(1, 0))
    r.sql("DROP TABLE part_0; ALTER TABLE files RENAME TO part_0")
    r.start(wait_ready=False)
    assert r.relay.wait(60) == 69 and "part_0 that may be events" in r.relay.log_text()
