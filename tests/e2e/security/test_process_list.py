"""No secret that is given on the command line stays in the process list.

The command waits for its file, a pipe, so that it can be looked at before it connects to anything.
"""

import contextlib
import os
import re
import subprocess
from pathlib import Path

import pytest

from support.cleanup import wait_until
from support.paths import CHECKOUT
from support.rigs.relay import binary, environment

SECRET = "not-for-others"
PUBLIC = ["--set", "log.level=debug", "--set=pipelines.0.source.slot=orders"]


def listed(folder, command, *words):
    """The words that every user of the machine can see."""
    pipe = folder / "outrider.yaml"
    os.mkfifo(pipe)

    def opened():
        with contextlib.suppress(OSError):  # Fails until the command has opened its end.
            return os.open(pipe, os.O_WRONLY | os.O_NONBLOCK)

    words = [binary(), command, "-c", pipe, *words, *PUBLIC]
    with subprocess.Popen(words, env=environment()) as process:
        try:
            end = wait_until(opened, 30, "the command to open its file")
            seen = Path(f"/proc/{process.pid}/cmdline").read_text().split("\0")[:-1]
        finally:
            process.kill()
    os.close(end)
    assert seen[-len(PUBLIC) :] == PUBLIC and str(pipe) in seen
    return seen


def documented_options():
    """(path, type, default) of each option, as the reference has it."""
    page = (CHECKOUT / "docs/reference/configuration.md").read_text(encoding="utf-8")
    for section, table in re.findall(r"^### (.*?)\n(.*?)(?=^#|\Z)", page, flags=re.M | re.S):
        prefix = section.strip("`") + "." if section.startswith("`") else ""
        for key, kind, default in re.findall(
            r"^\| `(\w+)` \| (.*?) \| (.*?) \|", table, flags=re.M
        ):
            yield prefix + key, kind, default
    advanced = page.partition("\n## Advanced options\n")[2]
    for key, kind, default in re.findall(r"^\| `(\S+)` \| (.*?) \| (.*?) \|", advanced, flags=re.M):
        yield "pipelines[]." + key, kind, default


def secret_overrides():
    for path, kind, _default in documented_options():
        path = path.replace("[]", ".0")
        section, _, key = path.rpartition(".")
        if kind.startswith("map"):
            yield f"{path}.some.password={SECRET}"
            yield f"{path}={{some.password: {SECRET}}}"
        elif kind.startswith("secret"):
            yield f"{path}={SECRET}"
            yield f"{path.replace('.0', '[0]')}={SECRET}"
            yield f"{section}={{{key}: {SECRET}}}"


@pytest.mark.parametrize("form", ["--set {}", "--set={}", "--set log.format=json {}"])
def test_secret_options_are_masked(tmp_path, form):
    overrides = list(secret_overrides())
    assert f"http.token={SECRET}" in overrides
    words = [word.replace("{}", override) for override in overrides for word in form.split()]
    assert [word for word in listed(tmp_path, "run", *words) if SECRET in word] == []


@pytest.mark.parametrize("form", ["--dsn {}", "--dsn={}"])
@pytest.mark.parametrize("command", ["init", "teardown"])
def test_a_connection_string_is_masked(tmp_path, command, form):
    words = [word.format(f"host=127.0.0.1 port=1 password={SECRET}") for word in form.split()]
    assert [word for word in listed(tmp_path, command, *words) if SECRET in word] == []
