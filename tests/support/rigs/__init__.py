"""The relay under test, and ready-made set-ups of database, relay and broker."""
