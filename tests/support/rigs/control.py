"""Commands to a running relay over its control socket, as an operator gives them.

socket_in() puts the relay's socket beside its other files, where a test can name it.
"""

import json
import subprocess

from support.rigs.relay import binary, environment

TIMEOUT_S = 120


def socket_in(relay):
    """Give the relay a control socket of its own, from its next start on."""
    relay.config["control"] = {"socket": relay.directory + "/relay.sock"}
    relay.write_config()


def command(relay, *words):
    """(exit code, JSON objects of standard output, standard error) of `outrider WORDS --json`."""
    done = subprocess.run([binary(), *words, "--json", "-c", relay.config_path],
                          capture_output=True, text=True, timeout=TIMEOUT_S, check=False,
                          env=environment())
    return done.returncode, [json.loads(line) for line in done.stdout.splitlines()], done.stderr


def obeyed(relay, *words):
    """The last JSON object of a command that has to end with exit code 0."""
    code, lines, errors = command(relay, *words)
    assert code == 0, f"outrider {' '.join(words)} ended with {code}: {errors}{lines}"
    return lines[-1] if lines else {}


def forget_position(relay, *flags):
    """The finished `outrider forget-position` for that relay's configuration."""
    return subprocess.run([binary(), "forget-position", *flags, "-c", relay.config_path],
                          capture_output=True, text=True, timeout=60, check=False,
                          env=environment())
