"""Write outages through a KafkaProxy, and what a relay says about them."""

import contextlib
import json
import threading

from support.cleanup import wait_until
from support.proxies.kafka_proxy import Action


@contextlib.contextmanager
def scripted(proxy, script):
    """The proxy follows the script for the length of the block."""
    proxy.script = script
    try:
        yield
    finally:
        proxy.script = None


@contextlib.contextmanager
def blackholed(proxy):
    """Connections stay open and new ones are accepted, but no request gets through."""
    never = threading.Event()
    with scripted(proxy, lambda _request: Action(delay=never)):
        yield
    proxy.cut()


def status_of(relay, name=None):
    """One pipeline of /status: the named one, or the first."""
    code, body = relay.get("/status", timeout_s=20)
    assert code == 200, f"{body}\n{relay.log_text()[-3000:]}"
    return next(one for one in json.loads(body)["pipelines"] if name in (None, one["name"]))


def wait_status(relay, condition, what, name=None, timeout_s=30):
    """The pipeline's status, once it meets the condition."""

    def met():
        found = status_of(relay, name)
        return found if condition(found) else None

    try:
        return wait_until(met, timeout_s, what, 0.1)
    except TimeoutError as error:
        reason = status_of(relay, name)["reason"]
        raise AssertionError(f"{error}; it is: {reason}\n{relay.log_text()[-3000:]}") from None
