"""What the tests of the NATS sink share."""

import collections
import subprocess

from support.cleanup import wait_until
from support.rigs.relay import binary, environment
from support.servers.nats import PATIENCE_S

_LETTERS = "SELECT payload, code FROM outrider.dead_letters ORDER BY number"


def until(condition, what):
    return wait_until(condition, PATIENCE_S, what)


def start(r):
    return r.start(timeout_s=PATIENCE_S)


def outrider(r, *words, code=0):
    done = subprocess.run(
        [binary(), *words, "-c", r.relay.config_path],
        capture_output=True,
        text=True,
        timeout=4 * PATIENCE_S,
        env=environment(),
    )
    assert code in (None, done.returncode), done.stdout + done.stderr
    return done.stdout + done.stderr


def letters(r, count):
    """{the start of a payload: its error's code}"""
    rows = until(lambda: len(found := r.sql(_LETTERS)) >= count and found, f"{count} dead letters")
    return {bytes(payload).split(b" ")[0].decode(): code for payload, code in rows}


def wait_status(r, text):
    def says_so():
        assert r.relay.exit_code() is None, r.relay.log_text()
        return text in r.relay.get("/status", PATIENCE_S)[1]

    until(says_so, f"the status to say {text}")


def assert_each_once_in_order(r, count, keys):
    r.records(count)
    r.wait_confirmed()
    by_key = collections.defaultdict(list)
    for message in r.records():
        by_key[message.key].append(int(message.value.split(b" ")[0]))
    assert by_key == {
        f"k{key}": [n for n in range(1, count + 1) if n % keys == key] for key in range(keys)
    }
