"""Doctor finds what slows or reorders a polled table, and the statement that it advises works."""

import json

from support.rigs.polled_by_init import BOOKKEEPING, EVENT, NUMBERED


def polling_check(r):
    checks = json.loads(r.outrider("doctor", "--json").stdout)["checks"]
    return next(check for check in checks if check["number"] == 43)


def follow_doctor(r, finding):
    check = polling_check(r)
    assert finding in str(check)
    r.sql(check["fix"]["text"])


def test_an_index_in_another_order_does_not_count(by_init):
    r = by_init(f"{NUMBERED}; CREATE INDEX ON outbox (created_at) WHERE processed_at IS NULL")
    r.sql("DROP INDEX outbox_pending")
    follow_doctor(r, "no index finds")
    assert polling_check(r)["verdict"] == "pass"


def test_the_cache_of_a_serial_column_is_removed(by_init):
    r = by_init(NUMBERED)
    r.sql("ALTER SEQUENCE outbox_number_seq CACHE 20")
    r.sql('ALTER SEQUENCE outbox_number_seq RENAME TO "it\'s"')
    follow_doctor(r, "20 numbers ahead")
    assert polling_check(r)["verdict"] == "pass"


def test_ids_in_blocks_get_a_column_that_keeps_order(by_init):
    r = by_init(f"CREATE TABLE outbox (id bigserial PRIMARY KEY, {EVENT}, {BOOKKEEPING})")
    r.sql("ALTER SEQUENCE outbox_id_seq INCREMENT BY 50")
    follow_doctor(r, "in blocks")
    follow_doctor(r, "no index finds")
    assert polling_check(r)["verdict"] == "pass"
    r.sql("INSERT INTO outbox (id, payload) VALUES (1, '1'), (51, '2'), (2, '3'), (52, '4')")
    r.start().expect("1234")
