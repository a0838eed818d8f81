"""A schema for each tenant, and a pipeline that follows them by a pattern."""

from support.rigs.footprint import COLUMNS, Installed

PATTERN = "tenant_*.outbox"


class Tenants(Installed):
    """Without the trigger a tenant's migration has the statements of docs/guides/tenants.md."""

    def __init__(self, cluster, kafka, layout="SELECT", *, trigger=True, **options):
        super().__init__(cluster, kafka, layout, [PATTERN], trigger=trigger, **options)
        self._has_trigger = trigger

    def creation(self, name, columns=COLUMNS):
        schema = f"tenant_{name}"
        sql = f"CREATE SCHEMA {schema}; CREATE TABLE {schema}.outbox {columns}"
        if self._has_trigger:
            return sql
        return (
            f"{sql}; ALTER PUBLICATION {self.slot} ADD TABLE {schema}.outbox;"
            f" GRANT USAGE ON SCHEMA {schema} TO {self.role};"
            f" GRANT SELECT, DELETE ON {schema}.outbox TO {self.role}"
        )

    @staticmethod
    def event(name, payload):
        """The row is deleted in its own transaction, so only the WAL has it."""
        table = f"tenant_{name}.outbox"
        return (
            f"INSERT INTO {table} (aggregate_id, payload) VALUES ('{name}', '{payload}');"
            f" DELETE FROM {table}"
        )
