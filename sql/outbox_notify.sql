-- A trigger that wakes the relays when rows come into an outbox table that is polled.
--
-- Who:   the owner of the outbox table; optional, only with source.mode: polling.
-- How:   psql -d app -f sql/outbox_notify.sql [-v schema=public] [-v table=outbox]
-- Again: does nothing.
-- Cost:  one notification a transaction, which holds only the table's OID. PostgreSQL lets
--        transactions that notify commit one after the other, in the whole server, and refuses
--        PREPARE TRANSACTION for them.
--        Without the trigger a relay looks every source.polling.interval_ms.
\set ON_ERROR_STOP on
\if :{?schema} \else \set schema public \endif
\if :{?table} \else \set table outbox \endif

-- The rest is one DO block, which gets psql's variables in `given`.
SELECT pg_catalog.concat('DO ', pg_catalog.quote_literal(pg_catalog.concat(
  'DECLARE given CONSTANT jsonb := ', pg_catalog.quote_literal(pg_catalog.jsonb_build_object(
    'schema', :'schema', 'table', :'table')), ';', $install$
  schema_name CONSTANT text := given ->> 'schema';
  outbox CONSTANT text := format('%I.%I', schema_name, given ->> 'table');
BEGIN
EXECUTE format($create$
CREATE OR REPLACE FUNCTION %I.outrider_wake() RETURNS trigger
LANGUAGE plpgsql AS $function$
BEGIN
  PERFORM pg_catalog.pg_notify('outrider', TG_RELID::pg_catalog.text);
  RETURN NULL;
END
$function$
$create$, schema_name);

IF NOT EXISTS (SELECT FROM pg_catalog.pg_trigger
               WHERE tgname = 'outrider_wake' AND tgrelid = outbox::regclass) THEN
  EXECUTE format('CREATE TRIGGER outrider_wake AFTER INSERT ON %s FOR EACH STATEMENT '
                 'EXECUTE FUNCTION %I.outrider_wake()', outbox, schema_name);
END IF;
END
$install$))) \gexec
