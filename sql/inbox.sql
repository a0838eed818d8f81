-- The inbox of a consumer: which events it has processed, so that a repeated record does nothing.
--
-- Who:   a role with CREATE on the database of the consumer; once for all consumers in it.
-- How:   psql -d app -f sql/inbox.sql [-v app=ROLE], where ROLE is what the consumer connects as
-- Again: adds what is missing, keeps the ids. Run it again for another role.
-- Cost:  a row of about 100 bytes and two index entries for each event and consumer, until pruned.
-- For each record, in any language:
--   BEGIN;
--   INSERT INTO outrider.processed_events (event_id, consumer)  -- the record's header "id"
--     VALUES ('…', 'emails') ON CONFLICT DO NOTHING;
--   -- No row inserted: the event is known, ROLLBACK. Else do the work, in this same transaction:
--   INSERT INTO mails …;
--   COMMIT;
-- and only then commit the record's offset to Kafka. C++ has outrider/client/inbox.h for all of it.
--
-- Pruning, once a day: CALL outrider.prune_processed_events('30 days');
-- An id has to be kept for longer than its record can come again: longer than the topic's
-- retention, an outage of the relay, and the time in which somebody sends dead letters once more.
\set ON_ERROR_STOP on

SELECT 'CREATE SCHEMA outrider'
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = 'outrider') \gexec

-- Collation "C": an upgrade of the system's own would put the index, and so uniqueness, at risk.
CREATE TABLE IF NOT EXISTS outrider.processed_events (
  event_id     text        COLLATE "C" NOT NULL,
  consumer     text        COLLATE "C" NOT NULL,
  processed_at timestamptz NOT NULL DEFAULT now(),
  PRIMARY KEY (event_id, consumer)
);

CREATE INDEX IF NOT EXISTS processed_events_age ON outrider.processed_events (processed_at);

CREATE OR REPLACE PROCEDURE outrider.prune_processed_events(
  keep  interval,
  batch integer DEFAULT 10000
)
LANGUAGE plpgsql AS $procedure$
DECLARE
  oldest timestamptz := now() - keep;
BEGIN
  IF oldest IS NULL OR oldest > now() OR batch IS NULL OR batch < 1 THEN
    RAISE EXCEPTION 'pruning needs a time to keep ids for, and batches of at least one'
      USING ERRCODE = 'invalid_parameter_value';
  END IF;
  LOOP
    DELETE FROM outrider.processed_events WHERE ctid = ANY (ARRAY(
      SELECT ctid FROM outrider.processed_events
      WHERE processed_at < oldest ORDER BY processed_at LIMIT batch));
    EXIT WHEN NOT FOUND;
    COMMIT;
  END LOOP;
END
$procedure$;

\if :{?app}
GRANT USAGE ON SCHEMA outrider TO :"app";
GRANT SELECT, INSERT, DELETE ON outrider.processed_events TO :"app";
\endif
