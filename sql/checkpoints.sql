-- The checkpoint table of pipelines whose sink is not Kafka: how far each slot may have been
-- confirmed, so that a slot that was dropped or advanced is noticed.
--
-- Who:   a superuser, or a role with CREATE on the database; once, in the source database or in the
--        one that delivery.checkpoint_dsn names. Not needed with Kafka, or for polling.
-- How:   psql -d app -f sql/checkpoints.sql [-v role=outrider_relay]
-- Again: adds what is missing, keeps the checkpoints. Run it again after the role was made.
-- Cost:  one row a slot, updated about once a second at most, and never while nothing happens.
\set ON_ERROR_STOP on
\if :{?role} \else \set role outrider_relay \endif

BEGIN;

SELECT 'CREATE SCHEMA outrider'
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = 'outrider') \gexec

-- begin of objects
CREATE TABLE IF NOT EXISTS outrider.checkpoints (
  database    text   NOT NULL,
  slot        text   NOT NULL,
  source_name text   NOT NULL,
  writer      text   NOT NULL,
  revision    bigint NOT NULL,
  checkpoint  text,
  PRIMARY KEY (database, slot, source_name)
);
-- end of objects

SELECT format(statement, :'role')
FROM (VALUES ('GRANT USAGE ON SCHEMA outrider TO %I'),
             ('GRANT SELECT, INSERT, UPDATE ON outrider.checkpoints TO %I')) AS grants(statement)
WHERE EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = :'role') \gexec

COMMIT;
