"""Fills an outbox with days of rows that have their receipts, as if a relay had delivered them.

The sink gets none of them. The table has the key `id`, perhaps beside `created_at`, as in `init`'s.
"""

_HASH = "hashtextextended({key}, (date_part('epoch', created_at) * 1e6)::bigint)"
_SECOND = "floor(date_part('epoch', created_at))::bigint"


def fill_delivered(sql, slot, rows, *, days=6, table="public.outbox", key="id::text"):
    """`sql` runs one statement, outside a transaction. The relay has run once, and is stopped.

    A slot would stream these rows, so call this when it is dropped, as for a repair. The newest
    row is a quarter of an hour old, and so lies below the floor. `key` gives the text of the
    primary key, with chr(31) between its columns.
    """
    sql(
        f"""WITH made AS (
  INSERT INTO {table} (aggregate_type, aggregate_id, event_type, payload, created_at)
  SELECT 'order', n % 1000, 'Placed', jsonb_build_object('number', n, 'total', 100),
    now() - interval '15 minutes' - ({rows} - n) * interval '{days} days' / {rows}
  FROM generate_series(1, {rows}) n
  RETURNING {_SECOND} AS second, {_HASH.format(key=key)} AS hash)
INSERT INTO outrider.receipts (slot, outbox, kind, second, written_at, hashes)
SELECT '{slot}', '{table}', 's', second, to_timestamp(second + 1), array_agg(hash)
FROM made GROUP BY second ORDER BY second"""
    )
    sql(f"VACUUM ANALYZE {table}, outrider.receipts")


def plain_join_sql(slot, *, table="public.outbox", key="id::text"):
    """Counts the rows without a receipt by one join, against which `repair` is measured."""
    return f"""SELECT count(*) FROM {table} WHERE NOT EXISTS (
  SELECT FROM (SELECT unnest(hashes) AS hash FROM outrider.receipts
               WHERE slot = '{slot}' AND outbox = '{table}') receipt
  WHERE receipt.hash = {_HASH.format(key=key)})"""
