"""The timers that keep a test from waiting for its relay.

A plain Rig or Relay, as audits, benchmarks and proofs make it, keeps the defaults.
"""

#: Receipts are written, and the slot is confirmed, once in this interval. The default is 1,000.
#: The rigs for the clean-up and for gaps take this one, because their tests wait for many rounds.
SHORT_TIMERS = {"source": {"watch_interval_ms": 100}}

#: The fixtures `rig` and `sink_rig` take this one, unless the test has the mark `default_timers`.
#: Each round costs the server several queries, and most of their tests wait for other things.
FIXTURE_TIMERS = {"source": {"watch_interval_ms": 250}}
