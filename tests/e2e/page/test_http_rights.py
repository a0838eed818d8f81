"""Only the admin token, from the relay's own page or no page, acts or sees a key or payload."""

import contextlib
import http.server
import json
import re
import threading

import pytest

from support.cleanup import wait_until
from support.rigs.incident import ADMIN, READER, REFUSED, request_of, webhook_shop
from support.rigs.matrix_site import PATIENCE_S
from support.rigs.status_page import click, enter

KEY = "customer-4711"
ACTIONS = {
    "dead-letters.show": {"number": 1},
    "dead-letters.retry": {"all": True},
    "dead-letters.discard": {"all": True},
    "gaps.accept": {"all": True},
    "dead-letters.release": {"key": KEY},
    "skip": {},
    "pause": {},
    "resume": {},
    "trace": {"key": KEY, "search_table": True},
}


@pytest.fixture(scope="module")
def shop(postgres):
    """With one dead letter that no test changes. A retry would deliver it."""
    with webhook_shop(postgres) as made:
        made.restart()
        made.event = made.emit(KEY, "OrderPlaced", REFUSED)
        assert made.letter_of(made.event) == 1
        made.mend()
        yield made


def assert_untouched(shop):
    assert shop.sql("SELECT number, attempts FROM outrider.dead_letters") == [(1, 1)]
    assert shop.arrived() == [] and shop.relay.ready()


def assert_refused(shop, status, token=None, headers=None):
    for name, arguments in ACTIONS.items():
        code, lines = shop.command(name, token, headers, **arguments)
        assert code == status and REFUSED not in str(lines), (name, lines)
    assert_untouched(shop)
    return str(lines)


def test_without_the_option_no_token_acts(shop):
    shop.restart()
    assert "set http.admin_token" in assert_refused(shop, 403)
    assert_refused(shop, 403, ADMIN)
    # A site whose name was pointed at loopback.
    assert shop.command("dead-letters.list", headers={"Host": "rebound.test"})[0] == 403
    assert shop.command("dead-letters.list", headers={"Host": "localhost:1"})[0] == 200
    shop.restart(token=READER)
    assert_refused(shop, 403, READER)
    assert shop.command("dead-letters.list", READER, {"Host": "proxy.test"})[0] == 200


def test_only_the_admin_token_acts_and_only_by_post(shop):
    shop.restart(admin_token=ADMIN)
    assert_refused(shop, 403)
    shop.restart(token=READER, admin_token=ADMIN)
    assert_refused(shop, 401)
    assert_refused(shop, 401, ADMIN + "x")
    assert_refused(shop, 401, None, {"Cookie": f"Authorization=Bearer {ADMIN}"})
    assert_refused(shop, 403, READER)
    assert shop.command("trace", READER, key=KEY, search_table=["false", "true"])[0] == 403
    assert shop.request("GET", "/trace?id=1&search_table=true", token=READER)[0] == 400
    for method in ("GET", "PUT", "OPTIONS"):
        status, headers, _ = shop.request(method, "/command", None, ADMIN)
        assert status == 405 and "access-control" not in str(headers).lower()
    for name in ("reload", "restart", "republish", "log-level"):
        assert shop.command(name, ADMIN)[0] == 403
    assert shop.request("POST", "/command", " " * 70_000 + request_of("pause"), ADMIN)[0] == 413
    assert shop.request("POST", "/command", "{", ADMIN)[0] == 400
    assert_untouched(shop)
    assert shop.relay.get("/status", token=ADMIN)[0] == 200
    status, lines = shop.command("dead-letters.show", ADMIN, number=1)
    assert status == 200 and lines[0]["row"]["value"] == {"text": json.dumps(REFUSED)}


def test_a_rotation_counts_at_once_and_never_promotes_the_reader(shop):
    shop.restart(token=READER, admin_token=ADMIN)
    shop.token_file("admin_token").write_text("rotated")
    assert_refused(shop, 401, ADMIN)
    assert shop.command("dead-letters.show", "rotated", number=1)[0] == 200
    shop.token_file("token").write_text("rotated")
    assert_refused(shop, 403, "rotated")
    shop.relay.wait_for_log("the same as http.token")
    assert "the same as http.token" in shop.run("check-config", code=78).stderr
    assert (
        "the same as http.token"
        in shop.run(
            "run", "--set", "control.socket=", "--set", "http.listen=127.0.0.1:0", code=78
        ).stderr
    )
    shop.token_file("admin_token").unlink()
    assert_refused(shop, 403, "rotated")


def test_a_reader_sees_no_key_and_no_payload(shop, browser):
    shop.restart(token=READER, admin_token=ADMIN)
    shop.destination.receiver.script, mended = (lambda _: 422), shop.destination.receiver.script
    other = shop.letter_of(shop.emit(KEY, "OrderPaid", REFUSED))
    try:
        paths = ("/status", "/events", "/metrics", "/readyz", "/history", f"/trace?id={shop.event}")
        answers = [shop.relay.get(path, PATIENCE_S, READER) for path in paths]
        for name, arguments in (("dead-letters.list", {}), ("trace", {"key": KEY}), ("tail", {})):
            answers.append(shop.command(name, READER, **arguments))
        assert {status for status, _ in answers} == {200} and shop.event in str(answers[-3])
        assert KEY not in str(answers) and REFUSED not in str(answers)
        assert KEY in str(shop.command("dead-letters.list", ADMIN))

        shop.open_page(browser, READER)
        enter(browser, "#event-id", shop.event)
        browser.wait_text('[data-field="list"]', shop.event)
        click(browser, '[data-field="list"] tr:last-child button')
        browser.wait_text("#letter-said", "http.admin_token")
        assert "422" in browser.text("#letter-content") and browser.text("#retry") is None
        page = browser.script("document.documentElement.outerHTML")
        assert KEY not in page and REFUSED not in page
    finally:
        shop.run("dead-letters discard", str(other))
        shop.destination.receiver.script = mended


@contextlib.contextmanager
def another_site():
    class Blank(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write(b"<p>another site")

        def log_message(self, *_unused):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Blank) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def test_a_page_of_another_origin_is_refused_even_with_the_token(shop, browser):
    shop.restart(admin_token=ADMIN)
    with another_site() as origin:
        browser.open(origin)
        browser.wait_text("body", "another site")
        for name, arguments in ACTIONS.items():
            for mode in ("cors", "no-cors"):
                options = {"method": "POST", "mode": mode, "body": request_of(name, **arguments)}
                options["headers"] = {"Authorization": f"Bearer {ADMIN}"}
                seen = browser.script(
                    f"fetch('{shop.url}command', {json.dumps(options)})"
                    ".then(answer => answer.text(), () => 'blocked')"
                )
                assert seen == ("blocked" if mode == "cors" else "")
    shop.relay.wait_for_log("another origin")
    for headers in ({"Origin": origin}, {"Origin": "null"}, {"Sec-Fetch-Site": "same-site"}):
        assert "another origin" in assert_refused(shop, 403, ADMIN, headers)
    # The relay's own page, behind proxies that keep or replace the host.
    proxied = {"Origin": "http://ops.test"}
    for more in ({"Host": "ops.test"}, {"X-Forwarded-Host": "ops.test"}):
        assert shop.command("dead-letters.show", ADMIN, proxied | more, number=1)[0] == 200


def test_readers_are_limited_and_those_who_leave_free_their_places(shop):
    shop.relay.config["control"], socket = {"socket": ""}, shop.relay.config["control"]
    shop.restart(admin_token=ADMIN)
    shop.relay.config["control"] = socket
    with contextlib.closing(shop.cluster.connect(shop.dbname)) as locker:
        locker.cursor().execute("BEGIN; LOCK outrider.dead_letters")
        with contextlib.ExitStack() as stack:
            for _ in range(12):
                connection = stack.enter_context(contextlib.closing(shop.connect()))
                connection.request("POST", "/command", request_of("dead-letters.list"))
            wait_until(lambda: shop.command("tail")[0] == 429, 10, "the limit")
            assert shop.command("resume", ADMIN)[0] == 200 and shop.relay.get("/livez")[0] == 200
        wait_until(lambda: shop.command("tail")[0] == 200, 10, "a free place")
    assert shop.letter_of(shop.event) == 1


@pytest.mark.parametrize("source", ["pgoutput", "polling"])
def test_pages_have_each_letter_once(postgres, source):
    with webhook_shop(postgres, source=source) as shop:
        shop.restart(admin_token=ADMIN)
        numbers = [shop.letter_of(shop.emit(str(key), "OrderPlaced", REFUSED)) for key in range(5)]
        for newest_first in (False, True):
            listed, page = [], {"limit": 2, "newest_first": newest_first}
            for _ in range(3):
                lines = shop.command("dead-letters.list", **page)[1]
                listed += [line["row"]["number"] for line in lines if "row" in line]
                page["after"] = lines[-1]["result"].get("next")
            assert listed == sorted(numbers, reverse=newest_first) and page["after"] is None
        status = shop.command("dead-letters.discard", ADMIN, for_topic="another")[0]
        assert status == (400 if source == "polling" else 200)
        shop.mend()
        assert shop.command("dead-letters.retry", ADMIN, all=True)[0] == 200
        wait_until(lambda: shop.arrived() == [REFUSED] * 5, PATIENCE_S, "the events", 0.1)


def test_a_filter_examines_a_bounded_number_of_letters_for_each_page(postgres):
    with webhook_shop(postgres) as shop:
        shop.restart()
        oldest = shop.emit(KEY, "OrderPlaced", REFUSED)
        shop.letter_of(oldest)
        shop.copy_letter(50_001)
        page = {"id": oldest, "newest_first": True}
        *before, last = shop.command("dead-letters.list", **page)[1]
        assert last["result"]["next"] == 3 and not any("row" in line for line in before)
        *_, row, last = shop.command("dead-letters.list", **page, after=3)[1]
        assert row["row"]["event_id"] == oldest and "next" not in last["result"]


@pytest.mark.parametrize("check", ["attempts < 0", "convert_from(key, 'UTF8')::int > 0"])
def test_an_error_of_the_database_shows_no_value(postgres, check):
    with webhook_shop(postgres) as shop:
        shop.sql(f"ALTER TABLE outrider.dead_letters ADD CHECK ({check})")
        shop.restart()
        shop.emit(KEY, "OrderPlaced", REFUSED)

        def trouble():
            return json.loads(shop.relay.get("/status", PATIENCE_S)[1])["pipelines"][0]

        wait_until(lambda: trouble()["dead_letters"]["trouble"], PATIENCE_S, "the error", 0.1)
        shown = str(trouble()) + shop.relay.get("/readyz", PATIENCE_S)[1]
        assert re.search("violates check constraint|invalid input syntax", shown)
        assert KEY not in shown and KEY.encode().hex() not in shown and "Failing row" not in shown
