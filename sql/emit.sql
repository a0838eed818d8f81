-- outrider.emit(): writes one event into the outbox table, from any language and from triggers.
--
-- Who:   the owner of the outbox table, with CREATE on the database; once, after the table was made.
-- How:   psql -d app -f sql/emit.sql [-v schema=public] [-v table=outbox] [-v app=ROLE], where ROLE
--        is what the application connects as: it may then call the function and insert rows
--        Columns with other names: -v id_column=NAME, and likewise event_type_column,
--        aggregate_id_column, aggregate_type_column and payload_column.
--        -v headers_column=NAME names the JSON column that the relay has as outbox.columns.headers.
--        -v reserved_columns='{a,b}' names columns that no header may fill. ALWAYS name the column
--        that marks the sent rows of a polled table, unless it is processed_at.
--        -v waiting_marks='{"status": ["new"]}' lets a header fill such a column with these values.
--        -v base64=on is for a relay with outbox.payload_encoding: base64.
--        -v delete_at_once=on deletes each row in the transaction that wrote it. That LOSES EVENTS
--        under polling or delivery.on_missed_rows: send, and whenever the slot is lost.
--        These five settings stay as they are when you leave them out.
-- Again: replaces the functions. Do so after the table got another default for its id. With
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
-- A payload of type json keeps its bytes, unless the column is jsonb; an untyped one counts as
-- jsonb. outrider.emit_bytes() takes the same arguments with a text key and a bytea payload.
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
\if :{?reserved_columns} \else \set reserved_columns {} \endif
\if :{?waiting_marks} \else \set waiting_marks {} \endif
\if :{?base64} \else \set base64 \endif
\if :{?delete_at_once} \else \set delete_at_once \endif
\if :{?needs_rows} \else \set needs_rows off \endif

SELECT 'CREATE SCHEMA outrider'
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = 'outrider') \gexec

-- Which column takes which argument, and how the table makes an id.
SELECT string_agg(quote_ident(attname), ', ' ORDER BY place) AS columns,
       string_agg(value || '::' || replace(format_type(atttypid, -1), '%', '%%'), ', '
                  ORDER BY place) AS arguments,  -- A format, with %s for the payload.
       max(CASE WHEN typcategory = 'S' THEN 'text'
                ELSE format_type(coalesce(nullif(typbasetype, 0), atttypid), NULL) END)
         FILTER (WHERE place = 5) AS payload_type,
       string_agg('$' || place, ', ' ORDER BY place) AS places,
       array_agg(attname ORDER BY place)::text AS taken,
       coalesce(max('(' || pg_get_expr(adbin, adrelid) || ')::uuid') FILTER (WHERE place = 2),
                'gen_random_uuid()') AS new_id,
       count(*) FILTER (WHERE place = 2 AND typcategory = 'N') > 0 AS numeric_id,
       count(DISTINCT place) FILTER (WHERE place <> 6) < 4 AS incomplete
FROM (
  SELECT DISTINCT ON (attname) attrelid, attnum, attname, atttypid, place, value
  FROM (VALUES (2, 'id', :'id_column', '{id}'),
               (3, 'event_type', :'event_type_column', '{event_type,type,eventtype}'),
               (4, 'aggregate_id', :'aggregate_id_column', '{aggregate_id,aggregateid}'),
               (5, '(%s)', :'payload_column', '{payload}'),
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
SELECT quote_nullable(max(attname::text)) AS json_column,
       coalesce(', ' || max(quote_ident(attname)), '') AS and_json_column,
       coalesce(', headers::' || max(format_type(atttypid, -1)), '') AS and_headers
FROM pg_catalog.pg_attribute
WHERE attrelid = format('%I.%I', :'schema', :'table')::regclass AND attnum > 0
  AND (attname = :'headers_column' OR (:'headers_column' = '' AND
       strpos(:'installed', format('json_column CONSTANT text := %L;', attname)) > 0)) \gset

-- The settings are recorded in each function's first line, for the next run and for doctor.
SELECT outbox, deletes, encodes, reserved::text, waiting,
       ARRAY(SELECT jsonb_object_keys(waiting))::text AS marks,
       deletes AND :'needs_rows'::boolean AS loses_events,
       jsonb_build_object('delete_at_once', deletes, 'base64', encodes,
                          'reserved_columns', reserved, 'waiting_marks', waiting) AS settings
FROM (
  SELECT format('%I.%I', :'schema', :'table') AS outbox,
         coalesce(nullif(:'delete_at_once', ''), kept ->> 'delete_at_once', 'off')::bool AS deletes,
         coalesce(nullif(:'base64', ''), kept ->> 'base64', 'off')::bool AS encodes,
         coalesce(nullif(:'waiting_marks'::jsonb, '{}'), kept -> 'waiting_marks', '{}') AS waiting,
         ARRAY(SELECT unnest(:'reserved_columns'::text[] ||
                             '{created_at,attempts,processed_at,number,retry_after,last_error}')
               UNION SELECT jsonb_array_elements_text(kept -> 'reserved_columns')
               ORDER BY 1) AS reserved
  FROM CAST(substring(:'installed' FROM '(?n)^-- settings: (.*)$') AS jsonb) AS kept) AS s \gset

\if :loses_events
DO $$ BEGIN
  RAISE EXCEPTION 'outrider.emit() deletes its rows at once, but the pipeline sends from the table'
    USING ERRCODE = 'invalid_table_definition', HINT = 'add --keep-rows to outrider init';
END $$;
\endif

-- How a payload of each type becomes the column's value.
SELECT max(list) FILTER (WHERE type = 'jsonb') AS jsonb_arguments,
       max(list) FILTER (WHERE type = 'bytea') AS bytea_arguments
FROM (VALUES ('jsonb', 'convert_to(payload::text, ''UTF8'')', 'payload'),
             ('bytea', 'payload', 'convert_from(payload, ''UTF8'')')) AS p(type, as_bytes, as_text),
     format(:'arguments', CASE
       WHEN :'encodes' THEN format('replace(encode(%s, ''base64''), chr(10), '''')', as_bytes)
       WHEN :'payload_type' = 'bytea' THEN as_bytes ELSE as_text END) AS list \gset

-- PL/pgSQL checks a statement only when it first runs, which would be in the application.
SELECT format('DO %L', format($check$
DECLARE
  unfilled CONSTANT text := (
    SELECT min(attname::text) FROM pg_catalog.pg_attribute
    WHERE attrelid = %1$L::regclass AND attname = ANY (%2$L::name[])
      AND attname <> ALL (%3$L::name[]) AND attnotnull AND NOT atthasdef AND attidentity = ''
      AND NOT EXISTS (SELECT FROM pg_catalog.pg_trigger  -- BEFORE INSERT, FOR EACH ROW
                      WHERE tgrelid = attrelid AND tgtype & 7 = 7));
BEGIN
  IF %4$L NOT IN ('jsonb', 'json', 'text', 'bytea') THEN
    RAISE datatype_mismatch USING MESSAGE = 'its payload is not jsonb, json, text or bytea';
  ELSIF unfilled IS NOT NULL THEN
    RAISE datatype_mismatch USING MESSAGE = format('column %%I needs a default', unfilled);
  END IF;
  EXECUTE %5$L;
  DEALLOCATE outrider_emit_check;
EXCEPTION WHEN datatype_mismatch OR cannot_coerce OR generated_always OR syntax_error THEN
  RAISE EXCEPTION 'outrider.emit() cannot write to %%: %%', %1$L, SQLERRM
    USING ERRCODE = 'datatype_mismatch',
          HINT = 'change the table, or leave out emit and write events with INSERT';
END
$check$, :'outbox', :'reserved', :'taken'::text[] || :'marks'::text[], :'payload_type', format(
  'PREPARE outrider_emit_check AS INSERT INTO %s (%s) SELECT %s FROM jsonb_to_record(NULL) AS e('
  'event_type text, aggregate_id text, payload bytea, headers jsonb, aggregate_type text, id uuid)',
  :'outbox', :'columns' || :'and_json_column', :'bytea_arguments' || :'and_headers'))) \gexec

-- Both functions have the whole body, because a call from one to the other would slow each event.
-- The body is quoted as a literal, since a name in it may contain any dollar quote.
SELECT format($create$
CREATE OR REPLACE FUNCTION outrider.%s(
  event_type     text,
  aggregate_id   text,
  payload        %s,
  headers        jsonb DEFAULT NULL,
  aggregate_type text  DEFAULT NULL,
  id             uuid  DEFAULT %s
) RETURNS uuid
LANGUAGE plpgsql %s AS %L
$create$, name, type, id_default, planner, format($function$
-- settings: %10$s
DECLARE
  json_column CONSTANT text := %9$s;
  in_columns jsonb;
  in_json jsonb;
  columns text;
  lacking text;
  outrider_table oid;
  outrider_row tid;
BEGIN
  %11$s
  IF headers IN ('[]', 'null', '""', '"{}"', '"[]"', '"null"') THEN
    headers := NULL;  -- Some encoders write an empty map so.
  END IF;
  IF event_type IS NULL OR octet_length(event_type) NOT BETWEEN 1 AND 236
      OR event_type ~ '[^A-Za-z0-9._-]' THEN
    RAISE EXCEPTION 'an event type is 1 to 236 of the characters a-z, A-Z, 0-9, ".", "_" and "-"'
      USING ERRCODE = 'invalid_parameter_value', HINT = 'it becomes part of a topic''s name';
  ELSIF aggregate_id IS NULL OR aggregate_id = '' THEN
    RAISE EXCEPTION 'an event needs an aggregate_id'
      USING ERRCODE = 'invalid_parameter_value',
            HINT = 'it becomes the record''s key, which keeps the events of one thing in order';
  ELSIF id IS NULL OR jsonb_typeof(headers) <> 'object' OR headers ? 'id' THEN
    RAISE EXCEPTION 'an event needs an id, and headers that are an object without "id"'
      USING ERRCODE = 'invalid_parameter_value';
  ELSIF current_setting('outrider.emitted', true) <> '' THEN
    -- A test is watching this session, through outrider/client/testing.h.
    PERFORM set_config('outrider.emitted', (current_setting('outrider.emitted')::jsonb ||
      jsonb_build_object('event_type', event_type, 'aggregate_id', aggregate_id, 'id', id,
                         'payload', encode(%12$s, 'hex'), 'headers', coalesce(headers, '{}'),
                         'aggregate_type', aggregate_type))::text, false);
  END IF;

  IF headers IS NULL OR headers = '{}' THEN
    INSERT INTO %1$s (%2$s) VALUES (%3$s)%15$s%16$s;
    RETURN id;
  ELSIF json_column IS NOT NULL AND jsonb_strip_nulls(headers) = headers AND NOT headers ?| %17$L
      AND jsonb_populate_record(NULL::%1$s, headers - %5$L::text[]) IS NULL THEN
    -- No header is named like a column, so a statement with a cached plan will do.
    INSERT INTO %1$s (%2$s%13$s) VALUES (%3$s%14$s)%15$s%16$s;
    RETURN id;
  END IF;

  SELECT coalesce(jsonb_object_agg(header, value) FILTER (WHERE attname IS NOT NULL), '{}'),
         jsonb_object_agg(header, value) FILTER (WHERE attname IS NULL),
         min(header) FILTER (WHERE attname IS NULL)
  INTO in_columns, in_json, lacking
  FROM jsonb_each(headers) AS given(header, value)
  LEFT JOIN pg_catalog.pg_attribute ON attrelid = %4$L::regclass AND attname = header
    AND attnum > 0 AND (attname <> ALL (%5$L::name[]) OR %18$L::jsonb -> header ? (value #>> '{}'));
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
  EXECUTE %6$L || columns || %7$L || columns || %8$L USING in_columns, %3$s%16$s;
  RETURN id;
END
$function$,
  :'outbox', :'columns', arguments, :'outbox', :'taken'::text[] || :'reserved'::text[],
  'INSERT INTO ' || :'outbox' || ' (' || :'columns' || ', ', ') SELECT ' || :'places' || ', ',
  concat(' FROM jsonb_populate_record(NULL::', :'outbox', ', $1)', returning_row), :'json_column',
  :'settings', make_id, as_bytes, :'and_json_column', :'and_headers', returning_row, delete_row,
  :'marks', :'waiting'))
FROM (VALUES ('emit', 'jsonb', :'jsonb_arguments', 'convert_to(payload::text, ''UTF8'')',
              :'new_id', ''),
             ('emit_bytes', 'bytea', :'bytea_arguments', 'payload',
              -- The names in this statement are looked up with the caller's rights, if it runs.
              'NULL', 'IF id IS NULL THEN id := ' || :'new_id' || '; END IF;'))
       AS f(name, type, arguments, as_bytes, id_default, make_id)
-- A table that is always empty invites a sequential scan, which would read all its dead rows.
LEFT JOIN (VALUES ('SET enable_seqscan = off SET jit = off', ' RETURNING tableoid, ctid',
                   ' INTO outrider_table, outrider_row; DELETE FROM ' || :'outbox' ||
                   ' WHERE tableoid = outrider_table AND ctid = outrider_row'))
       AS d(planner, returning_row, delete_row) ON :'deletes' \gexec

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
  added regprocedure;
  owner regrole;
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
      format('SELECT outrider.%s, $4::jsonb, $5, $6)', CASE types[3]
        WHEN 'json' THEN 'emit_bytes($1::text, $2::text, convert_to($3::text, ''UTF8'')'
        ELSE 'emit($1::text, $2::text, $3' END));
    -- Where functions are not open to all, whoever may call the main one may call this one.
    FOR grantee IN
      SELECT CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
      FROM pg_catalog.pg_proc p, aclexplode(coalesce(proacl, acldefault('f', proowner))) a
      WHERE p.oid = main
    LOOP
      EXECUTE format('GRANT EXECUTE ON FUNCTION outrider.emit(%s, text, uuid), '
                     'outrider.emit_bytes TO %s',
                     array_to_string(types, ', '), grantee);
    END LOOP;
  END LOOP;
  -- A version that an administrator adds must not keep the main one's owner from replacing them.
  FOR added, owner IN
    SELECT p.oid, m.proowner
    FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_proc m USING (pronamespace)
    WHERE m.oid = main AND p.proname IN ('emit', 'emit_bytes') AND p.proowner <> m.proowner
      AND pg_get_userbyid(p.proowner) = current_user AND NOT p.prosecdef
      AND has_schema_privilege(m.proowner, pronamespace, 'CREATE')
  LOOP
    EXECUTE format('ALTER FUNCTION %s OWNER TO %s', added, owner);
  END LOOP;
END
$overloads$;

\if :{?app}
GRANT USAGE ON SCHEMA outrider TO :"app";
GRANT INSERT ON :"schema".:"table" TO :"app";
\if :deletes
GRANT SELECT, DELETE ON :"schema".:"table" TO :"app";
\endif
\endif
