-- The table of outbox_table.sql, partitioned by day (UTC), so that old days are dropped whole.
--
-- Who:   the owner of the application's schema, once; again whenever days ahead are wanted.
-- How:   psql -d app -f sql/outbox_table_partitioned.sql [-v schema=public] [-v table=outbox]
--        [-v days_ahead=7] [-v time_column=created_at]
-- Again: adds the days that are missing from today on. A day of which the default partition holds
--        rows already is left out (they would have to be moved first).
-- Cost:  two index entries a row (time and key; the key's created_at is what PostgreSQL demands of a
--        partitioned table, so uniqueness of id alone is not checked by the database). Adding a
--        partition scans the default partition under a lock: keep that one empty by running in time.
-- The default partition catches rows of days that nobody made, so that no insert ever fails.
-- created_at must not change: an UPDATE that moves a row to another partition is written to the WAL
-- as a delete and an insert, and the insert would be published again. A trigger refuses it.
\set ON_ERROR_STOP on
\if :{?schema} \else \set schema public \endif
\if :{?table} \else \set table outbox \endif
\if :{?days_ahead} \else \set days_ahead 7 \endif
\if :{?time_column} \else \set time_column created_at \endif

SELECT format('CREATE SCHEMA IF NOT EXISTS %I', :'schema')
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = :'schema') \gexec

-- The id is a UUIDv7, which keeps the writes to its index together. Built-in functions make it, so
-- that an INSERT needs no further grant. PostgreSQL 12 has no gen_random_uuid(), and random ids.
SELECT CASE WHEN to_regproc('gen_random_uuid') IS NOT NULL
            THEN 'concat(lpad(to_hex((date_part(''epoch'', clock_timestamp()) * 1000)::bigint), '
                 '12, ''0''), ''7'', substr(gen_random_uuid()::text, 16))::uuid'
            ELSE 'md5(random()::text || random()::text || clock_timestamp()::text)::uuid'
       END AS new_id \gset

SELECT to_regclass(format('%I.%I', :'schema', :'table')) IS NULL AS is_new \gset

CREATE TABLE IF NOT EXISTS :"schema".:"table" (
  id             uuid        NOT NULL DEFAULT :new_id,
  aggregate_type text        NOT NULL,
  aggregate_id   text        NOT NULL,
  event_type     text        NOT NULL,
  payload        jsonb,
  :"time_column" timestamptz NOT NULL DEFAULT now(),
  attempts       integer     NOT NULL DEFAULT 0,
  processed_at   timestamptz,
  headers        jsonb,
  PRIMARY KEY (id, :"time_column")
) PARTITION BY RANGE (:"time_column");

\if :is_new
-- The order of insertion. Before PostgreSQL 17 an identity would not serve an INSERT into a partition.
ALTER TABLE :"schema".:"table" ADD COLUMN number bigserial;
ALTER TABLE :"schema".:"table" ALTER COLUMN number DROP NOT NULL;
SELECT format('GRANT USAGE ON SEQUENCE %s TO PUBLIC',
              pg_get_serial_sequence(format('%I.%I', :'schema', :'table'), 'number')) \gexec
-- Receipts and the clean-up find rows by their time.
CREATE INDEX ON :"schema".:"table" (:"time_column");
\endif

CREATE OR REPLACE FUNCTION :"schema".outrider_refuse_created_at_change() RETURNS trigger
LANGUAGE plpgsql AS $function$
BEGIN
  RAISE EXCEPTION 'created_at of an outbox row must not change'
    USING ERRCODE = 'integrity_constraint_violation',
          HINT = 'it is the partition key; a moved row would be published again';
END
$function$;

SELECT format('CREATE TRIGGER outrider_created_at_is_fixed BEFORE UPDATE ON %I.%I FOR EACH ROW '
              'WHEN (OLD.%I IS DISTINCT FROM NEW.%I) '
              'EXECUTE FUNCTION %I.outrider_refuse_created_at_change()',
              :'schema', :'table', :'time_column', :'time_column', :'schema')
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_trigger
                  WHERE tgname = 'outrider_created_at_is_fixed'
                    AND tgrelid = format('%I.%I', :'schema', :'table')::regclass)
  -- PostgreSQL 12 has no such triggers on partitioned tables, and is polled only.
  AND current_setting('server_version_num')::integer >= 130000 \gexec

-- The names made of `base` and `suffix`. The first is the one to use: where it would exceed 63 bytes,
-- a digest replaces the end of `base`. The others are those that earlier releases made. Each script
-- that needs this expression has the same text, and the program reads it from outbox_table.sql.
SELECT $derived_names$(
  SELECT (array_agg(stem || digest || suffix ORDER BY kept DESC)
            FILTER (WHERE octet_length(stem || digest || suffix) <= 63))[1]
         || array_agg(stem || suffix)
            FILTER (WHERE kept >= 50 OR octet_length(convert_to(stem, 'UTF8')) = 50)
  FROM generate_series(0, 63) AS kept, left(base, kept) AS stem,
       concat(CASE WHEN stem <> base
         THEN '_' || left(encode(sha256(convert_to(base, 'UTF8')), 'hex'), 8) END) AS digest
  WHERE CASE getdatabaseencoding() WHEN 'SQL_ASCII'  -- It would cut within a character.
    THEN ascii(substr(base, kept + 1)) NOT BETWEEN 128 AND 191 ELSE true END
)::name[]$derived_names$ AS derived_names \gset

SELECT format('CREATE TABLE IF NOT EXISTS %I.%I PARTITION OF %I.%I DEFAULT',
              :'schema', (:derived_names)[1], :'schema', :'table')
FROM (VALUES (:'table', '_default')) AS given(base, suffix)
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_partitioned_table
                  WHERE partrelid = format('%I.%I', :'schema', :'table')::regclass
                    AND partdefid <> 0) \gexec

SELECT format('%I.%I', n.nspname, c.relname) AS default_partition
FROM pg_catalog.pg_partitioned_table p
JOIN pg_catalog.pg_class c ON c.oid = p.partdefid
JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
WHERE p.partrelid = format('%I.%I', :'schema', :'table')::regclass \gset

SELECT format('CREATE TABLE IF NOT EXISTS %I.%I PARTITION OF %I.%I '
              'FOR VALUES FROM (%L) TO (%L)',
              :'schema', (:derived_names)[1], :'schema', :'table',
              to_char(day, 'YYYY-MM-DD 00:00:00+00'),
              to_char(day + interval '1 day', 'YYYY-MM-DD 00:00:00+00'))
FROM generate_series(date_trunc('day', now() AT TIME ZONE 'UTC'),
                     date_trunc('day', now() AT TIME ZONE 'UTC')
                       + :'days_ahead'::integer * interval '1 day',
                     interval '1 day') AS day,
     LATERAL (VALUES (:'table', to_char(day, '_YYYYMMDD'))) AS given(base, suffix)
WHERE NOT EXISTS (SELECT FROM :default_partition
                  WHERE :"time_column" >= day AT TIME ZONE 'UTC'
                    AND :"time_column" < (day + interval '1 day') AT TIME ZONE 'UTC')
  -- A day that is there may have another name, as from an earlier release.
  AND NOT EXISTS (SELECT FROM pg_catalog.pg_inherits JOIN pg_catalog.pg_class c ON c.oid = inhrelid
                  WHERE inhparent = format('%I.%I', :'schema', :'table')::regclass
                    AND split_part(pg_get_expr(relpartbound, c.oid), '''', 2)
                        IN ((day AT TIME ZONE 'UTC')::text, day::text, day::date::text)) \gexec
