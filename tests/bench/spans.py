"""A backlog in which every event is sampled, with spans and without.

The collector only counts the spans, because a real one would take a core from the relay.
"""

import contextlib
import dataclasses
import http.server
import threading

from bench.scenarios import Drain

#: Each span has this attribute once.
_MARK = b"messaging.operation.type"


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.batches.append(body.count(_MARK))
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")


@contextlib.contextmanager
def _counting_collector():
    """Gives its URL, and a list that gets the number of spans in each request."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), _Handler, False) as server:
        server.request_queue_size = 64
        server.server_bind()
        server.server_activate()
        server.batches = []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/v1/traces", server.batches
        finally:
            server.shutdown()


@dataclasses.dataclass(frozen=True)
class SampledDrain(Drain):
    """A contestant with `spans=on` also gives the share of its spans that have arrived."""

    def run(self, stage, contestant):
        if ("spans", "on") not in contestant.options:
            return super().run(stage, contestant)
        with _counting_collector() as (url, batches):
            options = (*contestant.options, ("collector", url))
            figures = super().run(stage, dataclasses.replace(contestant, options=options))
            return {**figures, "spans_per_event": sum(batches) / stage.rows}
