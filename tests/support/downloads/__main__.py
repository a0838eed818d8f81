"""`python -m support.downloads NAME...` downloads ahead of time what tests would wait for."""

import pkgutil
import sys

# The modules are imported on demand, because some need packages that only their tests install.
_DOWNLOADS = {
    "aws": "downloads.aws_tools:fetch",
    "deploy-tools": "downloads.deploy_tools:fetch",
    "elasticmq": "servers.elasticmq:fetch_libs",
    "kafka": "servers.kafka_broker:fetch_libs",
    "nats": "downloads.nats_tools:fetch",
    "nginx": "servers.nginx:fetch",
    "otlp": "servers.span_collector:fetch",
    "patroni": "servers.patroni:fetch",
    "pgbouncer": "servers.pgbouncer:fetch",
    "postgres": "servers.postgres_majors:fetch",
    "promtool": "downloads.promtool:fetch",
    "rabbitmq": "downloads.rabbitmq_package:fetch",
    "wal2json": "downloads.unstable_postgres:fetch",
    "webhooks": "downloads.standard_webhooks:fetch",
}

for name in sys.argv[1:]:
    pkgutil.resolve_name(f"support.{_DOWNLOADS[name]}")()
