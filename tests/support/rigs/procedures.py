"""The manual's procedures on an outbox table, taken from its pages for a rig."""

import re
import subprocess
from pathlib import Path

from support.rigs.published import plain
from support.rigs.quickstart import blocks
from support.rigs.receipts import INDEX

_MIGRATIONS = Path(__file__).resolve().parents[3] / "docs/guides/schema-changes.md"

BY_TIME = f"""{plain().replace("(id, part)", "(id, created_at)")} PARTITION BY RANGE (created_at);
CREATE TABLE past PARTITION OF outbox FOR VALUES FROM ('2020-01-01') TO ('2020-01-02');
CREATE TABLE present PARTITION OF outbox FOR VALUES FROM ('2020-01-02') TO ('2999-01-01');
CREATE TABLE others PARTITION OF outbox DEFAULT; {INDEX}"""


def swap_sql(r):
    """The manual's swap without its BEGIN and COMMIT, and with the grants that it asks for."""
    sql = re.search(r"Swap the table.*?BEGIN;(.*?)COMMIT;", _MIGRATIONS.read_text(), re.S)[1]
    if r.pipeline["source"]["plugin"] == "wal2json":
        sql = re.sub("ALTER PUBLICATION.*", "", sql)
    sql = sql.replace("PUBLICATION outrider", f"PUBLICATION {r.slot}")
    return f"{sql} GRANT SELECT, DELETE ON outbox TO {r.slot}"


def partition(r):
    (script,) = blocks("docs/guides/schema-changes.md", "Partitioning an existing outbox", "sql")
    script = script.replace("outrider_relay", r.slot)
    published = r.sql("SELECT pubname FROM pg_publication")
    own = f"ALTER PUBLICATION {published[0][0]}" if published else "--"
    script = script.replace("ALTER PUBLICATION outrider", own)
    psql = [f"{r.cluster.bin_dir}/psql", "-Xq", r.cluster.dsn(r.dbname)]
    subprocess.run(psql, input=script, text=True, check=True, timeout=120)
