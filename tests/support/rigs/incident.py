"""A shop that `init` has set up, with the tokens and requests of its status page."""

import contextlib
import http.client
import json
import pathlib
import uuid

from support.cleanup import wait_until
from support.rigs.matrix_setups import Setup
from support.rigs.matrix_site import PATIENCE_S, Site
from support.rigs.status_page import click, enter
from support.servers.webhook_receiver import Answer, WebhookDestination, WebhookReceiver

READER, ADMIN = "reader-token-1", "admin-token-1"
#: The endpoint of webhook_shop() refuses a payload that has this, and quotes the payload.
REFUSED = "no-postcode"
_COPIED = (
    "system_id, slot, commit_lsn, commit_time, xid, table_name, event_type, aggregate_id, mapped,"
    " key, payload, header_names, header_values, timestamp_ms, raw_row, bytes, code, message,"
    " attempts, first_failure"
)


class Shop(Site):
    def __init__(self, cluster, destination, **values):
        setup = Setup.having(**{"source": "pgoutput", "creator": "init", **values})
        super().__init__(cluster, destination, setup)
        self.url = f"http://127.0.0.1:{self.relay.http_port}/"
        self._arrived = []
        self.configure({"route": {"topic": self.topic, "replacement": None}})
        self.install()

    def token_file(self, option):
        return pathlib.Path(self.relay.directory, option)

    def restart(self, **tokens):
        """Starts the relay anew with these options of `http`, each in a file."""
        if self.relay.running():
            self.relay.stop()
        self.relay.config["http"] = {"listen": f"127.0.0.1:{self.relay.http_port}"}
        for option, value in tokens.items():
            self.token_file(option).write_text(value)
            self.relay.config["http"][option] = f"${{file:{self.token_file(option)}}}"
        self.relay.write_config()
        return self.start()

    def emit(self, key, event_type, payload):
        """Commits an event as the application, and returns its id."""
        event_id = str(uuid.uuid4())
        self.sql(
            f'SET LOCAL ROLE "{self.app}"; INSERT INTO {self.tables[0]}'
            " (id, aggregate_type, aggregate_id, event_type, payload)"
            " VALUES (%s, 'order', %s, %s, %s)",
            (event_id, key, event_type, json.dumps(payload)),
        )
        return event_id

    def arrived(self):
        """The payloads that the consumer has read so far."""
        self._arrived += [json.loads(each.value) for each in self.destination.take(self.topic)]
        return self._arrived

    def letters(self):
        return self.json("dead-letters list")

    def letter_of(self, event_id):
        def stored():
            answer = self.command("dead-letters.list", self.token(), id=event_id)
            return [line["row"]["number"] for line in answer[1] if "row" in line]

        return wait_until(stored, PATIENCE_S, "the dead letter", 0.1)[0]

    def copy_letter(self, count):
        """Copies the first dead letter, a second older each. Of every ten, one has another reason
        and one another topic."""
        self.sql(
            f"INSERT INTO outrider.dead_letters ({_COPIED},"
            " index_in_transaction, event_id, reason, topic, last_failure)"
            f" SELECT {_COPIED}, 1000 + i, convert_to('copy-' || i, 'UTF8'),"
            " CASE i %% 10 WHEN 1 THEN 'bad_timestamp' ELSE reason END,"
            " CASE i %% 10 WHEN 2 THEN 'invoices' ELSE topic END,"
            " timestamptz '2020-01-01 00:00Z' + i * interval '1 s'"
            " FROM (SELECT * FROM outrider.dead_letters ORDER BY number LIMIT 1) AS first,"
            " generate_series(1, %s) i ORDER BY i",
            (count,),
        )

    # HTTP ---------------------------------------------------------------------------------------

    def token(self):
        """The read token, if one is needed."""
        has_one = "token" in self.relay.config["http"]
        return self.token_file("token").read_text() if has_one else None

    def connect(self):
        return http.client.HTTPConnection("127.0.0.1", self.relay.http_port, timeout=PATIENCE_S)

    def request(self, method, path, body=None, token=None, headers=None):
        """(status, headers, body)."""
        bearer = {"Authorization": f"Bearer {token}"} if token else {}
        with contextlib.closing(self.connect()) as connection:
            connection.request(method, path, body, {**bearer, **(headers or {})})
            answer = connection.getresponse()
            return answer.status, answer.headers, answer.read().decode()

    def command(self, name, token=None, headers=None, **arguments):
        """(status, the answer's lines)."""
        status, got, body = self.request(
            "POST", "/command", request_of(name, **arguments), token, headers
        )
        is_json = got["Content-Type"] == "application/x-ndjson"
        return status, [json.loads(line) for line in body.splitlines()] if is_json else [body]

    def open_page(self, browser, token=None):
        browser.open("about:blank")
        browser.open(self.url + "livez")
        browser.wait_text("body", "ok")
        browser.script("sessionStorage.clear()")
        # Leaving ends the browser's own request for that text's icon, which gets a 404.
        browser.open("about:blank")
        browser.errors.clear()
        browser.open(self.url)
        if self.token():
            browser.wait_text("#ask", "asks for a token")
        elif token:
            click(browser, "#sign-in")
        if token:
            enter(browser, "#token", token)
        browser.wait_text("#role" if token == ADMIN else "#fresh", lambda text: text, PATIENCE_S)


def request_of(name, **arguments):
    return json.dumps({"v": 1, "command": name, "arguments": arguments})


@contextlib.contextmanager
def webhook_shop(cluster, **values):
    """The relay is not started. The shop's mend() makes the endpoint accept every event."""

    def picky(request):
        refuses = REFUSED.encode() in request.body
        return Answer(422, b"cannot ship " + request.body) if refuses else 200

    with WebhookReceiver() as endpoint:
        destination = WebhookDestination(endpoint)
        with contextlib.closing(Shop(cluster, destination, sink="webhook", **values)) as shop:
            endpoint.script = picky
            shop.mend = lambda: setattr(endpoint, "script", lambda _request: 200)
            yield shop
