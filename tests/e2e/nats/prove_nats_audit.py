"""NATS: through kills, a partition and a full stream, each event is stored once, in order.

100,000 events on three nodes; the long form repeats it on each generation of the server.
"""

from audit import __main__ as audit
from support.downloads.nats_tools import GENERATIONS, asked_for


def prove(short):
    # Every generation is audited, so that a failure on one does not hide the others' results.
    generations = [asked_for() or "2.9"] if short else GENERATIONS
    codes = {generation: _audit(generation) for generation in generations}
    assert set(codes.values()) == {audit.HOLDS}, f"exit codes {codes}; see the tables"


def _audit(generation):
    words = ["--sink", "nats", "--nats", generation, "--faults", "24", "--plugin", "pgoutput"]
    return audit.main(words)
