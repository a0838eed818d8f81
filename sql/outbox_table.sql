-- The outbox table in Outrider's own layout (a).
--
-- Who:   the owner of the application's schema, once, before the first event is written.
-- How:   psql -d app -f sql/outbox_table.sql [-v schema=public] [-v table=outbox] [-v polling=off]
-- Again: does nothing to a table that is there; it is never altered.
-- Cost:  one index entry a row (the primary key). By default Outrider reads the WAL and leaves
--        attempts and processed_at untouched. polling=on makes the table that it polls instead
--        (source.mode: polling): with the order of insertion, room for what a refused row needs,
--        and a partial index of the rows not yet processed, a second entry a row.
-- A row is published when its transaction commits; it may be deleted at once, even in the same
-- transaction. A NULL payload becomes a record with a null value (a tombstone).
-- With outbox.columns.headers: headers, each member of that JSON object becomes a record header.
\set ON_ERROR_STOP on
\if :{?schema} \else \set schema public \endif
\if :{?table} \else \set table outbox \endif
\if :{?polling} \else \set polling off \endif

SELECT format('CREATE SCHEMA IF NOT EXISTS %I', :'schema')
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = :'schema') \gexec

-- PostgreSQL 12 has no gen_random_uuid().
SELECT CASE WHEN to_regproc('gen_random_uuid') IS NOT NULL THEN 'gen_random_uuid()'
            ELSE 'md5(random()::text || random()::text || clock_timestamp()::text)::uuid'
       END AS new_id \gset

CREATE TABLE IF NOT EXISTS :"schema".:"table" (
  id             uuid        PRIMARY KEY DEFAULT :new_id,
  aggregate_type text        NOT NULL,
  aggregate_id   text        NOT NULL,
  event_type     text        NOT NULL,
  payload        jsonb,
  created_at     timestamptz NOT NULL DEFAULT now(),
  attempts       integer     NOT NULL DEFAULT 0,
  processed_at   timestamptz
\if :polling
  , number       bigint      GENERATED ALWAYS AS IDENTITY (CACHE 1)
  , retry_after  timestamptz
  , last_error   text
\endif
  , headers      jsonb
);

\if :polling
-- The second one holds the refused rows alone; a healthy row has no entry there.
SELECT format('CREATE INDEX IF NOT EXISTS %I ON %I.%I (%s) WHERE processed_at IS NULL%s',
              left(:'table', 55) || suffix, :'schema', :'table', columns, refused)
FROM (VALUES ('_pending', 'number', ''),
             ('_refused', 'aggregate_id', ' AND attempts > 0')) AS i(suffix, columns, refused)
\gexec

-- What was refused for good; the relay sets retry_after to infinity then.
SELECT format('CREATE OR REPLACE VIEW %I.%I AS SELECT * FROM %I.%I '
              'WHERE processed_at IS NULL AND attempts > 0 AND retry_after = ''infinity''',
              :'schema', left(:'table', 50) || '_dead_letters', :'schema', :'table') \gexec
\endif
