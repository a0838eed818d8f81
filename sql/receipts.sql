-- Receipts: which outbox rows each pipeline has sent, and exactly how far its slot was confirmed.
-- The clean-up deletes a row only against its receipts, and a row without one is reported.
--
-- Who:   a superuser, or a role with CREATE on the database; once, in the source database.
--        "outrider init" does it. Not needed for polling.
-- How:   psql -d app -f sql/receipts.sql [-v role=outrider_relay]
--        Then grant the role SELECT on the outbox tables, and set delivery.receipts: on.
-- Again: adds what is missing, keeps the receipts. Run it again after the role was made.
-- Cost:  one transaction for each 100 events or each second, with 8 bytes an event. An idle pipeline
--        updates one row every ten seconds.
\set ON_ERROR_STOP on
\if :{?role} \else \set role outrider_relay \endif

BEGIN;

SELECT 'CREATE SCHEMA outrider'
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = 'outrider') \gexec

-- begin of objects
-- One row for each pipeline that keeps receipts.
CREATE TABLE IF NOT EXISTS outrider.receipt_pipelines (
  slot      text    PRIMARY KEY,
  format    integer NOT NULL DEFAULT 1,
  selection bigint,                        -- a digest of its tables and filter
  writers   text[]  NOT NULL DEFAULT '{}', -- the first is the relay that may store the position;
                                           -- "lost" or "replaced" tells of a lost slot
  system_id text,
  timeline  bigint,
  position  pg_lsn,                        -- NULL: the receipts begin anew at the next start
  slot_kind text                           -- its plugin, and "failover" for a failover slot
);

-- One row for each outbox table of such a pipeline. A "second" is a row's time, in whole seconds
-- since 1970. A second row, whose slot ends in "/verified", has the table's verified point as its
-- definition. One such row, without a table, has the pipeline's table patterns. A row whose slot
-- ends in "/owner" stands in for outrider.owners, where that table is missing.
CREATE TABLE IF NOT EXISTS outrider.receipt_tables (
  slot           text NOT NULL,
  outbox         text NOT NULL,
  table_oid      oid,
  definition     text,   -- JSON: the key, the time column and the filter; NULL: no receipts
  first_second   bigint, -- older rows predate the receipts; NULL: the receipts have not begun
  floor_second   bigint, -- older rows are checked only by the audit, and never sent unasked
  cleaned_second bigint, -- the newest row that a clean-up has deleted
  renamed_from   text,   -- the receipts are still stored under that name
  audit_after    timestamptz,
  absent_since   timestamptz,
  earlier_until  pg_lsn, -- the earlier rows were committed before it; NULL: there are none
  PRIMARY KEY (slot, outbox)
);

-- One row for the events of one table and second that were settled together. The kinds:
--   s  sent, or stored as a dead letter
--   f  the same, but read from a former run of the server, so a failover may have lost the row
--   a  its loss was accepted
--   e  an earlier row, which was there when the receipts began
--   m  a marker without hashes, one for each pipeline; if it is gone, receipts were lost
CREATE TABLE IF NOT EXISTS outrider.receipts (
  second     bigint      NOT NULL,
  written_at timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
  slot       text        COLLATE "C" NOT NULL,
  outbox     text        COLLATE "C" NOT NULL,
  kind       "char"      NOT NULL,
  hashes     bigint[]    NOT NULL, -- of each row's primary key and time
  PRIMARY KEY (slot, outbox, second, written_at)
);
-- end of objects

SELECT format(statement, :'role')
FROM (VALUES ('GRANT USAGE ON SCHEMA outrider TO %I'),
             ('GRANT SELECT, INSERT, UPDATE, DELETE ON outrider.receipt_pipelines, '
              'outrider.receipt_tables, outrider.receipts TO %I')) AS grants(statement)
WHERE EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = :'role') \gexec

COMMIT;
