"""Files for Debezium Server's HTTP sink, and the requests that the real one made of them.

`python -m support.debezium.http_cases` records tests/debezium/http_requests.json anew.
"""

import contextlib
import json
from pathlib import Path

from support.cleanup import wait_until
from support.debezium import debezium_server
from support.downloads import standard_webhooks
from support.paths import CHECKOUT
from support.rigs.relay import Relay
from support.servers.postgres_cluster import PostgresCluster
from support.servers.webhook_receiver import SECRET, Answer, WebhookReceiver

RECORDED = CHECKOUT / "tests/debezium/http_requests.json"
TIMEOUT_S = 180
_TABLE = """
CREATE TABLE outbox (id uuid PRIMARY KEY, aggregatetype text NOT NULL, aggregateid text NOT NULL,
  type text NOT NULL, payload jsonb, tenant text);
CREATE PUBLICATION outbox FOR TABLE outbox"""
_INSERT = "INSERT INTO outbox VALUES (%s, 'order', 'é 17', 'Placed', %s, %s)"
_LAST = "the last"
_ROWS = [
    ('{"a": 1}', 'acme "5%" a/b'),
    ('{"s": "Zażółć \\"😀\\""}', None),
    (None, "none"),
    (json.dumps({"is": _LAST}), ""),
]
_ROUTER = "debezium.transforms.outbox."
_RICH = {
    "debezium.format.schemas.enable": "false",
    _ROUTER + "table.expand.json.payload": "true",
    _ROUTER + "table.fields.additional.placement": "tenant:header,aggregateid:header:ce_subject",
    _ROUTER + "route.tombstone.on.empty.payload": "true",
}
_PLAIN = {**_RICH, _ROUTER + "table.fields.additional.placement": "tenant:header"}
_SIGNED = {"authentication.type": "standard-webhooks", "authentication.webhook.secret": SECRET}
_OAUTH = {
    "authentication.type": "oauth2",
    "authentication.oauth2.client-id": "relay",
    "authentication.oauth2.client-secret": "s3cret",
    "authentication.oauth2.token-url": "{url}/token",
    "authentication.oauth2.scope": "write",
}
#: {name: (the sink's keys, other keys)}
CASES = {
    "defaults": ({}, {}),
    "signed": (_SIGNED, _RICH),
    "oauth2, plain headers": (
        {**_OAUTH, "headers.encode.base64": "false", "headers.prefix": "x-Shop-"},
        _PLAIN,
    ),
    "strings": ({}, {"debezium.format.value": "simplestring"}),
    # The last batch has one event.
    "batches": ({**_SIGNED, "batch.enabled": "true", "batch.max-size": "2"}, _RICH),
}
# These come from the HTTP library.
_OF_THE_CLIENT = ("host", "user-agent", "accept", "connection", "upgrade", "http2-settings")
_NEW_EACH_TIME = ("webhook-id", "webhook-timestamp", "webhook-signature", ".runid")


def recorded():
    return json.loads(RECORDED.read_text(encoding="utf-8"))


def write_rows(cluster, dbname):
    """Makes the table, a slot of the database's name, and behind it the rows in one transaction."""
    cluster.query(_TABLE, dbname=dbname)
    create = "SELECT pg_create_logical_replication_slot(%s, 'pgoutput')"
    cluster.query(create, (dbname,), dbname=dbname)
    rows = [(f"0de1d000-0000-4000-8000-{n:012}", *row) for n, row in enumerate(_ROWS)]
    cluster.query(";".join([_INSERT] * len(rows)), sum(rows, ()), dbname=dbname)


@contextlib.contextmanager
def outrider(keys):
    with Relay(connector={}) as relay:
        Path(relay.config_path).write_text(debezium_server.properties(keys), encoding="utf-8")
        yield relay.start(wait_ready=False)


def requests_of(name, start, cluster, dbname):
    """What an endpoint gets from `start(keys)`, which is outrider or DebeziumServer."""
    token = Answer(body=b'{"access_token": "t0ken", "token_type": "Bearer", "expires_in": 3600}')
    own, more = CASES[name]
    with WebhookReceiver(lambda request: token if request.path == "/token" else 200) as endpoint:
        own = {key: text.format(url=endpoint.url) for key, text in own.items()}
        keys = {
            **debezium_server.settings(cluster, dbname=dbname, slot=dbname, publication="outbox"),
            **debezium_server.sink("http", {"url": endpoint.url + "/events?from=shop", **own}),
            "debezium.format.value": "json",  # This sink does not start without it.
            **more,
        }
        with start(keys) as process:

            def is_complete():
                assert process.running(), process.log_text()[-3000:]
                return any(_LAST.encode() in each.body for each in endpoint.requests)

            wait_until(is_complete, TIMEOUT_S, f"the requests of {name}")
        return [_comparable(each) for each in endpoint.requests]


def _comparable(request):
    if "webhook-signature" in request.headers:
        standard_webhooks.library().Webhook(SECRET).verify(request.body, request.headers)
    headers = {
        name: "*" if name.endswith(_NEW_EACH_TIME) else value
        for name, value in sorted(request.headers.items())
        if name not in _OF_THE_CLIENT
    }
    line = f"{request.method} {request.path}"
    return {"line": line, "headers": headers, "body": request.body.decode()}


def record():
    """{name of a case: the real Server's requests}"""
    found = {}
    with PostgresCluster() as cluster:
        for number, name in enumerate(CASES):
            dbname = f"case_{number}"
            cluster.create_database(dbname)
            write_rows(cluster, dbname)
            found[name] = requests_of(name, debezium_server.DebeziumServer, cluster, dbname)
    return found


if __name__ == "__main__":
    RECORDED.write_text(json.dumps(record(), indent=1, ensure_ascii=False) + "\n", encoding="utf-8")
