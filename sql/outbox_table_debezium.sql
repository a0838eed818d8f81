-- The outbox table in the layout of Debezium's outbox event router.
--
-- Who:   the owner of the application's schema, once, before the first event is written.
-- How:   psql -d app -f sql/outbox_table_debezium.sql [-v schema=public] [-v table=outbox]
-- Again: does nothing to a table that is there; it is never altered.
-- Cost:  one index entry a row (the primary key).
-- An existing table of that layout needs nothing from here.
\set ON_ERROR_STOP on
\if :{?schema} \else \set schema public \endif
\if :{?table} \else \set table outbox \endif

-- The rest is one DO block, which gets psql's variables in `given`.
SELECT pg_catalog.concat('DO ', pg_catalog.quote_literal(pg_catalog.concat(
  'DECLARE given CONSTANT jsonb := ', pg_catalog.quote_literal(pg_catalog.jsonb_build_object(
    'schema', :'schema', 'table', :'table')), ';', $install$
  schema_name CONSTANT text := given ->> 'schema';
  -- The id is a UUIDv7, which keeps the writes to its index together. Built-in functions make it, so
  -- that an INSERT needs no further grant. PostgreSQL 12 has no gen_random_uuid(), and random ids.
  new_id CONSTANT text := CASE WHEN to_regproc('gen_random_uuid') IS NOT NULL
    THEN 'concat(lpad(to_hex((date_part(''epoch'', clock_timestamp()) * 1000)::bigint), '
         '12, ''0''), ''7'', substr(gen_random_uuid()::text, 16))::uuid'
    ELSE 'md5(random()::text || random()::text || clock_timestamp()::text)::uuid' END;
BEGIN
IF NOT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = schema_name::name) THEN
  EXECUTE format('CREATE SCHEMA IF NOT EXISTS %I', schema_name);
END IF;

EXECUTE format($table$
CREATE TABLE IF NOT EXISTS %I.%I (
  id            uuid         PRIMARY KEY DEFAULT %s,
  aggregatetype varchar(255) NOT NULL,
  aggregateid   varchar(255) NOT NULL,
  type          varchar(255) NOT NULL,
  payload       jsonb
)$table$, schema_name, given ->> 'table', new_id);
END
$install$))) \gexec
