"""NATS: through kills, a partition and a full stream, each event is stored once, in order.

100,000 events on three nodes; the long form repeats it on each supported generation of the server.
"""

from audit import __main__ as audit
from support.downloads.nats_tools import CLUSTER_GENERATIONS, for_clusters


def prove(short):
    # Every generation is audited, so that a failure on one does not hide the others' results.
    generations = [for_clusters()] if short else CLUSTER_GENERATIONS
    codes = {generation: _audit(generation) for generation in generations}
    assert set(codes.values()) == {audit.HOLDS}, f"exit codes {codes}; see the tables"


def _audit(generation):
    words = ["--sink", "nats", "--nats", generation, "--faults", "24", "--plugin", "pgoutput"]
    return audit.main(words)
