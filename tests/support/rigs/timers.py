"""The timers that keep a test from waiting for its relay.

The fixtures `rig` and `sink_rig` give them to each relay, unless the test has the mark
`default_timers`. So do the rigs for the clean-up and for gaps. A plain Rig or Relay, as audits,
benchmarks and proofs make it, keeps the defaults.
"""

#: Receipts are written, and the slot is confirmed, once in this interval. The default is 1,000.
SHORT_TIMERS = {"source": {"watch_interval_ms": 100}}
