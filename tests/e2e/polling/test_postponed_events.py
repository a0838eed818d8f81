"""An event that a crash has sent early, and that is then postponed, takes effect when it is due."""

import yaml

from support.clients.inbox import EFFECTS, InboxConsumer
from support.rigs.quickstart import blocks

GUIDE = "docs/guides/scheduled-events.md"
#: The guide's handler runs in the transaction in which the inbox records the event.
SHOP = """
CREATE TABLE orders (id integer, state text, pay_by timestamptz);
CREATE TABLE cancellations (event_id text);
CREATE FUNCTION handle() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  {handler}
  IF FOUND THEN INSERT INTO cancellations VALUES (NEW.event_id); END IF;
  RETURN NULL;
END $$;
CREATE TRIGGER handle AFTER INSERT ON effects FOR EACH ROW EXECUTE FUNCTION handle();
GRANT SELECT, UPDATE ON orders TO {app};
INSERT INTO orders VALUES (42, 'unpaid', now() + interval '30 minutes');
"""
HANG_BEFORE_THE_MARK = """
CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN PERFORM pg_sleep(600); RETURN NEW; END $$;
CREATE TRIGGER hang BEFORE UPDATE OF processed_at ON scheduled_events
  FOR EACH ROW EXECUTE FUNCTION hang();
"""
HUNG = "FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'"


def let_pass(r, time):
    r.sql(
        "UPDATE orders SET pay_by = pay_by - %(time)s::interval;"
        " UPDATE scheduled_events SET due_at = due_at - %(time)s::interval",
        {"time": time},
    )


def test_an_event_that_was_sent_early_takes_effect_once_when_it_is_due(by_init, unique):
    (guide,) = yaml.safe_load(blocks(GUIDE, "Set-up", "yaml")[0])
    insert, postpone, _cancel = blocks(GUIDE, "Schedule, postpone and cancel", "sql")
    (handler,) = blocks(GUIDE, "The consumer checks its state", "sql")
    app = f"shop_{unique}"
    over = {"source": {"polling": guide["source"]["polling"]}, "outbox": guide["outbox"]}
    r = by_init(f"CREATE ROLE {app}", over=over, init=("--with", "inbox", "--app-role", app))
    r.sql(f"GRANT SELECT, UPDATE, DELETE ON scheduled_events TO {app}")
    r.sql(EFFECTS + SHOP.format(handler=handler, app=app) + HANG_BEFORE_THE_MARK)
    r.sql(f"SET LOCAL ROLE {app}; {insert}")

    let_pass(r, "30 minutes")
    r.start().until(f"SELECT count(*) {HUNG}", [(1,)])
    r.relay.kill()
    r.sql(f"SELECT pg_terminate_backend(pid) {HUNG}")
    r.sql("DROP TRIGGER hang ON scheduled_events")
    r.sql(f"SET LOCAL ROLE {app}; UPDATE orders SET pay_by = now() + interval '1 hour'; {postpone}")

    r.start()
    with InboxConsumer(r.cluster.dsn(r.dbname), r.kafka.bootstrap_servers, r.topic, consumer=app):
        r.until("SELECT count(*) FROM effects", [(1,)])
        assert r.sql("SELECT state FROM orders") == [("unpaid",)]
        let_pass(r, "1 hour")
        r.until("SELECT state FROM orders", [("cancelled",)])
        r.drained("scheduled_events")
    assert r.sql("TABLE cancellations") == r.sql("SELECT id::text FROM scheduled_events")
    assert len(r.records(2)) == 2
    verified = r.outrider("verify")
    assert verified.returncode == 0, verified.stdout + verified.stderr
