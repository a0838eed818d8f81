"""The second pipeline of a set-up's file: scheduled events, as their guide has them.

`init` makes its table, or the application has one whose due time is its own local time. Then the
pipeline names neither that column nor its zone, and has to follow the hints of `init`.
"""

import yaml

from support.cleanup import wait_until
from support.rigs.matrix_tables import POLLING_COLUMNS, quoted
from support.rigs.quickstart import blocks

GUIDE = "docs/guides/scheduled-events.md"
TABLE = "scheduled_events"
#: The shortest distance between two zones of the matrix is far longer.
LATER = "20 minutes"

_OWN_TABLE = f"""CREATE TABLE {TABLE} (
  id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregate_type text, aggregate_id text,
  event_type text, payload jsonb, headers jsonb, created_at timestamptz NOT NULL DEFAULT now(),
  number bigserial, {", ".join(POLLING_COLUMNS)}, available_at timestamp NOT NULL DEFAULT now())"""


class Schedule:
    def __init__(self, site):
        self._site = site
        self.topic = f"{site.topic}-scheduled"
        self._due_times = {}
        self._arrived = []
        site.destination.declare(self.topic)
        (self.pipeline,) = yaml.safe_load(blocks(GUIDE, "Set-up", "yaml")[0])
        del self.pipeline["kafka"]
        self.pipeline |= {"route": {"topic": self.topic}, **site.sink_section(self.topic)}
        source = self.pipeline["source"]
        source["slot"] = f"{site.slot}_scheduled"
        source["polling"]["hold_max_ms"] = 120_000
        self._column = source["polling"]["due_column"]
        if site.setup.second == "scheduled_zoneless":
            site.sql_as(site.owner, _OWN_TABLE)
            del source["polling"]["due_column"]
            self._column = "available_at"

    def close(self):
        self._site.destination.delete(self.topic)

    def write(self):
        """Three events of one key, of which the first two are due later than the third."""
        site = self._site
        site.sql(f"GRANT SELECT ON {TABLE} TO {quoted(site.app)}")
        for delay in (LATER, "1 second", None):
            number = len(self._due_times)
            time = f"now() + interval '{delay}'" if delay else "DEFAULT"
            ((self._due_times[number],),) = site.sql_as(
                site.app,
                f"INSERT INTO {TABLE} (aggregate_type, aggregate_id, event_type, payload,"
                f" {self._column}) VALUES ('order', 'k', 'due', '{number}', {time})"
                f" RETURNING now() + interval '{delay or 0}'",
            )

    def expect_on_time(self, patience_s):
        """Each event arrives once, and not before it is due by the server's clock."""
        soon = {number for number in self._due_times if number % 3}

        def have_arrived():
            fresh = [int(each.value) for each in self._site.destination.take(self.topic)]
            ((now,),) = self._site.sql("SELECT clock_timestamp()")
            early = [number for number in fresh if self._due_times[number] > now]
            assert not early, f"events {early} have arrived before they were due"
            self._arrived += fresh
            return soon <= set(self._arrived)

        wait_until(have_arrived, patience_s, "the scheduled events", 0.1)
        assert sorted(self._arrived) == sorted(soon)
        sent = f"SELECT payload, processed_at FROM {TABLE} WHERE processed_at IS NOT NULL"
        assert all(at >= self._due_times[number] for number, at in self._site.sql(sent))
