"""The OpenTelemetry Collector's own receiver as a process on loopback, which Go builds."""

import json
import shutil
from pathlib import Path

from support import cleanup
from support.downloads.fetch import fetched, run
from support.process import start_server

_MODULE = "go.opentelemetry.io/collector/receiver/otlpreceiver@v0.165.0"
_SOURCE = Path(__file__).with_name("otlp_receiver") / "main.go"


def _build(folder):
    shutil.copy(_SOURCE, folder)
    run("go", "mod", "init", "otlp_receiver", cwd=folder)
    run("go", "get", _MODULE, cwd=folder)
    run("go", "build", "-mod=mod", "-buildvcs=false", "-gcflags=all=-N -l", cwd=folder)


def fetch():
    """The path of the program."""
    return fetched("otlp/receiver", _MODULE + _SOURCE.read_text(), _build) / "otlp_receiver"


class RealCollector:
    def __init__(self):
        program, address = fetch(), f"127.0.0.1:{cleanup.free_port()}"
        self.url = f"http://{address}"
        self._output = Path(cleanup.temporary_directory("outrider-collector-"), "output")
        self._process = start_server([str(program), address], str(self._output))
        cleanup.wait_until(lambda: "ready" in self._output.read_text(), 30, "the receiver")

    def spans(self):
        """The spans that it has accepted, as OTLP's JSON has them."""
        _ready, *lines, _unfinished = self._output.read_text().split("\n")
        return [
            span
            for line in lines
            for of_process in json.loads(line)["resourceSpans"]
            for of_scope in of_process["scopeSpans"]
            for span in of_scope["spans"]
        ]

    def close(self):
        self._process.kill()
        self._process.wait()
