"""What administrators do to a running system. None of it hides an event or may end a relay.

Each operation takes a Deployment and leaves it working. An outage lasts as long as `spell()`.
"""

from support.clients.pg_repack import repack
from support.rigs.deployment import DATABASE, GROUP
from support.servers.kafka_cluster import KafkaCluster

#: Functions of (deployment, spell).
OPERATIONS = []


def _operation(function):
    OPERATIONS.append(function)
    return function


def _on_each_outbox(statements):
    """Registers a generator of (deployment, outbox) that yields SQL, one transaction each."""

    def run(deployment, _spell):
        for outbox in deployment.outboxes:
            for statement in statements(deployment, outbox):
                deployment.sql(statement)

    run.__name__ = statements.__name__
    return _operation(run)


def _leaf(deployment, outbox):
    """The one table that holds the outbox's rows."""
    children = deployment.sql(
        f"SELECT inhrelid::regclass FROM pg_inherits WHERE inhparent = '{outbox.table}'::regclass"
    )
    return children[0][0] if children else outbox.table


# Migrations ---------------------------------------------------------------------------------------


@_on_each_outbox
def add_rewrite_and_drop_a_column(_deployment, outbox):
    yield f"ALTER TABLE {outbox.table} ADD extra int DEFAULT 0"
    yield f"CREATE INDEX ON {outbox.table} (extra)"
    yield f"ALTER TABLE {outbox.table} ALTER extra TYPE bigint"
    yield f"ALTER TABLE {outbox.table} DROP extra"


@_on_each_outbox
def serializable_migration(_deployment, outbox):
    for change in ("ADD extra int", "DROP extra"):
        yield f"BEGIN ISOLATION LEVEL SERIALIZABLE; ALTER TABLE {outbox.table} {change}; COMMIT"


@_on_each_outbox
def rolled_back_migration(_deployment, outbox):
    yield (
        f"BEGIN; ALTER TABLE {outbox.table} RENAME TO events;"
        f" DROP PUBLICATION {outbox.name}; ROLLBACK"
    )


@_on_each_outbox
def change_the_owner_and_back(_deployment, outbox):
    for owner in ("pg_monitor", "postgres"):
        yield f"ALTER TABLE {outbox.table} OWNER TO {owner}"


@_on_each_outbox
def reassign_owned(_deployment, outbox):
    yield "CREATE ROLE leaving"
    for owned in (f"TABLE {outbox.table}", f"SCHEMA {outbox.name}", f"PUBLICATION {outbox.name}"):
        yield f"ALTER {owned} OWNER TO leaving"
    yield "REASSIGN OWNED BY leaving TO postgres; DROP ROLE leaving"


@_on_each_outbox
def grants_comments_and_storage_parameters(deployment, outbox):
    yield f"GRANT USAGE ON SCHEMA {outbox.name} TO pg_monitor"
    yield f"GRANT SELECT ON {outbox.table} TO pg_monitor"
    yield f"COMMENT ON TABLE {outbox.table} IS 'revision {next(deployment.numbers)}'"
    yield f"ALTER TABLE {_leaf(deployment, outbox)} SET (fillfactor = 90)"
    yield f"REVOKE ALL ON SCHEMA {outbox.name} FROM pg_monitor"


@_on_each_outbox
def swap_the_table_with_a_savepoint(deployment, outbox):
    yield (
        f"BEGIN; LOCK TABLE {outbox.table}; ALTER TABLE {outbox.table} RENAME TO retired;"
        f" {outbox.create_table(next(deployment.numbers))}; SAVEPOINT s;"
        f" ALTER PUBLICATION {outbox.name} ADD TABLE {outbox.table}; RELEASE s; COMMIT"
    )
    yield f"DROP TABLE {outbox.name}.retired"


@_on_each_outbox
def recreate_the_publication(_deployment, outbox):
    yield f"DROP PUBLICATION {outbox.name}; {outbox.create_publication()}"


@_on_each_outbox
def alter_the_publication(_deployment, outbox):
    alter = f"ALTER PUBLICATION {outbox.name}"
    columns = "id, aggregate_type, aggregate_id, event_type, payload, created_at, part"
    yield f"{alter} DROP TABLE {outbox.table}; {alter} ADD TABLE {outbox.table}"
    yield f"{alter} SET TABLE {outbox.table} ({columns})"
    yield f"{alter} SET TABLE {outbox.table}"
    yield f"{alter} SET (publish = 'insert, truncate')"
    yield f"{alter} SET (publish = 'insert')"


# Maintenance --------------------------------------------------------------------------------------


@_on_each_outbox
def rotate_partitions(deployment, outbox):
    if outbox.partitioned:
        old, part = _leaf(deployment, outbox), next(deployment.numbers)
        yield outbox.create_partition(part, part)
        outbox.part = part
        yield f"ALTER TABLE {outbox.table} DETACH PARTITION {old} CONCURRENTLY"
        yield f"DROP TABLE {old}"


@_on_each_outbox
def vacuum_full_cluster_and_reindex(deployment, outbox):
    leaf = _leaf(deployment, outbox)
    yield f"VACUUM (FULL, ANALYZE) {outbox.table}"
    yield f"CREATE INDEX CONCURRENTLY by_time ON {leaf} (created_at)"
    yield f"CLUSTER {leaf} USING by_time"
    yield f"REINDEX TABLE CONCURRENTLY {outbox.table}"
    yield f"DROP INDEX {outbox.name}.by_time"


@_on_each_outbox
def truncate(_deployment, outbox):
    yield f"TRUNCATE {outbox.table}"


@_operation
def pg_repack(deployment, _spell):
    tables = [f"--table={_leaf(deployment, outbox)}" for outbox in deployment.outboxes]
    repack(deployment.cluster, DATABASE, *tables)


# Credentials --------------------------------------------------------------------------------------


@_operation
def rotate_the_password_at_the_server_first(deployment, spell):
    password = f"secret_{next(deployment.numbers)}"
    deployment.sql(f"ALTER ROLE {deployment.role} PASSWORD '{password}'")
    deployment.end_sessions()
    spell()
    deployment.write_dsn(deployment.role, password)


@_operation
def replace_the_role(deployment, _spell):
    old, deployment.role = deployment.role, deployment.create_login()
    deployment.sql(f"DROP ROLE {old}")


@_operation
def renew_the_server_certificate(deployment, _spell):
    deployment.cluster.renew_certificate()
    deployment.cluster.reload()
    deployment.end_sessions()


def _for_a_spell(deployment, spell, change, undo):
    """From another database, which the change does not affect."""
    deployment.cluster.query(change)
    deployment.end_sessions()
    spell()
    deployment.cluster.query(undo)


@_operation
def revoke_the_grants(deployment, spell):
    role = deployment.role
    _for_a_spell(deployment, spell, f"REVOKE {GROUP} FROM {role}", f"GRANT {GROUP} TO {role}")


@_operation
def revoke_replication(deployment, spell):
    alter = f"ALTER ROLE {deployment.role}"
    _for_a_spell(deployment, spell, f"{alter} NOREPLICATION", f"{alter} REPLICATION")


@_operation
def revoke_monitoring_functions(deployment, spell):
    functions = "EXECUTE ON FUNCTION pg_walfile_name, pg_control_system"
    deployment.sql(f"REVOKE {functions} FROM PUBLIC")
    spell()
    deployment.end_sessions()
    spell()
    deployment.sql(f"GRANT {functions} TO PUBLIC")


# Servers and links --------------------------------------------------------------------------------


@_operation
def restart_postgres(deployment, spell):
    deployment.cluster.stop()
    spell()
    deployment.cluster.start()


@_operation
def read_only_spell(deployment, spell):
    deployment.cluster.set("default_transaction_read_only", "on")
    spell()
    deployment.end_sessions()
    spell()
    deployment.cluster.set("default_transaction_read_only", None)


@_operation
def disallow_connections(deployment, spell):
    alter = f"ALTER DATABASE {DATABASE} ALLOW_CONNECTIONS"
    _for_a_spell(deployment, spell, f"{alter} false", f"{alter} true")


@_operation
def every_standby_is_synchronous(deployment, spell):
    deployment.cluster.set("synchronous_standby_names", "*")
    spell()
    deployment.cluster.set("synchronous_standby_names", None)


@_operation
def balancer_resets_connections(deployment, spell):
    deployment.balancer.cut()
    deployment.balancer.cut_after(100)  # The next one, in its TLS handshake.
    spell()
    deployment.balancer.cut()


@_operation
def balancer_drops_all_traffic(deployment, spell):
    deployment.balancer.swallow()
    spell()
    deployment.balancer.restore()


@_operation
def roll_the_brokers(deployment, _spell):
    kafka = deployment.kafka
    for broker in kafka.brokers.values() if isinstance(kafka, KafkaCluster) else [kafka]:
        broker.stop()
        kafka.start()
