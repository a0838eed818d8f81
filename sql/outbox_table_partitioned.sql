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
\if :{?days_ahead} \else \set days_ahead \endif
\if :{?time_column} \else \set time_column created_at \endif

-- The rest is one DO block, which gets psql's variables in `given`.
SELECT pg_catalog.concat('DO ', pg_catalog.quote_literal(pg_catalog.concat(
  'DECLARE given CONSTANT jsonb := ', pg_catalog.quote_literal(pg_catalog.jsonb_build_object(
    'schema', :'schema', 'table', :'table',
    'days_ahead', :'days_ahead', 'time_column', :'time_column')), ';', $install$
  schema_name CONSTANT text := given ->> 'schema';
  outbox CONSTANT text := format('%I.%I', schema_name, given ->> 'table');
  time_column CONSTANT text := given ->> 'time_column';
  days_ahead CONSTANT integer := coalesce(nullif(given ->> 'days_ahead', ''), '7')::integer;
  is_new CONSTANT boolean := to_regclass(outbox) IS NULL;
  -- The id is a UUIDv7, which keeps the writes to its index together. Built-in functions make it, so
  -- that an INSERT needs no further grant. PostgreSQL 12 has no gen_random_uuid(), and random ids.
  new_id CONSTANT text := CASE WHEN to_regproc('gen_random_uuid') IS NOT NULL
    THEN 'concat(lpad(to_hex((date_part(''epoch'', clock_timestamp()) * 1000)::bigint), '
         '12, ''0''), ''7'', substr(gen_random_uuid()::text, 16))::uuid'
    ELSE 'md5(random()::text || random()::text || clock_timestamp()::text)::uuid' END;
-- The names made of `base` and `suffix`. The first is the one to use: where it would exceed 63 bytes,
-- a digest replaces the end of `base`. The others are those that earlier releases made. Each script
-- that needs this expression has the same text, and the program reads it from outbox_table.sql.
derived_names CONSTANT text := $derived_names$(
  SELECT (array_agg(stem || digest || suffix ORDER BY kept DESC)
            FILTER (WHERE octet_length(stem || digest || suffix) <= 63))[1]
         || array_agg(stem || suffix)
            FILTER (WHERE kept >= 50 OR octet_length(convert_to(stem, 'UTF8')) = 50)
  FROM generate_series(0, 63) AS kept, left(base, kept) AS stem,
       concat(CASE WHEN stem <> base
         THEN '_' || left(encode(sha256(convert_to(base, 'UTF8')), 'hex'), 8) END) AS digest
  WHERE CASE getdatabaseencoding() WHEN 'SQL_ASCII'  -- It would cut within a character.
    THEN ascii(substr(base, kept + 1)) NOT BETWEEN 128 AND 191 ELSE true END
)::name[]$derived_names$;
  name_query CONSTANT text :=
    'SELECT (' || derived_names || ')[1] FROM (VALUES ($1, $2)) AS given(base, suffix)';
  partition_name text;
  default_partition regclass;
  day_start timestamp;
  has_rows boolean;
BEGIN
IF NOT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = schema_name::name) THEN
  EXECUTE format('CREATE SCHEMA IF NOT EXISTS %I', schema_name);
END IF;

EXECUTE format($table$
CREATE TABLE IF NOT EXISTS %1$s (
  id             uuid        NOT NULL DEFAULT %2$s,
  aggregate_type text        NOT NULL,
  aggregate_id   text        NOT NULL,
  event_type     text        NOT NULL,
  payload        jsonb,
  %3$I           timestamptz NOT NULL DEFAULT now(),
  attempts       integer     NOT NULL DEFAULT 0,
  processed_at   timestamptz,
  headers        jsonb,
  PRIMARY KEY (id, %3$I)
) PARTITION BY RANGE (%3$I)
$table$, outbox, new_id, time_column);

IF is_new THEN
  -- The order of insertion. Before PostgreSQL 17 an identity would not serve an INSERT into a partition.
  EXECUTE format('ALTER TABLE %s ADD COLUMN number bigserial', outbox);
  EXECUTE format('ALTER TABLE %s ALTER COLUMN number DROP NOT NULL', outbox);
  EXECUTE format('GRANT USAGE ON SEQUENCE %s TO PUBLIC', pg_get_serial_sequence(outbox, 'number'));
  -- Receipts and the clean-up find rows by their time.
  EXECUTE format('CREATE INDEX ON %s (%I)', outbox, time_column);
END IF;

EXECUTE format($create$
CREATE OR REPLACE FUNCTION %I.outrider_refuse_created_at_change() RETURNS trigger
LANGUAGE plpgsql AS $function$
BEGIN
  RAISE EXCEPTION 'created_at of an outbox row must not change'
    USING ERRCODE = 'integrity_constraint_violation',
          HINT = 'it is the partition key; a moved row would be published again';
END
$function$
$create$, schema_name);

-- PostgreSQL 12 has no such triggers on partitioned tables, and is polled only.
IF current_setting('server_version_num')::integer >= 130000 AND NOT EXISTS (
    SELECT FROM pg_catalog.pg_trigger
    WHERE tgname = 'outrider_created_at_is_fixed' AND tgrelid = outbox::regclass) THEN
  EXECUTE format('CREATE TRIGGER outrider_created_at_is_fixed BEFORE UPDATE ON %s FOR EACH ROW '
                 'WHEN (OLD.%2$I IS DISTINCT FROM NEW.%2$I) '
                 'EXECUTE FUNCTION %3$I.outrider_refuse_created_at_change()',
                 outbox, time_column, schema_name);
END IF;

IF NOT EXISTS (SELECT FROM pg_catalog.pg_partitioned_table
               WHERE partrelid = outbox::regclass AND partdefid <> 0) THEN
  EXECUTE name_query INTO partition_name USING given ->> 'table', '_default'::text;
  EXECUTE format('CREATE TABLE IF NOT EXISTS %I.%I PARTITION OF %s DEFAULT',
                 schema_name, partition_name, outbox);
END IF;
SELECT partdefid INTO default_partition
FROM pg_catalog.pg_partitioned_table WHERE partrelid = outbox::regclass;

FOR ahead IN 0..days_ahead LOOP
  day_start := date_trunc('day', now() AT TIME ZONE 'UTC') + ahead * interval '1 day';
  -- A day that is there may have another name.
  CONTINUE WHEN EXISTS (
    SELECT FROM pg_catalog.pg_inherits JOIN pg_catalog.pg_class c ON c.oid = inhrelid
    WHERE inhparent = outbox::regclass
      AND split_part(pg_get_expr(relpartbound, c.oid), '''', 2)
          IN ((day_start AT TIME ZONE 'UTC')::text, day_start::text, day_start::date::text));
  EXECUTE format('SELECT EXISTS (SELECT FROM %s WHERE %2$I >= $1 AND %2$I < $2)',
                 default_partition, time_column)
  INTO has_rows
  USING day_start AT TIME ZONE 'UTC', (day_start + interval '1 day') AT TIME ZONE 'UTC';
  CONTINUE WHEN has_rows;
  EXECUTE name_query INTO partition_name USING given ->> 'table', to_char(day_start, '_YYYYMMDD');
  EXECUTE format('CREATE TABLE IF NOT EXISTS %I.%I PARTITION OF %s FOR VALUES FROM (%L) TO (%L)',
                 schema_name, partition_name, outbox, to_char(day_start, 'YYYY-MM-DD 00:00:00+00'),
                 to_char(day_start + interval '1 day', 'YYYY-MM-DD 00:00:00+00'));
END LOOP;
END
$install$))) \gexec
