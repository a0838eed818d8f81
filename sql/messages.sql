-- Functions for an outbox without a table: an event is a message in the log, and nothing is stored.
--
-- Who:   a superuser, or a role with CREATE on the database; once, in the source database.
-- How:   psql -d app -f sql/messages.sql [-v app=ROLE], where ROLE is what the application connects as
-- Again: replaces the functions; run it again for another role.
-- Cost:  none. An event costs its text in the WAL: no row, no index, nothing to delete.
-- The relay takes them with outbox.messages.prefixes: [outrider]. In the transaction that they tell of:
--   SELECT outrider.emit_message('OrderPlaced', '17', '{"total": 4990}', headers => '{"tenant": "a"}');
--   SELECT outrider.annotate('{"actor": "anna"}');  -- a header for all later events of the transaction
\set ON_ERROR_STOP on

SELECT 'CREATE SCHEMA outrider'
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = 'outrider') \gexec

-- PostgreSQL 12 has no gen_random_uuid().
SELECT CASE WHEN to_regproc('gen_random_uuid') IS NOT NULL THEN 'gen_random_uuid()'
            ELSE 'md5(random()::text || random()::text || clock_timestamp()::text)::uuid'
       END AS new_id \gset

-- begin of objects
CREATE OR REPLACE FUNCTION outrider.emit_message(
  event_type     text,
  aggregate_id   text,
  payload        jsonb,
  headers        jsonb DEFAULT NULL,
  aggregate_type text  DEFAULT NULL,
  id             uuid  DEFAULT :new_id
) RETURNS uuid
LANGUAGE plpgsql AS $function$
BEGIN
  IF headers IN ('[]', 'null', '""', '"{}"', '"[]"', '"null"') THEN
    headers := NULL;  -- Some encoders write an empty map so.
  END IF;
  IF event_type IS NULL OR id IS NULL OR jsonb_typeof(headers) <> 'object' OR headers ? 'id' THEN
    RAISE EXCEPTION 'an event needs a type, an id, and headers that are an object without "id"'
      USING ERRCODE = 'invalid_parameter_value';
  END IF;
  PERFORM pg_logical_emit_message(true, 'outrider', convert_to(json_build_object(
    'id', id, 'event_type', event_type, 'aggregate_type', aggregate_type,
    'aggregate_id', aggregate_id, 'payload', payload::text, 'headers', headers)::text, 'UTF8'));
  RETURN id;
END
$function$;

-- Integer and UUID keys. An untyped argument still goes to the text version, which PostgreSQL
-- prefers. Each integer type has its own version, so that no implicit cast makes a call ambiguous.
DO $overloads$
DECLARE
  key_type text;
BEGIN
  FOREACH key_type IN ARRAY ARRAY['smallint', 'integer', 'bigint', 'uuid'] LOOP
    EXECUTE format(
      'CREATE OR REPLACE FUNCTION outrider.emit_message(%s) RETURNS uuid LANGUAGE sql AS %L',
      regexp_replace(pg_get_function_arguments(
                       'outrider.emit_message(text, text, jsonb, jsonb, text, uuid)'::regprocedure),
                     ',[^,]*', ', aggregate_id ' || key_type),
      'SELECT outrider.emit_message($1, $2::text, $3, $4, $5, $6)');
  END LOOP;
END
$overloads$;

CREATE OR REPLACE FUNCTION outrider.annotate(headers jsonb) RETURNS void
LANGUAGE plpgsql AS $function$
BEGIN
  IF headers IN ('[]', 'null', '""', '"{}"', '"[]"', '"null"') THEN
    RETURN;
  ELSIF jsonb_typeof(headers) IS DISTINCT FROM 'object' OR headers ? 'id' THEN
    RAISE EXCEPTION 'annotations are an object without "id"'
      USING ERRCODE = 'invalid_parameter_value';
  END IF;
  PERFORM pg_logical_emit_message(true, 'outrider',
                                  convert_to(json_build_object('annotate', headers)::text, 'UTF8'));
END
$function$;
-- end of objects

\if :{?app}
GRANT USAGE ON SCHEMA outrider TO :"app";
\endif
