"""Rigs, audits and benchmarks have the table and the receipts that `init` gives."""

from support.rigs.installation import create_outbox, prepare_receipts
from support.rigs.neighbours import outrider

_OURS = "~ '^(outbox$|receipt)'"
_QUESTIONS = (
    "SELECT table_name, column_name, data_type, column_default, is_nullable, identity_generation"
    f" FROM information_schema.columns WHERE table_name {_OURS} ORDER BY 1, ordinal_position",
    f"SELECT indexdef FROM pg_indexes WHERE tablename {_OURS} ORDER BY 1",
    "SELECT slot, format FROM outrider.receipt_pipelines",
)


def test_the_tables_are_those_of_init(postgres, database):
    def described():
        return [postgres.query(each, dbname=database) for each in _QUESTIONS]

    create_outbox(postgres, database)
    prepare_receipts(postgres, database, database)
    ours = described()
    postgres.query("DROP TABLE outbox; DROP SCHEMA outrider CASCADE", dbname=database)
    outrider("init", "--apply", "--dsn", postgres.dsn(database), "--slot", database, "--role", "")
    assert all(ours) and ours == described()
