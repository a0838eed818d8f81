"""The page works through the manual's nginx, which alternates between the two relays."""

import functools
import re

import pytest

from support.cleanup import wait_until
from support.paths import CHECKOUT
from support.proxies.outages import wait_status
from support.rigs.incident import READER
from support.rigs.pair import ADMIN, PATIENCE_S
from support.rigs.status_page import click, enter
from support.servers.nginx import Nginx

PAUSE = '[data-field="pause"] button'


def site_of_the_manual(r, port, passwords):
    manual = (CHECKOUT / "docs/guides/failover.md").read_text()
    site = re.search(r"```nginx\n(.*?)```", manual, re.DOTALL)[1]
    for name, relay in zip("ab", r.relays, strict=True):
        site = re.sub(rf"relay-{name}:\d+", f"127.0.0.1:{relay.http_port}", site)
    site = site.replace("listen 80;", f"listen 127.0.0.1:{port};")
    # A browser sends this header to loopback, but not to a real host without TLS.
    site = site.replace("proxy_pass", 'proxy_set_header Sec-Fetch-Site ""; proxy_pass')
    if passwords is None:
        return re.sub(r"auth_basic.*", "", site)
    return site.replace("/etc/nginx/outrider.htpasswd", str(passwords))


@pytest.fixture(params=["open", "basic_authentication"])
def passwords(request, tmp_path):
    if request.param == "open":
        return None
    (tmp_path / "passwords").write_text("operator:{PLAIN}secret\n")
    return tmp_path / "passwords"


@pytest.mark.usefixtures("overtaking")
def test_a_dead_letter_is_retried_and_the_pipeline_paused(pair, browser, passwords):
    r = pair()
    for relay in r.relays:
        relay.config["http"]["token"] = READER
        relay.write_config()
        relay.get = functools.partial(relay.get, token=READER)
    r.first.start()
    r.make_letters(1)
    r.first.stop()
    r.mend()
    r.start()
    with Nginx(f"http://127.0.0.1:{r.first.http_port}") as nginx:
        nginx.serve(site_of_the_manual(r, nginx.port, passwords))
        # The browser keeps the password, as after its own prompt.
        browser.open(nginx.url.replace("//", "//operator:secret@") + "/outrider/livez")
        browser.wait_text("body", "ok")
        browser.open(nginx.url + "/outrider/")
        browser.wait_text("#ask", "asks for a token")
        enter(browser, "#token", READER)
        browser.wait_text("#sign-in", "Sign in", PATIENCE_S)
        click(browser, "#sign-in")
        enter(browser, "#token", ADMIN)
        browser.wait_text(PAUSE, "Pause", PATIENCE_S)

        enter(browser, "#event-id", "k")
        browser.wait_text('[data-field="trace"]', "dead letter", PATIENCE_S)
        click(browser, '[data-field="list"] button')
        click(browser, "#retry")
        browser.wait_text("#letter-said", "✓ Delivered", PATIENCE_S)
        click(browser, "#letter-close")
        assert r.read() == ["0", "1"]

        click(browser, PAUSE)
        for relay in r.relays:
            wait_status(relay, lambda status: status["paused_for_all"], "the pause")
        r.insert("2")
        browser.wait_text("#problems", "The pause holds for all relays", PATIENCE_S)
        assert r.read() == ["0", "1"]
        click(browser, PAUSE)
        wait_until(lambda: r.read() == ["0", "1", "2"], PATIENCE_S, "the last event", 0.1)
