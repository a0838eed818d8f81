-- A table for refused rows, where an outbox table that is polled has no columns for them.
--
-- Who:   the owner of the database, or a role with CREATE on it; only with source.mode: polling, and
--        only for a table without "attempts" or "retry_after"; outrider init then runs it.
-- How:   psql -d app -f sql/polling_refusals.sql [-v role=outrider_relay] [-v polled={public.outbox}]
-- Again: does nothing, except that a role that exists by then gets its rights.
-- Cost:  one look-up a row that is taken. An entry whose row was removed by hand stays. Delete it.
\set ON_ERROR_STOP on
\if :{?role} \else \set role outrider_relay \endif
\if :{?polled} \else \set polled '{}' \endif

-- The rest is one DO block, which gets psql's variables in `given`.
SELECT pg_catalog.concat('DO ', pg_catalog.quote_literal(pg_catalog.concat(
  'DECLARE given CONSTANT jsonb := ', pg_catalog.quote_literal(pg_catalog.jsonb_build_object(
    'role', :'role', 'polled', :'polled')), ';', $install$
  polled_tables text;
BEGIN
CREATE SCHEMA IF NOT EXISTS outrider;

CREATE TABLE IF NOT EXISTS outrider.polling_refusals (
  relation    oid         NOT NULL,
  tid         tid         NOT NULL,
  event_id    text        NOT NULL,
  attempts    integer     NOT NULL,
  retry_after timestamptz NOT NULL,
  last_error  text        NOT NULL,
  PRIMARY KEY (relation, tid)
);

-- COMMENT would wait for a VACUUM of the table, so none is repeated.
IF obj_description('outrider.polling_refusals'::regclass, 'pg_class') IS NULL THEN
  COMMENT ON TABLE outrider.polling_refusals IS 'Rows that Kafka refused, by table and place. '
    'retry_after is infinity for those that were given up.';
END IF;

-- This comment lists the polled tables. outrider init makes no slot for them, because a slot would
-- not see their waiting rows. Unlike a row, a comment is in schema dumps and reaches no subscriber.
SELECT concat_ws(chr(10), listed, string_agg(DISTINCT name, chr(10) ORDER BY name))
INTO polled_tables
FROM col_description('outrider.polling_refusals'::regclass, 1) AS listed,
     unnest((given ->> 'polled')::text[]) AS name
WHERE strpos(concat(chr(10), listed, chr(10)), chr(10) || name || chr(10)) = 0
GROUP BY listed;
IF FOUND THEN
  EXECUTE format('COMMENT ON COLUMN outrider.polling_refusals.relation IS %L', polled_tables);
END IF;

IF EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = (given ->> 'role')::name) THEN
  EXECUTE format('GRANT USAGE ON SCHEMA outrider TO %1$I; '
                 'GRANT SELECT, INSERT, UPDATE, DELETE ON outrider.polling_refusals TO %1$I',
                 given ->> 'role');
END IF;
END
$install$))) \gexec
