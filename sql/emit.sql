-- outrider.emit(): writes one event into the outbox table, from any language and from triggers.
--
-- Who:   the owner of the outbox table, with CREATE on the database; once, after the table was made.
-- How:   psql -d app -f sql/emit.sql [-v schema=public] [-v table=outbox] [-v app=ROLE], where ROLE
--        is what the application connects as: it may then call the function and insert rows
--        Columns with other names: -v id_column=NAME, and likewise event_type_column,
--        aggregate_id_column, aggregate_type_column and payload_column.
--        -v headers_column=NAME names the JSON column that the relay has as outbox.columns.headers.
--        Without it, that is the column "headers" of Outrider's own table, unless you say
--        -v own_headers=off because the relay does not send it.
--        -v reserved_columns='{a,b}' names columns that no header may fill. ALWAYS name the column
--        that marks the sent rows of a polled table, unless it is processed_at.
--        -v waiting_marks='{"status": ["new"]}' lets a header fill such a column with these values.
--        -v order_columns='{a,b}' names the columns by which the relay sorts and dates rows. A
--        header fills one only if the table does not.
--        -v base64=on is for a relay with outbox.payload_encoding: base64.
--        -v delete_at_once=on deletes each row in the transaction that wrote it. That LOSES EVENTS
--        under polling or delivery.on_missed_rows: send, and whenever the slot is lost.
--        These six settings stay as they are when you leave them out.
-- Again: replaces the functions. Do so after the table got another default for its id. With
--        -v redirect=off a function that writes to another table is an error.
-- Cost:  some microseconds more than the INSERT that it runs; the event is a row like any other.
-- Call it in the transaction that the event tells of; arguments as in outrider.emit_message():
--   SELECT outrider.emit('OrderPlaced', '17', '{"total": 4990}', aggregate_type => 'order');
-- It returns the event's id. An event type that cannot be part of a topic's name, and a missing key,
-- are refused here, where the mistake is, and not as a dead letter later. Without aggregate_type the
-- column is empty if it may be, and a relay with route.by: aggregate_type makes a dead letter of that.
-- Each header goes into the table's column of that name, which the relay has to know from
-- outbox.headers, or else into headers_column. The key may have any type; payload and
-- headers are json or jsonb. All three shipped layouts are understood. The function has the rights
-- of its caller.
-- A payload of type json keeps its bytes, unless the column is jsonb; an untyped one counts as
-- jsonb. outrider.emit_bytes() takes the same arguments with a text key and a bytea payload.
\set ON_ERROR_STOP on
\if :{?schema} \else \set schema public \endif
\if :{?table} \else \set table outbox \endif
-- The variable app stays unset, since a script that follows in this session would grant to it.
\if :{?app}
SELECT :'app' AS emit_app \gset
\else
\set emit_app
\endif
\if :{?id_column} \else \set id_column \endif
\if :{?event_type_column} \else \set event_type_column \endif
\if :{?aggregate_id_column} \else \set aggregate_id_column \endif
\if :{?aggregate_type_column} \else \set aggregate_type_column \endif
\if :{?payload_column} \else \set payload_column \endif
\if :{?headers_column} \else \set headers_column \endif
\if :{?own_headers} \else \set own_headers on \endif
\if :{?redirect} \else \set redirect on \endif
\if :{?reserved_columns} \else \set reserved_columns {} \endif
\if :{?order_columns} \else \set order_columns {created_at} \endif
\if :{?waiting_marks} \else \set waiting_marks {} \endif
\if :{?base64} \else \set base64 \endif
\if :{?delete_at_once} \else \set delete_at_once \endif
\if :{?needs_rows} \else \set needs_rows off \endif

-- The rest is one DO block, which gets psql's variables in `given`. Migration tools pass it through
-- drivers, so it has no question mark, percent sign or backslash, and no colon before a name.
SELECT pg_catalog.concat('DO ', pg_catalog.quote_literal(pg_catalog.concat(
  'DECLARE given CONSTANT jsonb := ', pg_catalog.quote_literal(pg_catalog.jsonb_build_object(
    'schema', :'schema', 'table', :'table', 'app', :'emit_app',
    'id', :'id_column', 'event_type', :'event_type_column', 'aggregate_id', :'aggregate_id_column',
    'aggregate_type', :'aggregate_type_column', 'payload', :'payload_column',
    'headers', :'headers_column', 'redirect', :'redirect', 'reserved_columns', :'reserved_columns',
    'order_columns', :'order_columns', 'waiting_marks', :'waiting_marks', 'base64', :'base64',
    'own_headers', :'own_headers', 'delete_at_once', :'delete_at_once',
    'needs_rows', :'needs_rows')), ';', $install$
  -- Each function has this whole body, because a call from one to another would slow each event.
  -- A name in double brackets stands for a member of the variable parts.
  template CONSTANT text := $body$
DECLARE
  json_column CONSTANT text := [[json_column]];
  recorded text COLLATE "C" := current_setting('outrider.emitted', true);
  members jsonb;  -- The headers that go into the JSON column.
  more_columns text;
  more_values text;
  outrider_id [[id_type]];
  outrider_table oid;
  outrider_row tid;
BEGIN
  [[make_id]]
  IF headers IN ('{}', '[]', 'null', '""', '"{}"', '"[]"', '"null"') THEN
    headers := NULL;  -- Some encoders write an empty map so.
  END IF;
  -- The arguments bring their collation, which may refuse patterns or ignore characters.
  IF event_type IS NULL OR octet_length(event_type) NOT BETWEEN 1 AND 236
      OR event_type COLLATE "C" ~ '[^A-Za-z0-9._-]' THEN
    RAISE EXCEPTION 'an event type is 1 to 236 of the characters a-z, A-Z, 0-9, ".", "_" and "-"'
      USING ERRCODE = 'invalid_parameter_value', HINT = 'it becomes part of a topic''s name';
  ELSIF aggregate_id IS NULL OR octet_length(aggregate_id) = 0 THEN
    RAISE EXCEPTION 'an event needs an aggregate_id'
      USING ERRCODE = 'invalid_parameter_value',
            HINT = 'it becomes the record''s key, which keeps the events of one thing in order';
  ELSIF [[lacks_id]] OR jsonb_typeof(headers) <> 'object' OR jsonb_exists(headers, 'id') THEN
    RAISE EXCEPTION 'an event needs an id, and headers that are an object without "id"'
      USING ERRCODE = 'invalid_parameter_value';
  END IF;

  members := headers;
  IF headers IS NOT NULL THEN
    PERFORM FROM pg_catalog.pg_attribute
    WHERE attrelid = [[table_literal]]::regclass AND attnum > 0 AND jsonb_exists(headers, attname);
    IF FOUND THEN
      -- Each value becomes a literal, so the column reads it as it would in a plain INSERT. A
      -- domain has the output function and the category of its base type.
      SELECT string_agg(', ' || quote_ident(attname), ''),
             string_agg(', ' || CASE
               WHEN value = 'null' THEN 'NULL'
               WHEN typoutput IN ('json_out'::regproc, 'jsonb_out'::regproc)
                 THEN quote_literal(value)
               WHEN typoutput = 'byteaout'::regproc
                 THEN 'convert_to(' || quote_literal(value #>> '{}') || ', ''UTF8'')'
               WHEN typcategory IN ('A', 'C') AND jsonb_typeof(value) IN ('array', 'object')
                 THEN concat('(SELECT v FROM jsonb_to_record(',
                             quote_literal(jsonb_build_object('v', value)), ') AS r(v ',
                             format_type(atttypid, atttypmod), '))')
               ELSE quote_literal(value #>> '{}') END, ''),
             nullif(headers - coalesce(array_agg(key), '{}'), '{}')
      INTO more_columns, more_values, members
      FROM jsonb_each(headers)
      JOIN pg_catalog.pg_attribute ON attrelid = [[table_literal]]::regclass AND attname = key
      JOIN pg_catalog.pg_type t ON t.oid = atttypid
      LEFT JOIN pg_catalog.pg_attrdef ON adrelid = attrelid AND adnum = attnum
      WHERE attnum > 0 AND NOT attisdropped AND attidentity = '' AND attgenerated = ''
        AND (attname <> ALL ([[reserved]]::name[])
             OR jsonb_exists([[waiting_marks]]::jsonb -> key, value #>> '{}'))
        -- The relay sorts, dates and identifies rows by counters, order columns and the primary
        -- key. A header fills one of them only if nothing else does.
        AND strpos(coalesce(pg_get_expr(adbin, adrelid), typdefault, ''), 'nextval(') = 0
        AND CASE WHEN attname = ANY ([[order_columns]]::name[]) OR EXISTS (
                   SELECT FROM pg_catalog.pg_constraint
                   WHERE conrelid = attrelid AND contype = 'p' AND conkey = ARRAY[attnum])
            THEN NOT atthasdef AND typdefault IS NULL AND NOT EXISTS (
                   SELECT FROM pg_catalog.pg_trigger
                   JOIN pg_catalog.pg_proc p ON p.oid = tgfoid,
                     lower(regexp_replace(prosrc, '[^!#-9;-~]', '', 'g')) AS code,
                     lower(regexp_replace(attname, '[^!#-9;-~]', '', 'g')) AS field
                   WHERE tgrelid = attrelid AND tgtype & 7 = 7  -- BEFORE INSERT, FOR EACH ROW
                     -- Spaces, quotes and colons are gone, so these find an assignment.
                     AND strpos(code, 'new.' || field || '=') + strpos(code, 'intonew.' || field) > 0)
            ELSE true END;
      IF jsonb_typeof(members -> json_column) = 'object' THEN
        members := (members -> json_column) || (members - json_column);
      END IF;
    END IF;
  END IF;
  IF members IS NOT NULL AND json_column IS NULL THEN
    RAISE invalid_parameter_value USING
      MESSAGE = concat('the outbox table has no column for header "',
                       (SELECT min(key) FROM jsonb_object_keys(members) AS key), '"'),
      DETAIL = 'A header never fills a column by which the relay marks, sorts or dates rows.',
      HINT = 'name a jsonb column of the table in outbox.columns.headers, reload the relay, '
             || 'and run outrider init -c FILE --pipeline NAME --dsn DSN --only emit --apply';
  END IF;
  [[fill_members]]

  -- The last two statements keep their plans, so most events take one of them.
  IF more_columns IS NOT NULL OR [[needs_own_plan]] THEN
    EXECUTE concat([[insert_literal]], more_columns, ') VALUES (', [[value_texts]], more_values, ')',
                   [[returning_text]])
      [[into]] USING [[all_values]];
  ELSIF members IS NULL THEN
    INSERT INTO [[table]] ([[columns]]) VALUES ([[values]]) [[returning]] [[into]];
  ELSE
    INSERT INTO [[table]] ([[all_columns]]) VALUES ([[all_values]]) [[returning]] [[into]];
  END IF;
  [[delete_row]]

  -- A test is watching this session, through outrider/client/testing.h, which has the format.
  IF recorded <> '' THEN
    recorded := current_setting('outrider.emitted');  -- A trigger may have emitted meanwhile.
    IF octet_length(recorded) > 8192 AND recorded ~ '^.[0-9]' THEN
      PERFORM set_config('outrider.emitted_' || (recorded::jsonb ->> 0), recorded, false);
      recorded := jsonb_build_array((recorded::jsonb ->> 0)::integer + 1);
    END IF;
    recorded := set_config('outrider.emitted', concat(
      left(recorded, -1), CASE WHEN recorded <> '[]' THEN ', ' END,
      jsonb_build_object('event_type', event_type, 'aggregate_id', aggregate_id, 'id', [[result]],
                         'payload', encode([[payload_bytes]], 'hex'),
                         'headers', coalesce(headers, '{}'), 'aggregate_type', aggregate_type),
      ']'), false);
  END IF;
  RETURN [[result]];
END
$body$;
  main_signature CONSTANT text := 'outrider.emit(text, text, jsonb, jsonb, text, uuid)';
  function_names CONSTANT text[] := '{emit,emit_bytes,emit_binary_key}';
  other_text CONSTANT text := 'information_schema.character_data';
  key_types CONSTANT text[] := '{smallint,integer,bigint,uuid}';
  former_path CONSTANT text := pg_catalog.current_setting('search_path');
  former_quoting CONSTANT text := pg_catalog.current_setting('quote_all_identifiers');
  former_strings CONSTANT text := pg_catalog.current_setting('standard_conforming_strings');
  outbox text;
  installed text;       -- The body of the main function, if there is one.
  settings jsonb;
  deletes boolean;
  has_trigger boolean;  -- It may fill any column.
  targets jsonb;        -- For each argument, the column that takes it.
  is_numbered boolean;  -- The id is a number, which the table makes.
  id_type text;
  new_id text;
  may_read_id text;
  returned text;
  has_binary_key boolean;
  unfilled text;
  parts jsonb;
  variant record;
  types text[];
  emit_call text;
  command text;
BEGIN
  -- These settings decide how the server prints names and defaults.
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true),
          pg_catalog.set_config('quote_all_identifiers', 'off', true),
          pg_catalog.set_config('standard_conforming_strings', 'on', true);
  IF to_regnamespace('outrider') IS NULL THEN
    CREATE SCHEMA outrider;
  END IF;
  outbox := quote_ident(given ->> 'schema') || '.' || quote_ident(given ->> 'table');
  has_trigger := EXISTS (SELECT FROM pg_trigger WHERE tgrelid = outbox::regclass AND tgtype & 7 = 7);

  -- The settings are in each function's first line, for the next run and for doctor. A tool may
  -- have indented that line when it installed an earlier version.
  installed := (SELECT ltrim(prosrc, concat(' ', chr(9), chr(10), chr(13))) FROM pg_proc
                WHERE oid = to_regprocedure(main_signature));
  settings := CASE WHEN starts_with(installed, '-- settings')
              THEN substring(split_part(installed, chr(10), 1) FROM '[{].*') END;
  deletes := coalesce(nullif(given ->> 'delete_at_once', ''), settings ->> 'delete_at_once', 'off');
  settings := jsonb_build_object(
    'version', 2,
    'delete_at_once', deletes,
    'base64', coalesce(nullif(given ->> 'base64', ''), settings ->> 'base64', 'off')::boolean,
    'waiting_marks',
    coalesce(nullif((given ->> 'waiting_marks')::jsonb, '{}'), settings -> 'waiting_marks', '{}'),
    'reserved_columns',
    ARRAY(SELECT unnest((given ->> 'reserved_columns')::text[] ||
                        '{created_at,attempts,processed_at,number,retry_after,last_error}')
          UNION SELECT jsonb_array_elements_text(settings -> 'reserved_columns') ORDER BY 1),
    'order_columns',
    ARRAY(SELECT unnest((given ->> 'order_columns')::text[])
          UNION SELECT jsonb_array_elements_text(settings -> 'order_columns') ORDER BY 1));

  -- A function that already has a column for the headers keeps it. Otherwise only the one counts
  -- that the relay sends by default, because it would drop the headers of any other.
  WITH RECURSIVE target AS (
    SELECT DISTINCT ON (attname) place, argument, a.*
    FROM (VALUES (1, 'id', '{id}'::name[]),
                 (2, 'event_type', '{event_type,type,eventtype}'),
                 (3, 'aggregate_id', '{aggregate_id,aggregateid}'),
                 (4, 'payload', '{payload}'),
                 (5, 'aggregate_type', '{aggregate_type,aggregatetype}'),
                 (6, 'headers', '{}')) AS arguments(place, argument, usual_names)
    JOIN pg_attribute a ON attrelid = outbox::regclass AND attnum > 0
    WHERE CASE
      WHEN given ->> argument <> '' THEN attname = given ->> argument
      WHEN argument = 'headers' AND strpos(installed, 'json_column CONSTANT text := NULL;') = 0
          AND strpos(installed, 'json_column CONSTANT text := ') > 0
        THEN strpos(installed, 'json_column CONSTANT text := ' || quote_literal(attname) || ';') > 0
      WHEN argument = 'headers'
        THEN (given ->> 'own_headers')::boolean AND attname = 'headers'
          AND atttypid = 'jsonb'::regtype AND 3 = (
            SELECT count(*) FROM pg_attribute own WHERE own.attrelid = a.attrelid
              AND own.attname IN ('created_at', 'attempts', 'processed_at'))
      -- As in the relay, a name with capitals counts only if no column has the exact name.
      ELSE attname = ANY (usual_names) OR lower(attname) = ANY (usual_names) AND NOT EXISTS (
        SELECT FROM pg_attribute exact
        WHERE exact.attrelid = a.attrelid AND exact.attname = ANY (usual_names)) END
    ORDER BY attname, given ->> argument = '', place
  ), base AS (
    SELECT attnum, atttypid AS base_type, atttypmod AS base_modifier, attnotnull AS is_required
    FROM target
    UNION ALL
    SELECT attnum, typbasetype, typtypmod, is_required OR typnotnull
    FROM base JOIN pg_type ON oid = base_type AND typtype = 'd'
  )
  SELECT jsonb_object_agg(argument, jsonb_build_object(
    'place', place,
    'column_name', attname,
    'type_name', format_type(base_type, -1),
    'category', t.typcategory,
    'length', CASE WHEN t.typcategory = 'S' AND base_modifier > 0 THEN base_modifier - 4 END,
    -- Whoever may insert can name a type of these schemas, but perhaps none of another.
    'is_visible', t.typnamespace IN ('pg_catalog'::regnamespace, c.relnamespace),
    'is_required', is_required,
    'is_identity', attidentity <> '',
    'is_checked', atttypid <> base_type OR EXISTS (
      SELECT FROM pg_constraint WHERE conrelid = attrelid AND attnum = ANY (conkey)),
    'default_value',
    coalesce(pg_get_expr(adbin, adrelid), pg_get_expr(declared.typdefaultbin, 0))))
  INTO targets
  FROM target
  JOIN base USING (attnum)
  JOIN pg_type t ON t.oid = base_type AND t.typtype <> 'd'
  JOIN pg_type declared ON declared.oid = atttypid
  JOIN pg_class c ON c.oid = attrelid
  LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum;

  IF jsonb_exists_all(targets, '{id,event_type,aggregate_id,payload}') IS NOT TRUE THEN
    RAISE EXCEPTION 'the outbox table has none of the three shipped layouts'
      USING ERRCODE = 'undefined_column',
            HINT = 'name its columns for id, event type, aggregate id and payload '
                   || '(outbox.columns), or insert into it directly';
  ELSIF NOT (given ->> 'redirect')::boolean
      AND strpos(replace(installed, '"', ''), 'INSERT INTO ' || replace(outbox, '"', '') || ' (') = 0
  THEN
    RAISE EXCEPTION 'outrider.emit() exists and writes to another table'
      USING ERRCODE = 'duplicate_function',
            HINT = 'to send its events to this table, first run DROP FUNCTION ' || main_signature;
  ELSIF deletes AND (given ->> 'needs_rows')::boolean THEN
    RAISE EXCEPTION 'outrider.emit() deletes its rows at once, but the pipeline sends from the table'
      USING ERRCODE = 'invalid_table_definition', HINT = 'add --keep-rows to outrider init';
  END IF;

  has_binary_key := targets #>> '{aggregate_id,type_name}' = 'bytea';
  is_numbered := targets #>> '{id,category}' = 'N';
  id_type := CASE WHEN is_numbered THEN targets #>> '{id,type_name}' ELSE 'uuid' END;
  new_id := '(' || (targets #>> '{id,default_value}') || ')';
  new_id := CASE
    WHEN is_numbered THEN 'NULL'
    WHEN new_id IS NULL THEN 'gen_random_uuid()'
    WHEN targets #>> '{id,type_name}' = 'uuid' THEN new_id || '::uuid'
    -- The default of a text column may make something else than a UUID.
    ELSE concat('coalesce(substring(', new_id, '::text COLLATE "C" FROM ',
                '''^[0-9a-fA-F]{8}[0-9a-fA-F-]{24,28}$'')::uuid, gen_random_uuid())') END;
  returned := nullif(concat_ws(', ',
    CASE WHEN deletes THEN 'tableoid, ctid' END,
    CASE WHEN is_numbered THEN outbox || '.' || quote_ident(targets #>> '{id,column_name}') END), '');
  -- A role that may only insert cannot have its row returned, so it gets no id.
  may_read_id := CASE WHEN is_numbered AND NOT deletes THEN concat(
    '(has_column_privilege(', quote_literal(outbox), '::regclass, ',
    quote_literal(targets #>> '{id,column_name}'), ', ''SELECT'') AND NOT row_security_active(',
    quote_literal(outbox), '::regclass))') END;

  unfilled := (
    SELECT min(attname::text) FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
    WHERE attrelid = outbox::regclass AND NOT has_trigger
      AND NOT atthasdef AND typdefault IS NULL AND attidentity = ''
      AND (is_numbered AND attname = targets #>> '{id,column_name}'
           OR attnotnull AND jsonb_exists(settings -> 'reserved_columns', attname)
              AND NOT jsonb_exists(settings -> 'waiting_marks', attname)
              AND attname NOT IN (SELECT value ->> 'column_name' FROM jsonb_each(targets))));

  -- A function cannot be replaced by one that returns another type.
  FOR command IN
    SELECT 'DROP FUNCTION ' || oid::regprocedure FROM pg_proc
    WHERE pronamespace = 'outrider'::regnamespace AND proname = ANY (function_names)
      AND (prorettype <> id_type::regtype OR proname = 'emit_binary_key' AND NOT has_binary_key)
  LOOP
    EXECUTE command;
  END LOOP;

  FOR variant IN
    SELECT * FROM (VALUES
      ('emit', 'text', 'jsonb', 'payload::text', 'convert_to(payload::text, ''UTF8'')'),
      ('emit_bytes', 'text', 'bytea', 'convert_from(payload, ''UTF8'')', 'payload'),
      ('emit_binary_key', 'bytea', 'bytea', 'convert_from(payload, ''UTF8'')', 'payload'))
      AS v(function_name, key_type, payload_type, payload_text, payload_bytes)
    WHERE key_type = 'text' OR has_binary_key
  LOOP
    -- A value is cast to its column's base type at most. INSERT then applies lengths and domains,
    -- and refuses what a cast would cut short.
    WITH target AS (
      SELECT key AS argument, t.*,
             key = 'headers' OR key = 'aggregate_type' AND (category <> 'S' OR is_checked)
               AND NOT starts_with(coalesce(default_value, ''''''), '''''') AS may_default
      FROM jsonb_each(targets), jsonb_to_record(value) AS t(
        place integer, column_name text, type_name text, category text, is_visible boolean,
        is_required boolean, is_checked boolean, default_value text)
      WHERE NOT (key = 'id' AND is_numbered)
    ), source AS (
      SELECT *,
        CASE argument WHEN 'headers' THEN 'members' ELSE argument END AS variable,
        CASE argument
          WHEN 'id' THEN 'uuid'
          WHEN 'aggregate_id' THEN variant.key_type
          WHEN 'headers' THEN 'jsonb'
          WHEN 'payload' THEN CASE WHEN settings -> 'base64' = 'false' THEN variant.payload_type END
          END AS own_type,
        CASE argument
          WHEN 'id' THEN 'id::text'
          WHEN 'headers' THEN 'members::text'
          WHEN 'payload' THEN CASE WHEN settings -> 'base64' = 'false' THEN variant.payload_text
            ELSE 'replace(encode(' || variant.payload_bytes || ', ''base64''), chr(10), '''')' END
          WHEN 'aggregate_type' THEN CASE
            WHEN (category = 'S' OR type_name = 'bytea') AND (is_required OR NOT is_checked)
            THEN 'coalesce(aggregate_type, '''')' ELSE argument END
          ELSE argument END AS as_text
      FROM target
    ), converted AS (
      SELECT *, category <> 'S' AND NOT is_visible AS is_literal,
        row_number() OVER (ORDER BY place) AS parameter,
        CASE WHEN type_name = own_type THEN variable
             WHEN type_name = 'bytea' THEN 'convert_to(' || as_text || ', ''UTF8'')'
             WHEN category = 'S' THEN as_text
             WHEN NOT is_visible THEN 'NULL'  -- The statement gets a literal instead.
             WHEN type_name IN ('smallint', 'integer') THEN as_text || '::bigint'
             ELSE as_text || '::' || type_name END AS expression
      FROM source
    )
    SELECT jsonb_build_object(
      'columns',
      string_agg(quote_ident(column_name), ', ' ORDER BY place) FILTER (WHERE argument <> 'headers'),
      'values', string_agg(expression, ', ' ORDER BY place) FILTER (WHERE argument <> 'headers'),
      'all_columns', string_agg(quote_ident(column_name), ', ' ORDER BY place),
      'all_values', string_agg(expression, ', ' ORDER BY place),
      'value_texts', string_agg(concat(
        CASE WHEN may_default THEN 'CASE WHEN ' || variable || ' IS NULL THEN ''DEFAULT'' ELSE ' END,
        CASE WHEN is_literal THEN 'quote_nullable(' || as_text || ')'
             ELSE quote_literal(concat('$', parameter)) END,
        CASE WHEN may_default THEN ' END' END), ', '', '', ' ORDER BY place),
      'needs_own_plan', concat_ws(' OR ',
        bool_or(is_literal)::text, 'NOT ' || may_read_id,
        max('aggregate_type IS NULL') FILTER (WHERE argument = 'aggregate_type' AND may_default)),
      'fill_members', max('members := coalesce(members, ''{}'');') FILTER (
        WHERE argument = 'headers' AND is_required AND default_value IS NULL AND NOT has_trigger),
      'reserved', quote_literal(array_agg(column_name) ||
        ARRAY(SELECT jsonb_array_elements_text(settings -> 'reserved_columns')) ||
        (targets #>> '{id,column_name}')))
    INTO parts FROM converted;

    parts := parts || jsonb_build_object(
      'table', outbox,
      'table_literal', quote_literal(outbox),
      'insert_literal', quote_literal(concat('INSERT INTO ', outbox, ' (', parts ->> 'all_columns')),
      'json_column', quote_nullable(targets #>> '{headers,column_name}'),
      'waiting_marks', quote_literal(settings -> 'waiting_marks'),
      'order_columns',
      quote_literal(ARRAY(SELECT jsonb_array_elements_text(settings -> 'order_columns'))),
      'payload_bytes', variant.payload_bytes,
      'id_type', id_type,
      'result', CASE WHEN is_numbered THEN 'outrider_id' ELSE 'id' END,
      'lacks_id', CASE WHEN is_numbered THEN 'false' ELSE 'id IS NULL' END,
      'make_id', CASE
        WHEN is_numbered THEN
          'IF id IS NOT NULL THEN RAISE invalid_parameter_value USING MESSAGE = '
          || '''the outbox table numbers its events, so an event takes no id''; END IF;'
        -- The argument's default is bound to its functions, so the caller need not look them up.
        WHEN variant.payload_type = 'bytea' THEN
          'IF id IS NULL THEN RETURN outrider.' || variant.function_name
          || '(event_type, aggregate_id, payload, headers, aggregate_type); END IF;' END,
      'returning', 'RETURNING ' || returned,
      'returning_text', coalesce(
        'CASE WHEN ' || may_read_id || ' THEN ' || quote_literal(' RETURNING ' || returned)
          || ' ELSE '' RETURNING NULL'' END',
        quote_nullable(' RETURNING ' || returned)),
      'into', 'INTO ' || nullif(concat_ws(', ',
        CASE WHEN deletes THEN 'outrider_table, outrider_row' END,
        CASE WHEN is_numbered THEN 'outrider_id' END), ''),
      'delete_row', CASE WHEN deletes THEN
        'DELETE FROM ' || outbox || ' WHERE tableoid = outrider_table AND ctid = outrider_row;' END);

    -- The server checks a function's statement only when it first runs, in the application.
    BEGIN
      IF targets #>> '{payload,category}' <> 'S'
          AND targets #>> '{payload,type_name}' NOT IN ('jsonb', 'json', 'xml', 'bytea') THEN
        RAISE datatype_mismatch USING MESSAGE = 'its payload is not jsonb, json, text, xml or bytea';
      ELSIF unfilled IS NOT NULL THEN
        RAISE datatype_mismatch
          USING MESSAGE = 'column ' || quote_ident(unfilled) || ' needs a default';
      ELSIF (targets #>> '{id,length}')::integer < 36 THEN
        RAISE datatype_mismatch USING MESSAGE = 'its id is too short for a UUID';
      END IF;
      EXECUTE concat(
        'PREPARE outrider_emit_check AS INSERT INTO ', outbox, ' (', parts ->> 'all_columns',
        ') SELECT ', parts ->> 'all_values', ' FROM jsonb_to_record(NULL) AS e(event_type text, ',
        'aggregate_id ', variant.key_type, ', payload ', variant.payload_type,
        ', members jsonb, aggregate_type text, id uuid)');
      EXECUTE 'DEALLOCATE outrider_emit_check';
    EXCEPTION WHEN datatype_mismatch OR cannot_coerce OR generated_always OR syntax_error THEN
      RAISE datatype_mismatch USING
        MESSAGE = concat('outrider.emit() cannot write to ', outbox, ': ', SQLERRM),
        HINT = 'change the table, or leave out emit and write events with INSERT';
    END;

    -- The parts go in by one pass, and the body is quoted as a literal, so a name may hold any text.
    EXECUTE concat(
      'CREATE OR REPLACE FUNCTION outrider.', variant.function_name,
      '(event_type text, aggregate_id ', variant.key_type, ', payload ', variant.payload_type,
      ', headers jsonb DEFAULT NULL, aggregate_type text DEFAULT NULL, id uuid DEFAULT ', new_id,
      ') RETURNS ', id_type, ' LANGUAGE plpgsql',
      -- A table that is always empty invites a sequential scan, which would read all its dead rows.
      CASE WHEN deletes THEN ' SET enable_seqscan = off SET jit = off' END,
      ' AS ', quote_literal(concat(chr(10), '-- settings: ', settings, chr(10), (
        SELECT string_agg(CASE mod(place, 2) WHEN 1 THEN piece ELSE parts ->> piece END, ''
                          ORDER BY place)
        FROM unnest(string_to_array(replace(template, ']]', '[['), '[['))
          WITH ORDINALITY AS pieces(piece, place)))));
  END LOOP;

  -- Versions for integer and UUID keys, and for json. PostgreSQL prefers the type text, so a call
  -- that fits several goes to the earliest here, and an untyped argument stays text or jsonb.
  -- To that end the json versions take the event type as a domain, which is never preferred. Each
  -- integer type has its own version, so that no implicit cast makes a call ambiguous.
  FOR types IN
    SELECT ARRAY['text', key, 'jsonb', 'jsonb'] FROM unnest(key_types) AS key
    UNION ALL
    SELECT ARRAY[other_text, key, 'json', 'json'] FROM unnest('text'::text || key_types) AS key
    UNION ALL VALUES (ARRAY['text', 'anycompatible', 'jsonb', 'jsonb']),
                     -- A "char" fits that version as well as the main one, so it needs its own.
                     (ARRAY['text', '"char"', 'jsonb', 'jsonb']),
                     (ARRAY[other_text, 'anycompatible', 'json', 'jsonb']),
                     (ARRAY[other_text, 'anycompatible', 'jsonb', 'json']),
                     (ARRAY['anyelement', 'anycompatible', 'json', 'json'])  -- For TG_TABLE_NAME.
  LOOP
    CONTINUE WHEN to_regtype(types[2]) IS NULL;  -- PostgreSQL 12 has no anycompatible.
    emit_call := CASE types[3]
      WHEN 'json' THEN 'outrider.emit_bytes($1::text, $2::text, convert_to($3::text, ''UTF8'')'
      ELSE 'outrider.emit($1::text, $2::text, $3' END || ', $4::jsonb, $5, $6)';
    IF has_binary_key AND types[2] = 'anycompatible' THEN
      -- A key that is bytea already keeps its bytes. COALESCE reduces a domain to its base type.
      emit_call := concat(
        'CASE WHEN pg_typeof(coalesce($2, NULL)) = ''bytea''::regtype THEN ',
        'outrider.emit_binary_key($1::text, $2::text::bytea, convert_to($3::text, ''UTF8''), ',
        '$4::jsonb, $5, $6) ELSE ', emit_call, ' END');
    END IF;
    EXECUTE concat(
      'CREATE OR REPLACE FUNCTION outrider.emit(event_type ', types[1], ', aggregate_id ', types[2],
      ', payload ', types[3], ', headers ', types[4], ' DEFAULT NULL, ',
      'aggregate_type text DEFAULT NULL, id uuid DEFAULT ', new_id, ') RETURNS ', id_type,
      ' LANGUAGE sql AS ', quote_literal('SELECT ' || emit_call));
  END LOOP;

  -- Where functions are not open to all, whoever may call the main one may call the others. And a
  -- version that an administrator adds must not keep the main one's owner from replacing them.
  FOR command IN
    WITH other AS (
      SELECT p.oid::regprocedure AS signature, p.proowner, p.pronamespace, m.proowner AS main_owner,
             coalesce(m.proacl, acldefault('f', m.proowner)) AS main_rights
      FROM pg_proc p JOIN pg_proc m USING (pronamespace)
      WHERE m.oid = main_signature::regprocedure AND p.oid <> m.oid
        AND p.proname = ANY (function_names) AND NOT p.prosecdef AND pg_has_role(p.proowner, 'USAGE'))
    SELECT concat('GRANT EXECUTE ON FUNCTION ', signature, ' TO ',
                  CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END)
    FROM other, aclexplode(main_rights)
    UNION ALL
    SELECT concat('ALTER FUNCTION ', signature, ' OWNER TO ', main_owner::regrole)
    FROM other
    WHERE proowner <> main_owner AND pg_get_userbyid(proowner) = current_user
      AND has_schema_privilege(main_owner, pronamespace, 'CREATE')
  LOOP
    EXECUTE command;
  END LOOP;

  FOR command IN
    SELECT concat('GRANT ', privilege, ' TO ', quote_ident(given ->> 'app'))
    FROM (VALUES ('USAGE ON SCHEMA outrider'),
                 ('INSERT ON ' || outbox),
                 (CASE WHEN deletes THEN 'SELECT, DELETE ON ' || outbox END),
                 (CASE WHEN is_numbered THEN
                    'SELECT (' || quote_ident(targets #>> '{id,column_name}') || ') ON ' || outbox END),
                 (CASE WHEN is_numbered AND targets #> '{id,is_identity}' = 'false' THEN
                    'USAGE ON SEQUENCE '
                    || pg_get_serial_sequence(outbox, targets #>> '{id,column_name}') END))
      AS privileges(privilege)
    WHERE given ->> 'app' <> '' AND privilege IS NOT NULL
  LOOP
    EXECUTE command;
  END LOOP;

  -- A migration's transaction goes on after this block.
  PERFORM set_config('standard_conforming_strings', former_strings, true),
          set_config('quote_all_identifiers', former_quoting, true),
          set_config('search_path', former_path, true);
END
$install$))) \gexec
