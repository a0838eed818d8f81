"""Log messages that several tests look for and that no error code identifies.

Tests that expect a message and tests that forbid it share its name, so rewording the message cannot
make the latter pass unnoticed.
"""

CATALOGUE_CHANGED = "the catalogue changed"
DELAYED = "decoding a large transaction"
FROZEN = "this process was frozen"
GAP_POSSIBLE = "cannot rule out missing rows"
GAP_FOUND = "rows are missing"
PIPELINE_STOPS = "pipeline stops"
RELOAD_REFUSED = "the reload was refused"
SLOT_HELD = "held by another"
SNAPSHOT_END = "all rows that are older than the slot are published"
STALL_BEGAN = "pipeline is stalled"
STALL_ENDED = "pipeline is no longer stalled"
STREAM_RESUMED = "stream resumed"
