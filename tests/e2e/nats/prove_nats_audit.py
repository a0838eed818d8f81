"""NATS: through kills, a partition and a full stream, each event is stored once, in order.

100,000 events on three nodes; the long form repeats it on each generation of the server.
"""

from audit import __main__ as audit
from support.downloads.nats_tools import GENERATIONS, asked_for


def prove(short):
    for generation in [asked_for() or "2.9"] if short else GENERATIONS:
        words = ["--sink", "nats", "--nats", generation, "--faults", "24", "--plugin", "pgoutput"]
        code = audit.main(words)
        assert code == audit.HOLDS, f"exit code {code} on {generation}; see the table"
