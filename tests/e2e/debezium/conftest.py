"""A connector's settings for the shared servers."""

import pytest


@pytest.fixture
def settings(postgres, database, unique, topic):
    parts = dict(part.split("=", 1) for part in postgres.dsn(database).split())
    return {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "plugin.name": "pgoutput",
        "database.hostname": parts["host"],
        "database.port": parts["port"],
        "database.user": parts["user"],
        "database.dbname": database,
        "slot.name": f"start_{unique}",
        "topic.prefix": "srv",
        "table.include.list": "public.outbox",
        "transforms": "route",
        "transforms.route.type": "io.debezium.transforms.outbox.EventRouter",
        "transforms.route.route.topic.replacement": topic,
    }
