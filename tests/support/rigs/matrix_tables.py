"""The names and the SQL of a set-up's outbox tables, as its application would write them."""

import dataclasses
import datetime

_SIMPLE_COLUMNS = {"id": "id", "aggregate_id": "aggregate_id", "time": "created_at"}
_QUOTED_COLUMNS = {"id": "Event Id", "aggregate_id": "order", "time": "Created At"}


def quoted(name):
    return '"' + name.replace('"', '""') + '"'


@dataclasses.dataclass(frozen=True)
class Table:
    schema: str
    name: str

    def __str__(self):
        return f"{quoted(self.schema)}.{quoted(self.name)}"

    def member(self, suffix):
        return Table(self.schema, f"{self.name}_{suffix}")


class Layout:
    """`tables` has one table, or with a pattern those of two tenants."""

    def __init__(self, setup):
        self._setup = setup
        odd = setup.names == "quoted"
        self.columns = _QUOTED_COLUMNS if odd else _SIMPLE_COLUMNS
        self.time = quoted(self.columns["time"])
        today = datetime.datetime.now(datetime.UTC).replace(
            hour=0, minute=0, second=0, microsecond=0
        )
        self._old_day = today - datetime.timedelta(days=2)
        self.old_time = self._old_day + datetime.timedelta(hours=12)
        self.oldest_time = today - datetime.timedelta(days=4)
        name = 'Out\'box "X"' if odd else "outbox"
        schema = "Shop's Events" if odd else "shop"
        if setup.listing == "name":
            self.tables = [Table("public" if setup.schema == "public" else schema, name)]
            self.entry = str(self.tables[0])
        elif setup.schema == "public":
            self.tables = [Table("public", f"{tenant}_{name}") for tenant in "ab"]
            self.entry = "public.*" + quoted(f"_{name}")
        else:
            self.tables = [Table(f"{schema}_{tenant}", name) for tenant in "ab"]
            self.entry = f"{quoted(schema + '_')}*.{quoted(name)}"

    def migration(self, table):
        """The bare table, without any grant, publication or index but its primary key."""
        setup = self._setup
        event_id, key = quoted(self.columns["id"]), quoted(self.columns["aggregate_id"])
        columns = [
            f"{event_id} "
            + ("bigserial" if setup.key == "serial" else "uuid DEFAULT gen_random_uuid()"),
            f"aggregate_type text NOT NULL, {key} text NOT NULL, event_type text NOT NULL",
            f"payload jsonb, {self.time} {setup.time} NOT NULL DEFAULT now()",
        ]
        if setup.polls:
            columns += ["number bigserial", *POLLING_COLUMNS]
        primary = f"{event_id}, {self.time}" if setup.shape == "range" else event_id
        create = f"CREATE TABLE {table} ({', '.join(columns)}, PRIMARY KEY ({primary}))"
        statements = {
            "plain": [create],
            "range": [
                f"{create} PARTITION BY RANGE ({self.time})",
                f"CREATE TABLE {table.member('default')} PARTITION OF {table} DEFAULT",
            ],
            "hash": [
                f"{create} PARTITION BY HASH ({event_id})",
                *(
                    f"CREATE TABLE {table.member(n)} PARTITION OF {table}"
                    f" FOR VALUES WITH (MODULUS 3, REMAINDER {n})"
                    for n in range(3)
                ),
            ],
            "inheritance": [
                create,
                f"CREATE TABLE {table.member('child')} (PRIMARY KEY ({primary}))"
                f" INHERITS ({table})",
            ],
        }[setup.shape]
        if table.schema != "public":
            statements.insert(0, f"CREATE SCHEMA {quoted(table.schema)}")
        return "; ".join(statements)

    def old_partition(self, table, owner):
        """The partition of `old_time`, as the table's owner would have made it days ago."""
        end = self._old_day + datetime.timedelta(days=1)
        return (
            f"CREATE TABLE {table.member('old')} PARTITION OF {table}"
            f" FOR VALUES FROM ('{self._old_day}') TO ('{end}');"
            f" ALTER TABLE {table.member('old')} OWNER TO {quoted(owner)}"
        )

    def insert(self, table, number, key, event_type, time=None):
        if self._setup.shape == "inheritance" and number % 4 > 1:
            table = table.member("child")
        when = f"'{time}'" if time else "DEFAULT"
        return (
            f"INSERT INTO {table} (aggregate_type, {quoted(self.columns['aggregate_id'])},"
            f" event_type, payload, {self.time})"
            f" VALUES ('order', '{key}', '{event_type}', '{number}', {when})"
        )


#: What docs/guides/polling.md adds to a table before it is polled.
POLLING_COLUMNS = [
    "processed_at timestamptz",
    "attempts integer NOT NULL DEFAULT 0",
    "retry_after timestamptz",
    "last_error text",
]
