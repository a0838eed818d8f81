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

-- Versions for integer and UUID keys, and for json. PostgreSQL prefers the type text, so a call
-- that fits several goes to the earliest here, and an untyped argument stays text or jsonb.
-- To that end the json versions take the event type as a domain, which is never preferred. Each
-- integer type has its own version, so that no implicit cast makes a call ambiguous.
DO $overloads$
DECLARE
  main CONSTANT regprocedure := 'outrider.emit_message(text, text, jsonb, jsonb, text, uuid)';
  other_text CONSTANT text := 'information_schema.character_data';
  keys CONSTANT text[] := ARRAY['smallint', 'integer', 'bigint', 'uuid'];
  types text[];
  grantee text;
BEGIN
  FOR types IN
    SELECT ARRAY['text', key, 'jsonb', 'jsonb'] FROM unnest(keys) AS key
    UNION ALL SELECT ARRAY[other_text, key, 'json', 'json'] FROM unnest('text'::text || keys) AS key
    UNION ALL VALUES (ARRAY['text', 'anycompatible', 'jsonb', 'jsonb']),
                     -- A "char" fits that version as well as the main one, so it needs its own.
                     (ARRAY['text', '"char"', 'jsonb', 'jsonb']),
                     (ARRAY[other_text, 'anycompatible', 'json', 'jsonb']),
                     (ARRAY[other_text, 'anycompatible', 'jsonb', 'json']),
                     (ARRAY['anyelement', 'anycompatible', 'json', 'json'])  -- For TG_TABLE_NAME.
  LOOP
    CONTINUE WHEN to_regtype(types[2]) IS NULL;  -- PostgreSQL 12 has no anycompatible.
    EXECUTE format(
      'CREATE OR REPLACE FUNCTION outrider.emit_message(event_type %s, aggregate_id %s, '
      'payload %s, headers %s DEFAULT NULL, %s) RETURNS uuid LANGUAGE sql AS %L',
      types[1], types[2], types[3], types[4],
      substring(pg_get_function_arguments(main) FROM 'aggregate_type .*'),
      'SELECT outrider.emit_message($1::text, $2::text, $3::jsonb, $4::jsonb, $5, $6)');
    -- Where functions are not open to all, whoever may call the main one may call this one.
    FOR grantee IN
      SELECT CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
      FROM pg_catalog.pg_proc p, aclexplode(coalesce(proacl, acldefault('f', proowner))) a
      WHERE p.oid = main
    LOOP
      EXECUTE format('GRANT EXECUTE ON FUNCTION outrider.emit_message(%s, text, uuid) TO %s',
                     array_to_string(types, ', '), grantee);
    END LOOP;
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
