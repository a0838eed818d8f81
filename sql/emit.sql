-- outrider.emit(): writes one event into the outbox table, from any language and from triggers.
--
-- Who:   the owner of the outbox table, with CREATE on the database; once, after the table was made.
-- How:   psql -d app -f sql/emit.sql [-v schema=public] [-v table=outbox] [-v app=ROLE], where ROLE
--        is what the application connects as: it may then call the function and insert rows
--        Columns with other names: -v id_column=NAME, and likewise event_type_column,
--        aggregate_id_column, aggregate_type_column and payload_column.
--        -v headers_column=NAME names the JSON column that the relay has as outbox.columns.headers.
-- Again: replaces the function. Do so after the table got another default for its id. With
--        -v redirect=off a function that writes to another table is an error.
-- Cost:  some microseconds more than the INSERT that it runs; the event is a row like any other.
-- Call it in the transaction that the event tells of; arguments as in outrider.emit_message():
--   SELECT outrider.emit('OrderPlaced', '17', '{"total": 4990}', aggregate_type => 'order');
-- It returns the event's id. An event type that cannot be part of a topic's name, and a missing key,
-- are refused here, where the mistake is, and not as a dead letter later. Without aggregate_type the
-- column is empty, and a relay with route.by: aggregate_type makes a dead letter of the event.
-- Each header goes into the table's column of that name, which the relay has to know from
-- outbox.headers, or else into headers_column. The key is a text, an integer or a UUID; payload and
-- headers are json or jsonb. All three shipped layouts are understood. The function has the rights
-- of its caller.
\set ON_ERROR_STOP on
\if :{?schema} \else \set schema public \endif
\if :{?table} \else \set table outbox \endif
\if :{?id_column} \else \set id_column \endif
\if :{?event_type_column} \else \set event_type_column \endif
\if :{?aggregate_id_column} \else \set aggregate_id_column \endif
\if :{?aggregate_type_column} \else \set aggregate_type_column \endif
\if :{?payload_column} \else \set payload_column \endif
\if :{?headers_column} \else \set headers_column \endif
\if :{?redirect} \else \set redirect on \endif

SELECT 'CREATE SCHEMA outrider'
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = 'outrider') \gexec

-- Which column takes which argument, and how the table makes an id.
SELECT string_agg(quote_ident(attname), ', ' ORDER BY place) AS columns,
       string_agg(value || '::' || format_type(atttypid, NULL), ', ' ORDER BY place) AS arguments,
       string_agg('$' || place, ', ' ORDER BY place) AS places,
       array_agg(attname ORDER BY place) AS taken,
       coalesce(max('(' || pg_get_expr(adbin, adrelid) || ')::uuid') FILTER (WHERE place = 2),
                'gen_random_uuid()') AS new_id,
       count(*) FILTER (WHERE place = 2 AND typcategory = 'N') > 0 AS numeric_id,
       count(DISTINCT place) FILTER (WHERE place <> 6) < 4 AS incomplete
FROM (
  SELECT DISTINCT ON (attname) attrelid, attnum, attname, atttypid, place, value
  FROM (VALUES (2, 'id', :'id_column', '{id}'),
               (3, 'event_type', :'event_type_column', '{event_type,type,eventtype}'),
               (4, 'aggregate_id', :'aggregate_id_column', '{aggregate_id,aggregateid}'),
               (5, 'payload', :'payload_column', '{payload}'),
               (6, 'coalesce(aggregate_type, '''')', :'aggregate_type_column',
                '{aggregate_type,aggregatetype}'))
         AS argument(place, value, given, names)
  JOIN pg_catalog.pg_attribute ON attrelid = format('%I.%I', :'schema', :'table')::regclass
    AND attnum > 0 AND (attname = given OR (given = '' AND lower(attname) = ANY (names::name[])))
  -- As in the relay, a name with capitals counts only if no column has the exact name.
  WHERE attname IN (given, lower(attname)) OR NOT EXISTS (
    SELECT FROM pg_catalog.pg_attribute exact
    WHERE exact.attrelid = pg_attribute.attrelid AND exact.attname = ANY (names::name[]))
  ORDER BY attname, given = '', place) AS a
JOIN pg_catalog.pg_type t ON t.oid = atttypid
LEFT JOIN pg_catalog.pg_attrdef ON adrelid = attrelid AND adnum = attnum \gset

\if :incomplete
DO $$ BEGIN
  RAISE EXCEPTION 'the outbox table has none of the three shipped layouts'
    USING ERRCODE = 'undefined_column',
          HINT = 'name its columns for id, event type, aggregate id and payload (outbox.columns), '
                 'or insert into it directly';
END $$;
\endif

\if :numeric_id
DO $$ BEGIN
  RAISE EXCEPTION 'outrider.emit() writes UUIDs as event ids, but this table''s id is a number'
    USING ERRCODE = 'datatype_mismatch',
          HINT = 'leave out emit and write events with INSERT, which the relay reads just as well';
END $$;
\endif

SELECT coalesce(max(prosrc), '') AS installed FROM pg_catalog.pg_proc
WHERE oid = to_regprocedure('outrider.emit(text, text, jsonb, jsonb, text, uuid)') \gset

SELECT NOT :'redirect'::boolean AND :'installed' <> ''
  AND strpos(:'installed', format('INSERT INTO %I.%I (', :'schema', :'table')) = 0 AS refused \gset

\if :refused
DO $$ BEGIN
  RAISE EXCEPTION 'outrider.emit() exists and writes to another table'
    USING ERRCODE = 'duplicate_function',
          HINT = 'to send its events to this table, first run '
                 'DROP FUNCTION outrider.emit(text, text, jsonb, jsonb, text, uuid)';
END $$;
\endif

-- The headers' column is never guessed, because a relay that does not map it would drop them. A
-- function that already has one keeps it.
SELECT quote_nullable(max(attname::text)) AS json_column FROM pg_catalog.pg_attribute
WHERE attrelid = format('%I.%I', :'schema', :'table')::regclass AND attnum > 0
  AND (attname = :'headers_column' OR (:'headers_column' = '' AND
       strpos(:'installed', format('json_column CONSTANT text := %L;', attname)) > 0)) \gset

-- The body is quoted as a literal, since a name in it may contain any dollar quote.
SELECT format($create$
CREATE OR REPLACE FUNCTION outrider.emit(
  event_type     text,
  aggregate_id   text,
  payload        jsonb,
  headers        jsonb DEFAULT NULL,
  aggregate_type text  DEFAULT NULL,
  id             uuid  DEFAULT %s
) RETURNS uuid
LANGUAGE plpgsql AS %L
$create$, :'new_id', format($function$
DECLARE
  json_column CONSTANT text := %9$s;
  in_columns jsonb;
  in_json jsonb;
  columns text;
  lacking text;
BEGIN
  IF headers IN ('[]', 'null', '""', '"{}"', '"[]"', '"null"') THEN
    headers := NULL;  -- Some encoders write an empty map so.
  END IF;
  IF event_type IS NULL OR event_type !~ '^[A-Za-z0-9._-]{1,236}$' THEN
    RAISE EXCEPTION 'an event type is 1 to 236 of the characters a-z, A-Z, 0-9, ".", "_" and "-"'
      USING ERRCODE = 'invalid_parameter_value', HINT = 'it becomes part of a topic''s name';
  ELSIF aggregate_id IS NULL OR aggregate_id = '' THEN
    RAISE EXCEPTION 'an event needs an aggregate_id'
      USING ERRCODE = 'invalid_parameter_value',
            HINT = 'it becomes the record''s key, which keeps the events of one thing in order';
  ELSIF id IS NULL OR jsonb_typeof(headers) <> 'object' OR headers ? 'id' THEN
    RAISE EXCEPTION 'an event needs an id, and headers that are an object without "id"'
      USING ERRCODE = 'invalid_parameter_value';
  ELSIF headers IS NULL OR headers = '{}' THEN
    INSERT INTO %1$s (%2$s) VALUES (%3$s);
    RETURN id;
  END IF;

  SELECT coalesce(jsonb_object_agg(header, value) FILTER (WHERE attname IS NOT NULL), '{}'),
         jsonb_object_agg(header, value) FILTER (WHERE attname IS NULL),
         min(header) FILTER (WHERE attname IS NULL)
  INTO in_columns, in_json, lacking
  FROM jsonb_each(headers) AS given(header, value)
  LEFT JOIN pg_catalog.pg_attribute ON attrelid = %4$L::regclass AND attname = header
    AND attnum > 0 AND attname <> ALL (%5$L::name[]);
  IF lacking IS NOT NULL AND json_column IS NULL THEN
    RAISE EXCEPTION 'the outbox table has no column for header "%%"', lacking
      USING ERRCODE = 'invalid_parameter_value',
            HINT = 'name a jsonb column of the table in outbox.columns.headers, reload the relay, '
                   'and run outrider init -c FILE --pipeline NAME --dsn DSN --only emit --apply';
  ELSIF lacking IS NOT NULL THEN
    -- A header with the name of the JSON column has filled it, and must not be overwritten.
    IF jsonb_typeof(headers -> json_column) = 'object' THEN
      in_json := (headers -> json_column) || in_json;
    ELSIF headers ? json_column THEN
      in_json := jsonb_build_object(json_column, headers -> json_column) || in_json;
    END IF;
    in_columns := in_columns || jsonb_build_object(json_column, in_json);
  END IF;
  SELECT string_agg(quote_ident(key), ', ') INTO columns FROM jsonb_object_keys(in_columns) AS key;
  EXECUTE %6$L || columns || %7$L || columns || %8$L USING in_columns, %3$s;
  RETURN id;
END
$function$,
  outbox, :'columns', :'arguments', outbox,
  :'taken'::name[] || '{created_at,attempts,processed_at,number,retry_after,last_error}'::name[],
  'INSERT INTO ' || outbox || ' (' || :'columns' || ', ', ') SELECT ' || :'places' || ', ',
  ' FROM jsonb_populate_record(NULL::' || outbox || ', $1)', :'json_column'))
FROM format('%I.%I', :'schema', :'table') AS outbox \gexec

-- Versions for integer and UUID keys, and for json. PostgreSQL prefers the type text, so a call
-- that fits several goes to the earliest here, and an untyped argument stays text or jsonb.
-- To that end the json versions take the event type as a domain, which is never preferred. Each
-- integer type has its own version, so that no implicit cast makes a call ambiguous.
DO $overloads$
DECLARE
  main CONSTANT regprocedure := 'outrider.emit(text, text, jsonb, jsonb, text, uuid)';
  other_text CONSTANT text := 'information_schema.character_data';
  keys CONSTANT text[] := ARRAY['smallint', 'integer', 'bigint', 'uuid'];
  types text[];
  grantee text;
BEGIN
  FOR types IN
    SELECT ARRAY['text', key, 'jsonb', 'jsonb'] FROM unnest(keys) AS key
    UNION ALL SELECT ARRAY[other_text, key, 'json', 'json'] FROM unnest('text'::text || keys) AS key
    UNION ALL VALUES (ARRAY[other_text, 'anycompatible', 'json', 'jsonb']),
                     (ARRAY[other_text, 'anycompatible', 'jsonb', 'json']),
                     (ARRAY['anyelement', 'anycompatible', 'json', 'json'])  -- For TG_TABLE_NAME.
  LOOP
    CONTINUE WHEN to_regtype(types[2]) IS NULL;  -- PostgreSQL 12 has no anycompatible.
    EXECUTE format(
      'CREATE OR REPLACE FUNCTION outrider.emit(event_type %s, aggregate_id %s, payload %s, '
      'headers %s DEFAULT NULL, %s) RETURNS uuid LANGUAGE sql AS %L',
      types[1], types[2], types[3], types[4],
      substring(pg_get_function_arguments(main) FROM 'aggregate_type .*'),
      'SELECT outrider.emit($1::text, $2::text, $3::jsonb, $4::jsonb, $5, $6)');
    -- Where functions are not open to all, whoever may call the main one may call this one.
    FOR grantee IN
      SELECT CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
      FROM pg_catalog.pg_proc p, aclexplode(coalesce(proacl, acldefault('f', proowner))) a
      WHERE p.oid = main
    LOOP
      EXECUTE format('GRANT EXECUTE ON FUNCTION outrider.emit(%s, text, uuid) TO %s',
                     array_to_string(types, ', '), grantee);
    END LOOP;
  END LOOP;
END
$overloads$;

\if :{?app}
GRANT USAGE ON SCHEMA outrider TO :"app";
GRANT INSERT ON :"schema".:"table" TO :"app";
\endif
