"""A pytest plugin for a scrambled relay: the tests read its output with the words put back.

Only what the tests read is translated, so the relay and its commands never see their own prose.
A test that reads by a way that `_reader` does not list sees the tokens.
"""

import http.client
import json
import subprocess
from pathlib import Path

import pytest

from support.debezium.take_over import TakeOver
from support.rigs.relay import Relay, binary
from support.scrambler import unscrambled

#: In the output of a test that has read scrambled words.
TRANSLATED = "words were put back"


def dictionary_of(program):
    return Path(f"{program}.words.json")


class _Reader:
    def __init__(self):
        self._words = json.loads(dictionary_of(binary()).read_text(encoding="ascii"))
        self.has_translated = False

    def plain(self, output):
        if isinstance(output, tuple):
            return tuple(map(self.plain, output))
        if isinstance(output, bytes):
            return self.plain(output.decode("latin-1")).encode("latin-1")
        if not isinstance(output, str):
            return output
        text = unscrambled(output, self._words)
        self.has_translated |= text != output
        return text

    def translating(self, method, applies=lambda _owner: True):
        def read(owner, *arguments, **options):
            output = method(owner, *arguments, **options)
            return self.plain(output) if applies(owner) else output

        return read


@pytest.fixture(scope="session", autouse=True)
def _reader():
    reader = _Reader()
    with pytest.MonkeyPatch.context() as patch:
        for owner, name, *applies in [
            (Relay, "log_text"),
            (TakeOver, "output"),
            (http.client.HTTPResponse, "read"),
            (subprocess.Popen, "communicate", lambda process: binary() in str(process.args)),
        ]:
            patch.setattr(owner, name, reader.translating(getattr(owner, name), *applies))
        yield reader


@pytest.fixture(autouse=True)
def _tell_of_translation(_reader):
    _reader.has_translated = False
    yield
    if _reader.has_translated:
        print(TRANSLATED)
