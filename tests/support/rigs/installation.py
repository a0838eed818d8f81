"""The outbox table and the receipts that `init` gives, made from the files that it embeds.

Rigs, audits and benchmarks use these functions in place of `init`, which would also create the slot
and a role. tests/e2e/harness/test_installation.py compares the two.
"""

from support.rigs.shipped_sql import run_file

INIT = "init"
DELETED = "deleted"  # Like INIT, but each row is deleted in the transaction that inserts it.
NO_RECEIPTS = "no-receipts"
SETUPS = (INIT, DELETED, NO_RECEIPTS)

DELETE_AT_ONCE = """
CREATE OR REPLACE FUNCTION delete_at_once() RETURNS trigger LANGUAGE plpgsql AS
  $$ BEGIN DELETE FROM {table} WHERE id = NEW.id; RETURN NULL; END $$;
CREATE TRIGGER delete_at_once AFTER INSERT ON {table} FOR EACH ROW EXECUTE FUNCTION delete_at_once()
"""
#: The receipts begin when the relay of that slot first starts.
ASK_FOR_RECEIPTS = "INSERT INTO outrider.receipt_pipelines (slot) VALUES (%s)"


def leaving_older_rows(pipeline):
    """The flags that answer `init`'s question about rows which a test has written beforehand."""
    source = pipeline["source"]
    is_asked = "snapshot" not in source and source.get("mode") != "polling"
    return ["--set", "pipelines.0.source.snapshot=never"] if is_asked else []


def create_outbox(cluster, database, table="public.outbox", setup=INIT):
    schema, name = table.split(".")
    run_file(cluster, database, "outbox_table.sql", schema=schema, table=name)
    if setup == DELETED:
        cluster.query(DELETE_AT_ONCE.format(table=table), dbname=database)


def create_receipt_tables(cluster, database, **variables):
    run_file(cluster, database, "receipts.sql", **variables)


def prepare_receipts(cluster, database, slot):
    create_receipt_tables(cluster, database)
    cluster.query(ASK_FOR_RECEIPTS, (slot,), database)


def count_receipts(cluster, database, slot):
    """How many different rows have a receipt for being sent."""
    if not cluster.scalar("SELECT to_regclass('outrider.receipts')", dbname=database):
        return 0
    return cluster.scalar(
        "SELECT count(DISTINCT hash) FROM outrider.receipts, unnest(hashes) AS hash"
        " WHERE slot = %s AND kind IN ('s', 'f')",
        (slot,),
        database,
    )
