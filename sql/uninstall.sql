-- Removes what the other files made: slot, event trigger, publication, functions, dead-letter table,
-- receipts, checkpoint, role and, when told to, the outbox table and the inbox. While the database
-- has another slot or a running relay, only the slot and its receipts go. A role that another
-- database uses stays. A stopped relay that polls cannot be seen, nor can a slot on a standby, so
-- run this after the database's last pipeline.
--
-- Who:   a superuser, or the owner of these objects with REPLICATION and CREATEROLE; after the relay
--        was stopped (a slot in use is not dropped, and the script stops there).
-- How:   psql -d app -f sql/uninstall.sql [-v slot=outrider] [-v publication=outrider]
--        [-v role=outrider_relay] [-v schema=public] [-v table=outbox] [-v drop_table=off]
--        [-v drop_dead_letters=off] [-v drop_inbox=off]
-- Again: does nothing.
-- Cost:  events that were committed and not yet relayed are never relayed once the slot is gone.
--        drop_table=on also deletes the rows; the default keeps them. A dead-letter table that holds
--        letters stays, unless drop_dead_letters=on: its rows were never delivered. So does an inbox
--        with ids, unless drop_inbox=on: its consumers would process repeated events again. An inbox
--        with dead letters goes only if both are on. Without the slot the server keeps no more WAL.
\set ON_ERROR_STOP on
\if :{?slot} \else \set slot outrider \endif
\if :{?publication} \else \set publication outrider \endif
\if :{?role} \else \set role outrider_relay \endif
\if :{?schema} \else \set schema public \endif
\if :{?table} \else \set table outbox \endif
\if :{?drop_table} \else \set drop_table off \endif
\if :{?drop_dead_letters} \else \set drop_dead_letters off \endif
\if :{?drop_inbox} \else \set drop_inbox off \endif

SELECT pg_catalog.pg_drop_replication_slot(slot_name) AS dropped
FROM pg_catalog.pg_replication_slots
WHERE slot_name = :'slot' AND slot_type = 'logical' AND database = current_database();

-- The event trigger goes with the last slot that it serves.
SELECT count(*) > 0 AS has_trigger,
       coalesce(bool_and(pg_has_role(nspowner, 'USAGE')), false) AS owns_trigger
FROM pg_catalog.pg_namespace WHERE nspname = 'outrider_ddl' \gset
\set registered ''
\if :has_trigger
SELECT to_regproc('outrider_ddl.rules') IS NOT NULL AS has_rules \gset
\if :has_rules
SELECT coalesce(min(slot), '') AS registered FROM jsonb_object_keys(outrider_ddl.rules()) slot
WHERE slot <> :'slot' \gset
\else
SELECT coalesce(min(slot), '') AS registered FROM outrider_ddl.watched WHERE slot <> :'slot' \gset
\endif
\endif
\if :owns_trigger
\if :has_rules
SELECT outrider_ddl.watch(:'slot', NULL) AS unwatched \gset
SELECT 'DROP SCHEMA outrider_ddl CASCADE' WHERE outrider_ddl.rules() = '{}' \gexec
\else
WITH gone AS (DELETE FROM outrider_ddl.watched WHERE slot = :'slot' RETURNING id)
DELETE FROM outrider_ddl.log WHERE watched IN (SELECT id FROM gone);
SELECT 'DROP SCHEMA outrider_ddl CASCADE' WHERE NOT EXISTS (SELECT FROM outrider_ddl.watched) \gexec
\endif
\elif :has_trigger
\echo kept: the event trigger and its schema outrider_ddl, which only their owner may remove
\endif

SELECT to_regclass('outrider.checkpoints') IS NOT NULL AS has_checkpoints \gset
\if :has_checkpoints
DELETE FROM outrider.checkpoints WHERE database = current_database() AND slot = :'slot';
\endif

SELECT to_regclass('outrider.receipt_pipelines') IS NOT NULL AS has_receipts \gset
\if :has_receipts
SELECT format('DELETE FROM %s WHERE slot IN (%L, %L, %L)',
              name, :'slot', :'slot' || '/verified', :'slot' || '/owner')
FROM unnest(ARRAY['outrider.receipt_pipelines', 'outrider.receipt_tables', 'outrider.receipts']) name
WHERE to_regclass(name) IS NOT NULL \gexec
\endif

SELECT format('DELETE FROM outrider.pauses WHERE slot = %L', :'slot')
WHERE to_regclass('outrider.pauses') IS NOT NULL \gexec
SELECT format($$DELETE FROM outrider.owners WHERE kind IN ('slot', 'set-up') AND name = %L$$,
              :'slot')
WHERE to_regclass('outrider.owners') IS NOT NULL \gexec

-- All that follows may serve other readers too, and PostgreSQL does not record what a slot reads.
SELECT count(*) > 0 AS is_shared, coalesce(string_agg(reader, ', '), '') AS readers
FROM (SELECT format('slot "%s"', slot_name) FROM pg_catalog.pg_replication_slots
      WHERE database = current_database()
      UNION SELECT format('slot "%s"', :'registered') WHERE :'registered' <> ''
      UNION SELECT 'a running relay' FROM pg_catalog.pg_stat_activity
      WHERE datname = current_database()
        AND application_name IN ('outrider_polling', 'outrider_dead_letters', 'outrider_checkpoints')
     ) AS others(reader) \gset
\if :is_shared
\echo kept: the publication, the tables, the functions and the role, which may be used by :readers
\quit
\endif

SELECT format('DROP PUBLICATION %I', :'publication')
WHERE EXISTS (SELECT FROM pg_catalog.pg_publication WHERE pubname = :'publication') \gexec

-- Of a table that stays and was polled.
SELECT format('DROP TRIGGER outrider_wake ON %s', tgrelid::regclass)
FROM pg_catalog.pg_trigger
WHERE tgname = 'outrider_wake' AND tgrelid = to_regclass(format('%I.%I', :'schema', :'table')) \gexec

-- What init granted on the outbox tables and their schemas, whatever their names.
SELECT DISTINCT format('REVOKE ALL ON %s FROM %I', target, :'role')
FROM (SELECT oid::regclass::text, relacl FROM pg_catalog.pg_class
      WHERE relkind IN ('r', 'p') AND pg_has_role(relowner, 'USAGE')
      UNION ALL
      SELECT format('SCHEMA %I', nspname), nspacl FROM pg_catalog.pg_namespace
      WHERE pg_has_role(nspowner, 'USAGE')) AS objects(target, acl), aclexplode(acl) a
WHERE a.grantee = (SELECT oid FROM pg_catalog.pg_roles WHERE rolname = :'role') \gexec

-- In this order, for the table's ids may come from outrider.uuidv7(), and those of emit() with them.
\if :drop_table
-- The names made of `base` and `suffix`. The first is the one to use: where it would exceed 63 bytes,
-- a digest replaces the end of `base`. The others are those that earlier releases made. Each script
-- that needs this expression has the same text, and the program reads it from outbox_table.sql.
SELECT $derived_names$(
  SELECT (array_agg(stem || digest || suffix ORDER BY kept DESC)
            FILTER (WHERE octet_length(stem || digest || suffix) <= 63))[1]
         || array_agg(stem || suffix)
            FILTER (WHERE kept >= 50 OR octet_length(convert_to(stem, 'UTF8')) = 50)
  FROM generate_series(0, 63) AS kept, left(base, kept) AS stem,
       concat(CASE WHEN stem <> base
         THEN '_' || left(encode(sha256(convert_to(base, 'UTF8')), 'hex'), 8) END) AS digest
  WHERE CASE getdatabaseencoding() WHEN 'SQL_ASCII'  -- It would cut within a character.
    THEN ascii(substr(base, kept + 1)) NOT BETWEEN 128 AND 191 ELSE true END
)::name[]$derived_names$ AS derived_names \gset
SELECT format('DROP VIEW IF EXISTS %1$s; '
              'DROP FUNCTION IF EXISTS %1$s(anyelement), %1$s(anyelement, text)', view)
FROM (VALUES (:'table', '_dead_letters')) AS v(base, suffix),
     LATERAL (SELECT :derived_names) AS derived(names),
     LATERAL (SELECT format('%I.%I', :'schema', names[1])
              UNION SELECT format('%I.%I', :'schema', relname)
              FROM pg_catalog.pg_depend JOIN pg_catalog.pg_rewrite r ON r.oid = objid
              JOIN pg_catalog.pg_class c ON c.oid = ev_class AND relkind = 'v'
              WHERE classid = r.tableoid AND relname = ANY (names)
                AND refobjid = to_regclass(format('%I.%I', :'schema', base))) AS ours(view) \gexec
DROP TABLE IF EXISTS :"schema".:"table";
\endif
SELECT format('DROP FUNCTION %s', p.oid::regprocedure)
FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace
WHERE n.nspname = :'schema'
  AND p.proname IN ('outrider_refuse_created_at_change', 'outrider_wake')
  AND NOT EXISTS (SELECT FROM pg_catalog.pg_trigger t WHERE t.tgfoid = p.oid) \gexec

SELECT format('DROP FUNCTION %s', p.oid::regprocedure)
FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace
WHERE n.nspname = 'outrider'
  AND p.proname IN ('emit', 'emit_bytes', 'emit_binary_key', 'emit_message', 'annotate') \gexec

DROP TABLE IF EXISTS outrider.polling_refusals;
DROP TABLE IF EXISTS outrider.pauses, outrider.discards, outrider.active_relays, outrider.requests,
  outrider.owners;
DROP TABLE IF EXISTS outrider.receipt_pipelines, outrider.receipt_tables, outrider.receipts;

-- The checkpoint table goes with the last slot that it serves.
\if :has_checkpoints
SELECT 'DROP TABLE outrider.checkpoints'
WHERE NOT EXISTS (SELECT FROM outrider.checkpoints c WHERE c.checkpoint IS NOT NULL) \gexec
\endif

-- A table that stays may still need it.
SELECT 'DROP FUNCTION outrider.uuidv7()'
WHERE EXISTS (SELECT FROM pg_catalog.pg_proc WHERE oid = to_regproc('outrider.uuidv7')
              AND NOT EXISTS (SELECT FROM pg_catalog.pg_depend
                              WHERE refclassid = 'pg_proc'::regclass AND refobjid = pg_proc.oid))
\gexec

SELECT to_regclass('outrider.processed_events') IS NOT NULL AS has_inbox \gset
SELECT to_regclass('outrider.inbox_dead_letters') IS NOT NULL
       AND NOT (:'drop_inbox'::boolean AND :'drop_dead_letters'::boolean) AS keep_letters \gset
\if :keep_letters
SELECT EXISTS (SELECT FROM outrider.inbox_dead_letters) AS keep_letters \gset
\endif
\if :keep_letters
\echo kept: outrider.inbox_dead_letters holds events that never took effect (drop_inbox=on with drop_dead_letters=on drops them)
\elif :has_inbox
SELECT to_regclass('outrider.inbox_gaps') IS NOT NULL AS has_inbox_gaps \gset
\if :has_inbox_gaps
SELECT EXISTS (SELECT FROM outrider.inbox_gaps WHERE accepted_at IS NULL) AS has_inbox_gaps \gset
\endif
SELECT :'drop_inbox'::boolean
       OR NOT (:'has_inbox_gaps'::boolean OR EXISTS (SELECT FROM outrider.processed_events))
  AS drop_inbox \gset
\if :drop_inbox
DROP PROCEDURE outrider.prune_processed_events(interval, integer);
DROP FUNCTION IF EXISTS outrider.list_inbox_letters(), outrider.inbox_text(bytea),
  outrider.note_inbox_events(text[], text, text[], bytea[]),
  outrider.inbox_server(), outrider.inbox_digest(bytea, bytea), outrider.accept_inbox_gap(bigint),
  outrider.claim_inbox_events(text, text[], text[], bytea[], bytea, integer[], integer[], boolean),
  outrider.claim_event(text, text, text, bytea, bytea, boolean),
  outrider.retry_inbox_letter(bigint), outrider.discard_inbox_letter(bigint);
DROP TABLE IF EXISTS outrider.inbox_dead_letters, outrider.inbox_positions, outrider.inbox_gaps;
DROP TABLE outrider.processed_events;
\else
\echo kept: outrider.processed_events holds ids that consumers need, or they have an open gap (drop_inbox=on drops them)
\endif
\endif

SELECT count(*) > 0 AS has_dead_letters FROM pg_catalog.pg_class c
JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
WHERE n.nspname = 'outrider' AND c.relname = 'dead_letters' \gset

\if :has_dead_letters
SELECT :'drop_dead_letters'::boolean OR NOT EXISTS (SELECT FROM outrider.dead_letters)
  AS drop_dead_letters \gset
\if :drop_dead_letters
BEGIN;
DROP VIEW IF EXISTS outrider.outbox_dead_letters;
DROP TABLE outrider.dead_letters;
DROP FUNCTION IF EXISTS outrider.utf8_or_null(bytea);
DROP TABLE IF EXISTS outrider.schema_version;
COMMIT;
\else
\echo kept: outrider.dead_letters holds letters that were never delivered (drop_dead_letters=on drops them)
\endif
\endif

SELECT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = 'outrider') AS has_schema,
       coalesce(to_regclass('outrider.dead_letters'), to_regclass('outrider.processed_events'),
                to_regclass('outrider.checkpoints'), to_regproc('outrider.uuidv7')::oid)
         IS NOT NULL AS keep_schema \gset
\if :keep_schema
SELECT format(statement, :'role')
FROM (VALUES ('REVOKE ALL ON ALL TABLES IN SCHEMA outrider FROM %I'),
             ('REVOKE ALL ON SCHEMA outrider FROM %I')) AS revokes(statement)
WHERE EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = :'role') \gexec
\elif :has_schema
-- Fails, and says why, if somebody put objects of another kind into the schema.
DROP SCHEMA outrider;
\endif

SELECT format('REVOKE ALL ON DATABASE %I FROM %I', current_database(), :'role')
WHERE EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = :'role') \gexec

-- Roles belong to the whole server.
SELECT EXISTS (
  SELECT FROM pg_catalog.pg_roles r, pg_catalog.pg_database d
  WHERE r.rolname = :'role' AND d.datname <> current_database()
    AND (EXISTS (SELECT FROM pg_catalog.pg_stat_activity WHERE usesysid = r.oid AND datid = d.oid)
      OR EXISTS (SELECT FROM pg_catalog.pg_shdepend WHERE refobjid = r.oid AND (dbid = d.oid
                   OR classid = 'pg_database'::regclass AND objid = d.oid)))) AS role_is_shared \gset
\if :role_is_shared
\echo kept: role :role, which another database uses
\quit
\endif

-- Fails, and says why, if somebody gave the role objects or rights of another kind.
SELECT format('DROP ROLE %I', :'role')
WHERE EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = :'role') \gexec

