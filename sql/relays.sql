-- What the relays of a pipeline share: a pause, the active relay's address and gaps, which dead
-- letters were discarded, a standby relay's commands, and whose a slot or a polled table is. A
-- pipeline runs without these tables, but "outrider pause --keep" is then refused, a standby passes
-- no command on, a replay of the WAL can bring back a discarded event, and a second pipeline on its
-- slot or table may go unnoticed.
--
-- Who:   a superuser, or a role with CREATE on the database; once, in the source database and in the
--        one that dead_letters.dsn names. "outrider init" does it.
-- How:   psql -d app -f sql/relays.sql [-v role=outrider_relay]
-- Again: adds what is missing, keeps the rows. Run it again after the role was made.
-- Cost:  a row for each pause, discard, slot and polled table. No write depends on the number of
--        events.
\set ON_ERROR_STOP on
\if :{?role} \else \set role outrider_relay \endif

BEGIN;

SELECT 'CREATE SCHEMA outrider'
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = 'outrider') \gexec

-- begin of objects
CREATE TABLE IF NOT EXISTS outrider.pauses (
  slot      text        PRIMARY KEY,
  paused_at timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp()
);

-- A row names a discarded event by its id and its place in the WAL, and has no payload. A polled
-- row has no such place, and gets an empty system_id.
CREATE TABLE IF NOT EXISTS outrider.discards (
  system_id            text        NOT NULL,
  slot                 text        NOT NULL,
  commit_lsn           pg_lsn      NOT NULL,
  index_in_transaction bigint      NOT NULL,
  commit_time          timestamptz NOT NULL,
  event_id             bytea       NOT NULL,
  discarded_at         timestamptz NOT NULL DEFAULT pg_catalog.now(),
  table_name           bytea,
  sent_at              timestamptz, -- when "outrider republish" delivered the event all the same
  PRIMARY KEY (system_id, slot, commit_lsn, index_in_transaction, commit_time)
);
-- Even with IF NOT EXISTS, ALTER TABLE would first lock the table.
DO $columns$
BEGIN
  IF NOT EXISTS (SELECT FROM pg_catalog.pg_attribute
                 WHERE attrelid = 'outrider.discards'::regclass AND attname = 'sent_at') THEN
    ALTER TABLE outrider.discards ADD table_name bytea, ADD sent_at timestamptz;
  END IF;
END
$columns$;

-- A row counts only while its WAL sender holds the slot, so it need not survive a crash.
CREATE UNLOGGED TABLE IF NOT EXISTS outrider.active_relays (
  slot          text    PRIMARY KEY,
  walsender_pid integer NOT NULL,
  address       text    NOT NULL,
  paused_at     timestamptz,          -- the pause that the relay has obeyed
  gaps          text,                 -- NULL: it has not read the checkpoint yet
  has_receipts  boolean NOT NULL
);
-- The database owner's pg_dump reads this table too.
GRANT SELECT ON outrider.active_relays TO PUBLIC;

-- A command that a standby relay passes on to the active one. The standby deletes it when it ends.
CREATE TABLE IF NOT EXISTS outrider.requests (
  id         text        PRIMARY KEY,
  slot       text        NOT NULL,
  request    bytea       NOT NULL, -- a line of the control protocol, as is the answer
  expires_at timestamptz NOT NULL, -- no relay takes it later
  taken_by   integer,              -- the WAL sender of the relay that carries it out
  answer     bytea,
  is_done    boolean     NOT NULL DEFAULT false
);

-- The pipeline that has last read a slot, or polled a table. Any other is refused.
CREATE TABLE IF NOT EXISTS outrider.owners (
  kind    text NOT NULL, -- slot or table
  name    text NOT NULL,
  profile text,          -- JSON; set it to NULL to let the next pipeline become the owner
  PRIMARY KEY (kind, name)
);
-- end of objects

SELECT format(statement, :'role')
FROM (VALUES ('GRANT USAGE ON SCHEMA outrider TO %I'),
             ('GRANT SELECT, INSERT, UPDATE, DELETE ON outrider.pauses, outrider.discards, '
              'outrider.active_relays, outrider.requests, outrider.owners TO %I'))
  AS grants(statement)
WHERE EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = :'role') \gexec

COMMIT;
