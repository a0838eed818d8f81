-- outrider.uuidv7(): event ids that grow with time, so that the table's primary key stays compact.
--
-- Who:   a role with CREATE on the database; once. For your own tables: ours have such ids.
-- How:   psql -d app -f sql/uuidv7.sql
--        then ALTER TABLE outbox ALTER COLUMN id SET DEFAULT outrider.uuidv7();
-- Again: replaces the function.
-- Cost:  a few microseconds an id. New rows touch the same few pages of the index instead of all of
--        them. An id tells when it was made, to the millisecond, to whoever sees it.
-- Ids of one millisecond are in no order, and order by id is not commit order. PostgreSQL 18 has
-- uuidv7() of its own. The function is used by tables: drop it after them.
\set ON_ERROR_STOP on

DO $install$
BEGIN
IF NOT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = 'outrider') THEN
  CREATE SCHEMA outrider;
END IF;

-- RFC 9562: 48 bits of milliseconds since 1970, then random ones but for version (7) and variant.
-- PostgreSQL 12 has no gen_random_uuid().
EXECUTE format($create$
CREATE OR REPLACE FUNCTION outrider.uuidv7() RETURNS uuid
LANGUAGE sql VOLATILE PARALLEL SAFE AS $function$
  SELECT encode(
    substring(int8send((extract(epoch FROM clock_timestamp()) * 1000)::bigint) FROM 3)
      || set_byte(set_byte(tail, 0, 112 | (get_byte(tail, 0) & 15)),
                  2, 128 | (get_byte(tail, 2) & 63)), 'hex')::uuid
  FROM substring(uuid_send(%s) FROM 7) AS tail
$function$
$create$, CASE WHEN to_regproc('gen_random_uuid') IS NOT NULL THEN 'gen_random_uuid()'
               ELSE 'md5(random()::text || random()::text || clock_timestamp()::text)::uuid' END);
END
$install$;
