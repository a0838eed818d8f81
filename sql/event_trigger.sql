-- An event trigger that records DDL on outbox tables, so that the relay need not infer it from the
-- catalog. It also publishes new inheritance children, and new tables that match a pattern.
--
-- Who:   a superuser, or a role that a managed service allows to create event triggers; after the
--        table and the publication. `outrider init` does the same. PostgreSQL 14 or later.
-- How:   psql -d app -f sql/event_trigger.sql [-v slot=outrider] [-v publication=outrider]
--        [-v schema=public] [-v table=outbox]
-- Again: upgrades and enables the trigger; with another slot or table it watches that too.
-- Cost:  a few index look-ups after DDL on other objects, none on INSERT.
--        DROP SCHEMA outrider_ddl CASCADE removes everything.
\set ON_ERROR_STOP on
\if :{?slot} \else \set slot outrider \endif
\if :{?publication} \else \set publication outrider \endif
\if :{?schema} \else \set schema public \endif
\if :{?table} \else \set table outbox \endif

BEGIN;
SET LOCAL client_min_messages = warning;
-- begin of objects
-- The trigger runs with its owner's rights, so nobody else may be able to replace what it calls.
CREATE SCHEMA IF NOT EXISTS outrider_ddl;
DO $$
BEGIN
  IF NOT EXISTS (SELECT FROM pg_catalog.pg_namespace n
                 JOIN pg_catalog.pg_roles r ON r.oid = n.nspowner
                 WHERE n.nspname = 'outrider_ddl' AND (r.rolsuper OR r.rolname = current_user)) THEN
    RAISE insufficient_privilege USING MESSAGE = 'schema outrider_ddl belongs to another role';
  ELSIF pg_catalog.to_regproc('outrider_ddl.rules') IS NULL THEN
    -- The rules are a function's text, because subscribers of all tables would be sent a table's
    -- rows: {slot: {publication, tables: {schema: [name]}, pattern, schemas, role, privileges}}.
    CREATE FUNCTION outrider_ddl.rules() RETURNS jsonb LANGUAGE sql STABLE AS 'SELECT jsonb ''{}''';
  END IF;
END $$;

-- This value differs in a restored dump, where transaction ids and OIDs mean something else.
CREATE OR REPLACE FUNCTION outrider_ddl.origin() RETURNS text LANGUAGE plpgsql STABLE AS $$ BEGIN
  RETURN (SELECT pg_catalog.concat_ws(' ', attrelid, xmin) FROM pg_catalog.pg_attribute
          WHERE attrelid = pg_catalog.to_regclass('outrider_ddl.log') AND attnum = -1);
END $$;

-- begin of upgrade
-- The first version kept its rules in a logged table, and had other epochs and states.
DO $$
BEGIN
  IF pg_catalog.to_regproc('outrider_ddl.remove_children') IS NULL THEN
    RETURN;
  END IF;
  PERFORM outrider_ddl.resume(slot) FROM outrider_ddl.watched GROUP BY slot;
  PERFORM pg_catalog.set_config('outrider_ddl.upgraded', coalesce(outrider_ddl.epoch(), '-'), true);
  CREATE OR REPLACE FUNCTION outrider_ddl.on_ddl() RETURNS event_trigger
    LANGUAGE plpgsql AS 'BEGIN END';
  DROP EVENT TRIGGER IF EXISTS outrider_ddl_start;
  DROP FUNCTION outrider_ddl.add_children, outrider_ddl.remove_children,
    outrider_ddl.follow_renames;
  ALTER TABLE outrider_ddl.watched SET UNLOGGED, ADD IF NOT EXISTS matched boolean DEFAULT false,
    ADD IF NOT EXISTS origin text DEFAULT outrider_ddl.origin();
  ALTER TABLE outrider_ddl.added ADD IF NOT EXISTS relid oid,
    ADD IF NOT EXISTS pid integer DEFAULT 0,
    ADD IF NOT EXISTS xid xid8 DEFAULT pg_catalog.pg_current_xact_id();
  UPDATE outrider_ddl.added SET relid = prrelid FROM pg_catalog.pg_publication_rel
  WHERE oid = membership;
  -- These entries came with a dump from a server that was further ahead.
  DELETE FROM outrider_ddl.log WHERE lsn > pg_catalog.pg_current_wal_insert_lsn()
    OR xid > pg_catalog.pg_current_xact_id() AND pg_catalog.age(xmin) > 0;
END $$;
-- end of upgrade

-- All tables are unlogged. No publication carries their rows, and a decoded insert between DROP and
-- CREATE PUBLICATION would break every slot of that publication. resume() rebuilds them.
CREATE UNLOGGED TABLE IF NOT EXISTS outrider_ddl.watched (
  id integer GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  slot text NOT NULL,
  schema_name text NOT NULL,
  table_name text NOT NULL,      -- empty in the row that stands for a pattern's future matches
  publication text NOT NULL,
  matched boolean DEFAULT false, -- by the pattern, and not listed by name
  origin text DEFAULT outrider_ddl.origin(),
  UNIQUE (slot, schema_name, table_name, publication)
);

-- The log has one entry for each state in which rows could be written.
CREATE UNLOGGED TABLE IF NOT EXISTS outrider_ddl.log (
  watched integer NOT NULL,
  id bigint GENERATED ALWAYS AS IDENTITY,
  at timestamptz NOT NULL DEFAULT clock_timestamp(),
  command text NOT NULL,
  xid xid8 NOT NULL DEFAULT pg_current_xact_id(),
  lsn pg_lsn NOT NULL DEFAULT pg_current_wal_insert_lsn(),
  oldest_xid xid8 NOT NULL DEFAULT pg_snapshot_xmin(pg_current_snapshot()),
  state jsonb NOT NULL,
  gaps jsonb NOT NULL,            -- why rows may bypass the stream
  epoch text NOT NULL,
  complete_since pg_lsn NOT NULL, -- no DDL since then went unrecorded
  counted oid[] NOT NULL,
  inserted numeric,               -- into the counted tables, by this transaction so far
  PRIMARY KEY (watched, id)
);

-- Each outbox's members, their schemas and its publication: what the trigger looks a command up in.
CREATE UNLOGGED TABLE IF NOT EXISTS outrider_ddl.objects (
  object oid, watched integer, PRIMARY KEY (object, watched), UNIQUE (watched, object));

-- The rows of pg_publication_rel that the trigger added. Those of children name no session.
CREATE UNLOGGED TABLE IF NOT EXISTS outrider_ddl.added (
  membership oid NOT NULL, relid oid, pid integer DEFAULT 0, xid xid8 DEFAULT pg_current_xact_id());

-- Even with IF NOT EXISTS, CREATE INDEX would first lock these tables, and so block others' DDL.
DO $$
BEGIN
  IF pg_catalog.to_regclass('outrider_ddl.log_xid') IS NULL THEN
    CREATE INDEX log_xid ON outrider_ddl.log (xid);
  END IF;
  IF pg_catalog.to_regclass('outrider_ddl.log_at') IS NULL THEN
    CREATE INDEX log_at ON outrider_ddl.log (at);
  END IF;
  IF pg_catalog.to_regclass('outrider_ddl.added_by') IS NULL THEN
    CREATE INDEX added_by ON outrider_ddl.added (pid, xid);
  END IF;
END $$;

-- This sequence counts DDL that was not recorded. It takes no row lock and is not decoded.
CREATE SEQUENCE IF NOT EXISTS outrider_ddl.unrecorded;

-- The epoch changes whenever DDL may have gone unrecorded, and is NULL while a trigger is off.
CREATE OR REPLACE FUNCTION outrider_ddl.epoch() RETURNS text LANGUAGE plpgsql STABLE AS $$ BEGIN
  RETURN (SELECT string_agg(concat_ws(' ', oid, t.xmin, last_value, is_called), ' ' ORDER BY oid)
          FROM pg_event_trigger t, outrider_ddl.unrecorded WHERE evtenabled = 'A'
            AND evtname IN ('outrider_ddl_end', 'outrider_ddl_drop') HAVING count(*) = 2);
END $$;

-- Whether nobody has replaced a row with this xmax since the transaction's snapshot.
CREATE OR REPLACE FUNCTION outrider_ddl.is_current(x xid) RETURNS boolean LANGUAGE sql STABLE AS $$
  SELECT current_setting('transaction_isolation') ~ 'committed'
      OR age(x) > age(xid(pg_snapshot_xmin(pg_current_snapshot()))) $$;

CREATE OR REPLACE FUNCTION outrider_ddl.inserted(tables oid[]) RETURNS numeric LANGUAGE sql AS $$
  SELECT coalesce(sum(pg_stat_get_xact_tuples_inserted(t)), 0) FROM unnest(tables) t
  HAVING current_setting('track_counts')::boolean
$$;

-- Returns those of the tables that a rule makes outboxes. A pattern takes no member of an outbox.
CREATE OR REPLACE FUNCTION outrider_ddl.outboxes(tables oid[]) RETURNS SETOF outrider_ddl.watched
LANGUAGE sql STABLE AS $$
  SELECT 0, slot, name[1], name[2], rule ->> 'publication', NOT listed, ''
  FROM unnest(tables) t, pg_identify_object_as_address('pg_class'::regclass, t, 0) a(type, name),
       jsonb_each(outrider_ddl.rules()) r(slot, rule),
       coalesce(rule -> 'tables' -> name[1] ? name[2], false) listed
  WHERE CASE WHEN listed THEN true
    WHEN type = 'table' AND array_to_string(name, '.') ~ (rule ->> 'pattern') THEN NOT EXISTS (
      SELECT FROM pg_inherits, pg_identify_object_as_address('pg_class'::regclass, inhparent, 0) p
      WHERE inhrelid = ANY (t || ARRAY(SELECT pg_partition_ancestors(t)::oid)) AND (
        rule -> 'tables' -> p.object_names[1] ? p.object_names[2]
        OR array_to_string(p.object_names, '.') ~ (rule ->> 'pattern'))) END
$$;

-- Returns what decides whether rows reach the stream. While no table has a listed name, the table
-- that had it last is followed. It reads catalogs only, so it waits for no lock on a user's table.
CREATE OR REPLACE FUNCTION outrider_ddl.state(w outrider_ddl.watched, last_root oid) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
  -- The schema may be newer than the snapshot of a transaction that creates a table in it.
  root oid := (SELECT oid FROM pg_class WHERE relname = w.table_name::name AND relnamespace = CASE
      WHEN current_setting('transaction_isolation') ~ 'repeatable|serializable'
      THEN to_regnamespace(quote_ident(w.schema_name))::oid
      ELSE (SELECT oid FROM pg_namespace WHERE nspname = w.schema_name::name) END
    AND relkind IN ('r', 'p', 'f'));
  pub record;
  tree oid[];
  schemas oid[];
BEGIN
  root := CASE WHEN NOT w.matched THEN coalesce(root, last_root)
    WHEN NOT EXISTS (SELECT FROM pg_inherits WHERE inhrelid = root) THEN root
    WHEN EXISTS (SELECT FROM outrider_ddl.outboxes(ARRAY[root]) WHERE slot = w.slot) THEN root END;
  tree := ARRAY(WITH RECURSIVE t(relid) AS (SELECT root UNION SELECT unnest(ARRAY(
                  SELECT inhrelid FROM pg_inherits WHERE inhparent = relid)) FROM t) TABLE t);
  SELECT p.xmin AS version, p.* INTO pub FROM pg_publication p WHERE pubname = w.publication::name;
  IF current_setting('server_version_num')::integer >= 150000 THEN
    schemas := ARRAY(SELECT pnnspid FROM pg_publication_namespace WHERE pnpubid = pub.oid
      AND pnnspid = ANY (ARRAY(SELECT relnamespace FROM pg_class WHERE oid = ANY (tree))));
  END IF;
  RETURN (
    WITH member AS (
      SELECT c.oid, relname, relkind, relpersistence, relispartition, nspname, relowner,
             format('%I.%I', nspname, relname) AS name, to_jsonb(r) AS listed,
             (pub.puballtables OR relnamespace = ANY (schemas)) IS TRUE AS covered,
             -- A publication of all tables lists only those that it leaves out (PostgreSQL 19).
             pub.puballtables AND r.oid IS NOT NULL AS excepted,
             concat_ws(' ', r.oid, (SELECT xmin FROM pg_type WHERE oid = c.reltype)) AS trace
      FROM pg_class c CROSS JOIN LATERAL (SELECT coalesce((SELECT nspname FROM pg_namespace
        WHERE oid = relnamespace), w.schema_name::name) AS nspname OFFSET 0) n
      LEFT JOIN LATERAL (SELECT * FROM pg_publication_rel WHERE prrelid = c.oid OFFSET 0) r
        ON prpubid = pub.oid
      WHERE c.oid = ANY (tree) AND relpersistence <> 't')
    SELECT jsonb_strip_nulls(jsonb_build_object(
      'root', root,
      'members', jsonb_object_agg(oid, jsonb_build_array(nspname, relname)),
      'unlogged', min(name || ' was unlogged or foreign')
        FILTER (WHERE relkind = 'f' OR relkind = 'r' AND relpersistence <> 'p'),
      'unpublished', min(CASE
        WHEN pub.oid IS NULL THEN 'the publication did not exist'
        WHEN NOT pub.pubinsert THEN 'the publication did not publish inserts'
        WHEN excepted THEN name || ' was left out of the publication by EXCEPT'
        WHEN relispartition THEN CASE WHEN oid = root THEN name || ' was a partition' END
        WHEN relkind = 'p' AND NOT pub.pubviaroot THEN 'publish_via_partition_root was off'
        WHEN covered THEN NULL
        WHEN listed IS NULL THEN name || ' was not in the publication'
        WHEN listed ->> 'prqual' IS NOT NULL AND oid <> root THEN name || ' had a row filter' END),
      -- This filter stands apart, since only the relay knows whether it is meant.
      'filtered', min(name || ' had a row filter')
        FILTER (WHERE oid = root AND NOT covered AND listed ->> 'prqual' IS NOT NULL),
      'omitted', (SELECT jsonb_agg(DISTINCT a.attname) FROM member m
                  JOIN pg_attribute a ON a.attrelid = m.oid AND a.attnum > 0 AND NOT a.attisdropped
                  WHERE m.listed ->> 'prattrs' IS NOT NULL
                    AND NOT m.listed -> 'prattrs' @> to_jsonb(a.attnum)),
      -- A table without a replica identity refuses UPDATE and DELETE once these are published.
      'to_add', jsonb_agg(oid ORDER BY oid) FILTER (
        WHERE NOT relispartition AND relkind <> 'f' AND relpersistence = 'p'
          AND NOT covered AND listed IS NULL AND pub.oid IS NOT NULL
          AND (NOT (pub.pubupdate OR pub.pubdelete)
               OR EXISTS (SELECT FROM pg_index WHERE indrelid = member.oid AND indisprimary))
          AND (w.matched OR EXISTS (SELECT FROM member m
                                    WHERE m.oid = root AND (m.covered OR m.listed IS NOT NULL)))),
      'owners', hashtextextended(concat(pub.pubowner, array_agg(relowner ORDER BY oid)), 0),
      -- The traces give away changes for which no trigger fired, even if they were undone.
      'traces', hashtextextended(concat(pub.version, string_agg(trace, ',' ORDER BY oid)), 0)))
    FROM member);
END $$;

-- Whether a recorded state still holds. REASSIGN OWNED fires no event trigger, and hides no row.
CREATE OR REPLACE FUNCTION outrider_ddl.holds(was jsonb, state jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
  SELECT (was = state OR was -> 'owners' <> state -> 'owners'
                         AND was - 'owners' - 'traces' = state - 'owners' - 'traces') IS TRUE
$$;

CREATE OR REPLACE FUNCTION outrider_ddl.newest(w outrider_ddl.watched) RETURNS outrider_ddl.log
LANGUAGE plpgsql STABLE AS $$ BEGIN
  RETURN (SELECT l FROM outrider_ddl.log l WHERE watched = w.id ORDER BY id DESC LIMIT 1);
END $$;

-- Returns the entry that was in force at the oldest position which the slot may still decode.
CREATE OR REPLACE FUNCTION outrider_ddl.oldest_needed(w outrider_ddl.watched) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$ BEGIN
  RETURN (SELECT coalesce(max(id), 0) FROM outrider_ddl.log WHERE watched = w.id AND lsn <=
    coalesce((SELECT restart_lsn FROM pg_replication_slots WHERE slot_name = w.slot), lsn));
END $$;

-- Returns what the step from one state to the next means for rows.
CREATE OR REPLACE FUNCTION outrider_ddl.gaps(w outrider_ddl.watched, was jsonb, state jsonb)
RETURNS jsonb LANGUAGE sql AS $$
  SELECT coalesce(jsonb_agg(jsonb_strip_nulls(to_jsonb(g))), '[]') FROM (
    SELECT k, $3 ->> k, NULL::pg_lsn, NULL::xid8, NULL::text
    FROM unnest(ARRAY['unlogged', 'unpublished', 'filtered']) k
    UNION ALL
    -- Only the relay knows which columns it uses.
    SELECT 'unpublished', format('the publication left out column %I', c), NULL, NULL, c
    FROM jsonb_array_elements_text($3 -> 'omitted') c
    WHERE was IS NOT NULL AND (was -> 'omitted' ? c) IS NOT TRUE
    UNION ALL
    -- Rows written before a table joined. A listed table's replacement may hold copies by design.
    SELECT 'joined', format('%s joined it with rows already in it', m::oid::regclass),
           e.lsn, e.oldest_xid, NULL
    FROM jsonb_object_keys($3 -> 'members') m, LATERAL (
      SELECT l.lsn, l.oldest_xid, (l.state -> 'members' ? m) IS TRUE AS was_member
      FROM outrider_ddl.log l WHERE l.watched = w.id AND pg_relation_size(m::oid) > 0
      ORDER BY CASE WHEN l.state -> 'members' ? m THEN -l.id ELSE l.id END LIMIT 1) e
    WHERE (was -> 'members' ? m) IS NOT TRUE AND was IS NOT NULL
      AND (e.was_member OR was -> 'root' = $3 -> 'root' OR w.matched) AND NOT EXISTS (
        SELECT FROM outrider_ddl.objects JOIN outrider_ddl.watched x ON id = watched  -- A rename.
        WHERE object = m::oid AND slot = w.slot AND (outrider_ddl.newest(x)).state -> 'members' ? m)
  ) g(kind, what, lsn, oldest_xid, omitted) WHERE what IS NOT NULL
$$;

CREATE OR REPLACE FUNCTION outrider_ddl.forget(ids integer[]) RETURNS void LANGUAGE sql AS $$
  DELETE FROM outrider_ddl.watched WHERE id = ANY (ids);
  DELETE FROM outrider_ddl.objects WHERE watched = ANY (ids);
  DELETE FROM outrider_ddl.log WHERE watched = ANY (ids);
$$;

-- Appends an outbox's present state if it is new. Without a tag nobody saw how it came about.
CREATE OR REPLACE FUNCTION outrider_ddl.record(w outrider_ddl.watched, tag text) RETURNS void
LANGUAGE plpgsql SET lock_timeout = '200ms' AS $$
DECLARE
  seen record;
  previous outrider_ddl.log;
  since pg_lsn;
  tables oid[];
  -- Serializable transactions update this row first. Of two that overlap only one then writes the
  -- log, and neither fails its COMMIT for that. The other would gain nothing by waiting.
  turn integer := (SELECT min(id) FROM outrider_ddl.watched
                   WHERE current_setting('transaction_isolation') = 'serializable');
BEGIN
  UPDATE outrider_ddl.watched SET slot = slot WHERE w.matched
    AND id = (SELECT id FROM outrider_ddl.watched WHERE id = turn FOR NO KEY UPDATE NOWAIT);
  INSERT INTO outrider_ddl.watched (slot, schema_name, table_name, publication, matched)
  SELECT w.slot, w.schema_name, w.table_name, w.publication, w.matched WHERE w.id = 0
  ON CONFLICT DO NOTHING;
  SELECT * INTO STRICT w FROM outrider_ddl.watched x WHERE publication = w.publication
    AND (slot, schema_name, table_name) = (w.slot, w.schema_name, w.table_name);
  -- A new match begins with the log of its pattern.
  INSERT INTO outrider_ddl.log
    (watched, command, lsn, oldest_xid, state, gaps, epoch, complete_since, counted)
  SELECT w.id, command, lsn, oldest_xid, state, '[]', epoch, complete_since, '{}'
  FROM outrider_ddl.watched p, outrider_ddl.newest(p) n WHERE (slot, schema_name) = (w.slot, '')
    AND w.matched AND tag IS NOT NULL AND n.id IS NOT NULL AND (outrider_ddl.newest(w)).id IS NULL;
  -- All three are read in one snapshot, or DDL that commits in between would look unrecorded.
  SELECT n AS entry, outrider_ddl.state(w, (n.state ->> 'root')::oid) AS state,
         coalesce(outrider_ddl.epoch(), '') AS epoch
  INTO seen FROM outrider_ddl.newest(w) n;
  previous := seen.entry;
  -- No new epoch begins while a transaction with unrecorded DDL is still open.
  IF seen.epoch IS DISTINCT FROM previous.epoch AND EXISTS (SELECT FROM pg_locks
      WHERE relation = 'outrider_ddl.unrecorded'::regclass AND mode = 'RowExclusiveLock') THEN
    seen.epoch := '';
  END IF;
  IF seen.state = previous.state AND seen.epoch = previous.epoch THEN RETURN; END IF;
  -- This fails in a snapshot from before the last change, which therefore cannot be recorded.
  UPDATE outrider_ddl.watched SET slot = slot WHERE id IN (w.id, turn) AND tag IS NOT NULL;
  since := CASE WHEN tag IS NULL AND NOT outrider_ddl.holds(previous.state, seen.state)
                     OR seen.epoch IS DISTINCT FROM previous.epoch
                THEN pg_current_wal_insert_lsn() ELSE previous.complete_since END;
  tables := ARRAY(
    SELECT jsonb_object_keys(seen.state -> 'members')::oid
    UNION SELECT jsonb_object_keys(previous.state -> 'members')::oid
    UNION SELECT unnest(previous.counted) WHERE previous.xid = pg_current_xact_id());
  -- Only this transaction saw the previous state, and it inserted nothing meanwhile. Dropping a
  -- table resets its counter, so that proves nothing about a member that is gone.
  IF previous.xid = pg_current_xact_id()
     AND previous.inserted = outrider_ddl.inserted(previous.counted)
     AND NOT EXISTS (SELECT FROM jsonb_object_keys(previous.state -> 'members') m
                     WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = m::oid)) THEN
    DELETE FROM outrider_ddl.log WHERE watched = w.id AND id = previous.id;
    previous := outrider_ddl.newest(w);
  END IF;
  INSERT INTO outrider_ddl.log
    (watched, command, state, epoch, complete_since, counted, inserted, gaps)
  VALUES (w.id, coalesce(tag, 'unrecorded DDL'), seen.state, seen.epoch, since, tables,
          outrider_ddl.inserted(tables), outrider_ddl.gaps(w, previous.state, seen.state));
  tables := ARRAY(SELECT jsonb_object_keys(seen.state -> 'members')::oid);
  tables := ARRAY(SELECT unnest(ARRAY[oid, relnamespace]) FROM pg_class WHERE oid = ANY (tables)
    UNION SELECT inhparent FROM pg_inherits WHERE inhrelid = (seen.state ->> 'root')::oid
    UNION SELECT oid FROM pg_publication WHERE pubname = w.publication::name);
  DELETE FROM outrider_ddl.objects WHERE watched = w.id AND object NOT IN (SELECT unnest(tables));
  INSERT INTO outrider_ddl.objects SELECT unnest(tables), w.id ON CONFLICT DO NOTHING;
  DELETE FROM outrider_ddl.log WHERE watched = w.id AND at < now() - interval '30 days'
    AND id < (SELECT outrider_ddl.oldest_needed(w));
  -- Each match that leaves removes those whose end the slot has passed.
  PERFORM outrider_ddl.forget(array_agg(x.id)) FROM outrider_ddl.watched x, outrider_ddl.newest(x) n
  WHERE w.matched AND previous.state ? 'root' AND NOT seen.state ? 'root' AND matched
    AND table_name <> '' AND NOT n.state ? 'root' AND n.at < now() - interval '1 hour'
    AND n.id = outrider_ddl.oldest_needed(x);
END $$;

-- Publishes what PostgreSQL does not publish by itself, and grants a new match to the relay. It
-- waits for the publication as the user's own ADD TABLE would, since giving up would hide rows.
-- A publication of all tables lacks none, so nothing waits for it.
CREATE OR REPLACE FUNCTION outrider_ddl.publish(w outrider_ddl.watched) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
  rule jsonb := outrider_ddl.rules() -> w.slot;
  state jsonb := outrider_ddl.state(w, NULL);
  tables regclass[] := ARRAY(SELECT jsonb_array_elements_text(state -> 'to_add')::oid);
  lacking text;
BEGIN
  IF tables <> '{}' THEN
    PERFORM set_config('outrider_ddl.nested', 'on', true);
    EXECUTE format('ALTER PUBLICATION %I ADD TABLE ONLY %s', w.publication,
                   array_to_string(tables, ', ONLY '));
    PERFORM set_config('outrider_ddl.nested', '', true);
    INSERT INTO outrider_ddl.added
    SELECT oid, prrelid, CASE WHEN prrelid::text = state ->> 'root' THEN pg_backend_pid() ELSE 0 END
    FROM pg_publication_rel WHERE prrelid = ANY (tables)
      AND (SELECT pubname FROM pg_publication WHERE oid = prpubid) = w.publication;
  END IF;
  -- A GRANT on the schema would make other migrations in it wait, so none is repeated.
  FOR lacking IN SELECT what FROM pg_class c, to_regrole(quote_ident(rule ->> 'role')) r, LATERAL (
    VALUES (format('USAGE ON SCHEMA %I', w.schema_name),
            has_schema_privilege(r, relnamespace, 'USAGE')),
           (format('%s ON %I.%I', rule ->> 'privileges', w.schema_name, w.table_name),
            (SELECT bool_and(has_table_privilege(r, c.oid, p))
             FROM string_to_table(rule ->> 'privileges', ',') p))) g(what, held)
    WHERE w.matched AND c.oid = (state ->> 'root')::oid AND NOT held
  LOOP
    BEGIN
      EXECUTE format('GRANT %s TO %I', lacking, rule ->> 'role');
      -- This row has the xmin of the schema's row, and so tells the GRANT from a later rename.
      INSERT INTO outrider_ddl.added SELECT oid, prrelid, NULL FROM pg_publication_rel
      WHERE lacking LIKE 'USAGE%' AND prrelid = ANY (tables)
        AND (SELECT pubname FROM pg_publication WHERE oid = prpubid) = w.publication;
    EXCEPTION WHEN OTHERS THEN
      RAISE WARNING 'outrider: cannot grant %: %', lacking, SQLERRM;
    END;
  END LOOP;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
  -- This error passes the callers' handlers, so the migration fails before it can hide a row.
  RAISE query_canceled USING HINT = 'Run this transaction again.', MESSAGE = format(
    'outrider: cannot add %s to publication %I: %s', tables, w.publication, SQLERRM);
WHEN OTHERS THEN
  RAISE WARNING 'outrider: cannot add % to publication %: %', tables, w.publication, SQLERRM;
END $$;

-- Returns the memberships in our publications that a running ALTER PUBLICATION ... ADD seems to
-- name. Only the text tells that before the command has run. A wrong guess hides no row, since each
-- table that is released comes back at the command's end.
CREATE OR REPLACE FUNCTION outrider_ddl.named(path name[]) RETURNS oid[] LANGUAGE plpgsql AS $$
DECLARE
  word constant text := $re$(?:"(?:[^"]|"")+"|(?![0-9$])(?:[\w$]|[^\x01-\x7f])+)$re$;
  callers text;
  command text[];
  named oid[] := '{}';
BEGIN
  GET DIAGNOSTICS callers = PG_CONTEXT;  -- It has the text that EXECUTE runs.
  FOR command IN SELECT regexp_matches(unnest(ARRAY[callers, current_query()]),
      format($re$PUBLICATION\s*(%s)\s*\mADD\M((?:"[^"]*"|[^;"])*)$re$, word), 'gi') LOOP
    CONTINUE WHEN NOT EXISTS (SELECT FROM jsonb_each(outrider_ddl.rules())
                              WHERE value ->> 'publication' = (parse_ident(command[1]))[1]);
    named := named || ARRAY(SELECT r.oid
      FROM regexp_matches(command[2], format($re$%s(?:\s*\.\s*%1$s)*$re$, word), 'g') m,
           parse_ident(m[1]) parts, cardinality(parts) n, pg_namespace s, LATERAL (SELECT oid
             FROM pg_class WHERE relname = parts[n]::name AND relnamespace = s.oid OFFSET 0) c,
           pg_publication_rel r JOIN pg_publication p ON p.oid = prpubid
      WHERE nspname = ANY (CASE WHEN n = 1 THEN path ELSE ARRAY[parts[n - 1]::name] END)
        AND prrelid = c.oid AND pubname = (parse_ident(command[1]))[1]::name);
  END LOOP;
  RETURN named;
END $$;

-- Tables that the trigger added leave the publication during its owner's ALTER PUBLICATION, whose
-- ADD TABLE would fail otherwise: those that it names, children, and this session's last migration.
CREATE OR REPLACE FUNCTION outrider_ddl.release_members(path name[], patience text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '200ms' SET jit = off
SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$ DECLARE
  named oid[];
  pub record;
  gone record;
  released oid[];
BEGIN
  IF current_setting('outrider_ddl.nested', true) = 'on' OR outrider_ddl.epoch() IS NULL THEN
    RETURN;
  END IF;
  named := outrider_ddl.named(path);
  PERFORM set_config('outrider_ddl.released', '', true);
  IF named = '{}' AND NOT EXISTS (
      SELECT FROM outrider_ddl.added WHERE pid IN (0, pg_backend_pid())) THEN
    RETURN;  -- Planning the query below would cost more than all the rest.
  END IF;
  PERFORM set_config('outrider_ddl.nested', 'on', true);
  FOR pub IN
    SELECT pubname, r.oid = ANY (named) AS is_named, array_agg(r.oid) AS ids,
           array_agg(relid) AS tables, string_agg('ONLY ' || relid::regclass, ', ') AS list
    FROM (SELECT membership, relid FROM outrider_ddl.added
          WHERE pid = 0 OR (pid, xid) = (SELECT pid, xid FROM outrider_ddl.added
            WHERE pid = pg_backend_pid() ORDER BY xid DESC LIMIT 1)
          UNION SELECT membership, relid FROM outrider_ddl.added
          WHERE named <> '{}' AND membership = ANY (named)) a
    JOIN pg_publication_rel r ON r.oid = membership AND outrider_ddl.is_current(r.xmax)
    JOIN pg_publication p ON p.oid = prpubid AND pg_has_role(pubowner, 'USAGE')
    GROUP BY 1, 2 ORDER BY 2 DESC
  LOOP
    BEGIN
      -- The command would wait for the locks of the tables that it names in any case.
      PERFORM set_config('lock_timeout', CASE WHEN pub.is_named THEN patience ELSE '200' END, true);
      EXECUTE format('ALTER PUBLICATION %I DROP TABLE %s', pub.pubname, pub.list);
      -- A table comes back by its row in `added`, which another session may have replaced during
      -- the wait. An older snapshot still shows the memberships, and so could not add them again.
      SELECT array_agg(membership) AS ids, array_agg(relid) AS tables INTO gone
      FROM outrider_ddl.added WHERE relid = ANY (pub.tables)
        AND NOT EXISTS (SELECT FROM pg_publication_rel WHERE oid = membership);
      IF (gone.tables @> pub.tables) IS NOT TRUE
         OR EXISTS (SELECT FROM pg_publication_rel WHERE oid = ANY (pub.ids)) THEN
        RAISE 'stale';
      END IF;
      released := released || gone.ids;
    EXCEPTION WHEN OTHERS THEN
      NULL;  -- These tables stay in their publication.
    END;
  END LOOP;
  PERFORM set_config('outrider_ddl.nested', '', true),
          set_config('outrider_ddl.released', coalesce(array_to_string(released, ','), ''), true);
END $$;

-- This function sets nothing, so that it sees the session's own settings.
CREATE OR REPLACE FUNCTION outrider_ddl.release() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
  PERFORM outrider_ddl.release_members(pg_catalog.current_schemas(false),
                                       pg_catalog.current_setting('lock_timeout'));
EXCEPTION WHEN OTHERS THEN
  NULL;  -- Every table stays in its publication.
END $$;

-- Returns the outboxes that the present command touched, by its objects alone.
CREATE OR REPLACE FUNCTION outrider_ddl.touched(event text, tag text)
RETURNS SETOF outrider_ddl.watched LANGUAGE plpgsql SET lock_timeout = '200ms' AS $$
DECLARE
  rules jsonb := outrider_ddl.rules();
  o record;
  keys oid[];
  tables oid[];
BEGIN
  FOR o IN
    SELECT classid, objid, object_type, address_names AS names, address_args AS args
    FROM pg_event_trigger_dropped_objects() WHERE event = 'sql_drop' AND NOT is_temporary
    UNION ALL SELECT classid, objid, object_type, a.object_names, a.object_args
    FROM pg_event_trigger_ddl_commands(), pg_identify_object_as_address(classid, objid, 0) a
    WHERE event <> 'sql_drop' AND schema_name IS DISTINCT FROM 'pg_temp'
  LOOP
    IF o.object_type LIKE 'publication %' THEN  -- Any kind of entry for a table or a schema.
      CONTINUE WHEN tag <> 'ALTER PUBLICATION' OR NOT EXISTS (
        SELECT FROM jsonb_each(rules) WHERE value ->> 'publication' = o.args[1]);
      IF o.names[2] IS NULL THEN
        keys := keys || to_regnamespace(quote_ident(o.names[1]))::oid;
      ELSE
        tables := tables || (SELECT oid FROM pg_class WHERE relname = o.names[2]::name
                             AND relnamespace = to_regnamespace(quote_ident(o.names[1])));
      END IF;
    ELSIF o.object_type ~ '^(foreign )?table( column)?$' AND event <> 'sql_drop' THEN
      tables := tables || o.objid;
    ELSIF o.object_type ~ '^((foreign )?table( column)?|schema|extension|publication)$' THEN
      keys := keys || o.objid;
      -- These two commands give many tables another name. A new publication has no key yet.
      IF tag = 'ALTER EXTENSION' OR tag = 'ALTER SCHEMA' AND EXISTS (SELECT FROM jsonb_each(rules)
          WHERE o.names[1] ~ (value ->> 'schemas') OR value -> 'tables' ? o.names[1]) THEN
        tables := tables || ARRAY(SELECT objid FROM pg_depend WHERE refclassid = o.classid
                                  AND refobjid = o.objid AND classid = 'pg_class'::regclass);
      END IF;
      RETURN QUERY SELECT w.* FROM jsonb_each(rules) JOIN outrider_ddl.watched w ON slot = key
      WHERE o.object_type = 'publication' AND value ->> 'publication' = o.names[1];
      PERFORM nextval('outrider_ddl.unrecorded') FROM jsonb_each(rules)  -- The snapshot is too old.
      WHERE NOT FOUND AND o.object_type = 'publication' AND value ->> 'publication' = o.names[1];
    END IF;
  END LOOP;
  IF current_setting('outrider_ddl.released', true) <> '' AND tag = 'ALTER PUBLICATION' THEN
    WITH gone AS (DELETE FROM outrider_ddl.added WHERE membership::text = ANY (string_to_array(
        current_setting('outrider_ddl.released'), ',')) AND NOT EXISTS (
        SELECT FROM pg_publication_rel WHERE oid = membership) RETURNING relid)
    SELECT tables || array_agg(oid) INTO tables FROM gone JOIN pg_class ON oid = relid;
  END IF;
  IF tables <> '{}' THEN
    -- An older snapshot cannot tell whether a table that others have changed since is a member.
    IF current_setting('transaction_isolation') ~ 'repeatable|serializable' AND EXISTS (
         SELECT FROM unnest(tables) t WHERE (SELECT bool_and(outrider_ddl.is_current(xmax))
                                             FROM pg_attribute WHERE attrelid = t) IS NOT TRUE)
       AND EXISTS (SELECT FROM outrider_ddl.objects JOIN pg_class c ON c.oid = object
                   WHERE pg_has_role(session_user, relowner, 'MEMBER')) THEN
      PERFORM nextval('outrider_ddl.unrecorded');
    END IF;
    -- ATTACH PARTITION names only the parent, so its newest partitions count too.
    tables := ARRAY(WITH RECURSIVE t(relid) AS (SELECT unnest(tables) UNION SELECT unnest(ARRAY(
                      SELECT inhparent FROM pg_inherits WHERE inhrelid = relid)) FROM t) TABLE t
                    UNION SELECT inhrelid FROM pg_inherits WHERE tag = 'ALTER TABLE'
                      AND inhparent = ANY (tables) AND age(xmin) <= 0);
    keys := keys || tables;
    RETURN QUERY SELECT * FROM outrider_ddl.outboxes(tables);
  END IF;
  -- One look at the range of OIDs spares a command with many objects a look-up for each.
  IF keys <> '{}' AND EXISTS (SELECT FROM outrider_ddl.objects
      WHERE object >= (SELECT k FROM unnest(keys) k ORDER BY k LIMIT 1)
        AND object <= (SELECT k FROM unnest(keys) k ORDER BY k DESC NULLS LAST LIMIT 1)) THEN
    RETURN QUERY SELECT * FROM outrider_ddl.watched WHERE id = ANY (ARRAY(
      SELECT watched FROM outrider_ddl.objects WHERE object = ANY (keys)));
  END IF;
END $$;

-- Any role can set outrider_ddl.nested, so it only stops recursion and never the recording.
CREATE OR REPLACE FUNCTION outrider_ddl.on_ddl() RETURNS event_trigger LANGUAGE plpgsql
SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
SET plan_cache_mode = force_generic_plan SET quote_all_identifiers = off AS $$
DECLARE
  w outrider_ddl.watched;
BEGIN
  BEGIN
    FOR w IN SELECT * FROM (SELECT DISTINCT ON (slot, schema_name, table_name) *
      FROM outrider_ddl.touched(TG_EVENT, TG_TAG) WHERE TG_TAG NOT IN ('COMMENT', 'SECURITY LABEL')
    ) t ORDER BY id, slot, schema_name, table_name LOOP  -- A table's new name precedes its old one.
      PERFORM outrider_ddl.publish(w) WHERE TG_TAG <> 'ALTER PUBLICATION'
        OR current_setting('outrider_ddl.nested', true) IS DISTINCT FROM 'on';
      PERFORM nextval('outrider_ddl.log_id_seq');  -- The relay then reads the catalog again.
      BEGIN
        PERFORM outrider_ddl.record(w, TG_TAG);
      EXCEPTION WHEN OTHERS THEN
        RAISE LOG 'outrider: % was not recorded: %', TG_TAG, SQLERRM;
        PERFORM nextval('outrider_ddl.unrecorded');
      END;
    END LOOP;
  EXCEPTION WHEN OTHERS THEN
    RAISE WARNING 'outrider: % was not recorded: %', TG_TAG, SQLERRM;
    PERFORM nextval('outrider_ddl.unrecorded');
  END;
EXCEPTION WHEN OTHERS THEN
  NULL;  -- Without its sequence the relay cannot read the log either.
END $$;

-- Starts a slot's log again where it is out of date, as after a crash or a restore.
CREATE OR REPLACE FUNCTION outrider_ddl.resume(slot text) RETURNS void LANGUAGE plpgsql
SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET lock_timeout = '200ms'
SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET quote_all_identifiers = off
AS $$ DECLARE
  rule jsonb := outrider_ddl.rules() -> slot;
BEGIN
  IF current_setting('transaction_read_only')::boolean OR outrider_ddl.epoch() IS NULL THEN
    RETURN;
  END IF;
  PERFORM outrider_ddl.forget(array_agg(id)) FROM outrider_ddl.watched w
  WHERE w.slot = resume.slot AND origin <> (SELECT outrider_ddl.origin());
  DELETE FROM outrider_ddl.added WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = relid);
  INSERT INTO outrider_ddl.watched (slot, publication, schema_name, table_name, matched)
  SELECT resume.slot, rule ->> 'publication', * FROM (
    SELECT key, jsonb_array_elements_text(value), false FROM jsonb_each(rule -> 'tables')
    UNION ALL SELECT '', '', true WHERE rule ? 'pattern'
    UNION ALL SELECT schema_name, table_name, true FROM outrider_ddl.outboxes(ARRAY(SELECT oid
      FROM pg_class WHERE rule ? 'pattern' AND relkind IN ('r', 'p'))) o
    WHERE o.slot = resume.slot AND matched) t
  EXCEPT SELECT w.slot, publication, schema_name, table_name, matched FROM outrider_ddl.watched w
  ON CONFLICT DO NOTHING;
  PERFORM outrider_ddl.record(w, NULL) FROM outrider_ddl.watched w WHERE w.slot = resume.slot
    AND (matched AND table_name <> ''
         AND (outrider_ddl.newest(w)).epoch = outrider_ddl.epoch()) IS NOT TRUE;
END $$;

-- Replaces a slot's rule, or removes it if that is NULL.
CREATE OR REPLACE FUNCTION outrider_ddl.watch(slot_name text, rule jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$ DECLARE
  was jsonb := outrider_ddl.rules() -> slot_name;
BEGIN
  EXECUTE 'CREATE OR REPLACE FUNCTION outrider_ddl.rules() RETURNS jsonb LANGUAGE sql STABLE AS '
    || quote_literal(format('SELECT %L::jsonb',
         jsonb_strip_nulls(outrider_ddl.rules() || jsonb_build_object(slot_name, rule))));
  -- A table that is listed under a new name keeps the log of its old one.
  UPDATE outrider_ddl.watched w SET (schema_name, table_name) = (name ->> 0, name ->> 1)
  FROM (SELECT x.id, state -> 'members' -> (state ->> 'root') AS name
        FROM outrider_ddl.watched x, outrider_ddl.newest(x) WHERE slot = slot_name) r
  WHERE r.id = w.id AND rule -> 'tables' -> (name ->> 0) ? (name ->> 1) AND NOT EXISTS (SELECT
    FROM outrider_ddl.watched WHERE (slot, schema_name, table_name) = (w.slot, name->>0, name->>1));
  PERFORM outrider_ddl.forget(ARRAY(SELECT id FROM outrider_ddl.watched WHERE slot = slot_name
    AND (publication = rule ->> 'publication'
      AND matched <> coalesce(rule -> 'tables' -> schema_name ? table_name, false)
      AND (NOT matched OR was -> 'pattern' = rule -> 'pattern' OR table_name <> ''
           AND schema_name || '.' || table_name ~ (rule ->> 'pattern'))) IS NOT TRUE));
  DELETE FROM outrider_ddl.added WHERE was <> coalesce(rule, '{}');  -- They might not come back.
  PERFORM outrider_ddl.resume(slot_name);
END $$;

-- For the relay: a value that changes when DDL on an outbox runs, or commits after `since`.
CREATE OR REPLACE FUNCTION outrider_ddl.version(since pg_snapshot) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET jit = off
SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$ BEGIN
  RETURN concat_ws(' ', outrider_ddl.epoch(), (SELECT last_value FROM outrider_ddl.log_id_seq),
    EXISTS (SELECT FROM outrider_ddl.log
            WHERE xid >= pg_snapshot_xmin(since) AND NOT pg_visible_in_snapshot(xid, since)));
END $$;

-- For the relay: the tables whose rows the slot may still hold, and the gaps after `bookmark`.
-- A bookmark is a snapshot, as entries commit out of order, and a time, as a failover reuses xids.
-- Before the first one it is a position as a number, which the slot may have passed since.
CREATE OR REPLACE FUNCTION outrider_ddl.history(
  slot text, schema_name text, table_name text, publication text, bookmark text)
RETURNS TABLE (recorded_since pg_lsn, next_bookmark text, past_members json, recorded_gaps json)
LANGUAGE plpgsql STABLE ROWS 1 SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET jit = off SET lock_timeout = '200ms' SET enable_seqscan = off
SET plan_cache_mode = force_generic_plan SET quote_all_identifiers = off AS $$
DECLARE
  w outrider_ddl.watched;
  newest outrider_ddl.log;
  key text[] COLLATE "default" := ARRAY[$1, $2, $3, $4];  -- The index is useless for a name's "C".
  oldest bigint;
  unread bigint[];
  parts text[] := string_to_array(nullif(bookmark, ''), '/');
BEGIN
  IF pg_is_in_recovery() THEN RETURN; END IF;
  SELECT * INTO w FROM outrider_ddl.watched x WHERE origin = (SELECT outrider_ddl.origin())
    AND (x.slot, x.schema_name, x.table_name, x.publication) = (key[1], key[2], key[3], key[4]);
  newest := outrider_ddl.newest(w);
  oldest := outrider_ddl.oldest_needed(w);
  unread := ARRAY(
    SELECT l.id FROM outrider_ddl.log l
    WHERE l.watched = w.id AND pg_visible_in_snapshot(l.xid, pg_current_snapshot())
      AND CASE WHEN parts[2] IS NULL THEN l.id >= oldest OR l.lsn - '0/0' >= parts[1]::numeric
               ELSE NOT pg_visible_in_snapshot(l.xid, parts[1]::pg_snapshot)
                    OR extract(epoch FROM l.at) > parts[2]::numeric END);
  -- A pattern may have thousands of matches, so only those that changed are compared. The row of
  -- the pattern itself shows an unrecorded change of the publication.
  IF newest.epoch = outrider_ddl.epoch() AND (w.matched AND w.table_name <> '' AND unread = '{}'
     OR outrider_ddl.holds(newest.state,
                           outrider_ddl.state(w, (newest.state ->> 'root')::oid))) THEN
    recorded_since := newest.complete_since;
  END IF;
  SELECT json_agg(x) INTO past_members FROM (
    SELECT m.key AS oid, m.value ->> 0 AS schema, m.value ->> 1 AS name, max(l.id) AS entry
    FROM outrider_ddl.log l, jsonb_each(l.state -> 'members') m
    WHERE l.watched = w.id AND l.id >= oldest GROUP BY 1, 2, 3 ORDER BY 1, 2, 3) x;
  IF unread <> '{}' THEN
    SELECT format('%s/%s', pg_current_snapshot(), extract(epoch FROM max(l.at)))
    INTO next_bookmark FROM outrider_ddl.log l;
    SELECT json_agg(x) INTO recorded_gaps FROM (
      SELECT g.kind, format('%s (%s)', g.what, (array_agg(l.command ORDER BY l.id))[1]) AS what,
             g.omitted, min(coalesce(g.lsn, l.lsn)) AS lsn,
             min(coalesce(g.oldest_xid, l.oldest_xid)::text::numeric) AS xid
      FROM outrider_ddl.log l, jsonb_to_recordset(l.gaps)
             g(kind text, what text, lsn pg_lsn, oldest_xid xid8, omitted text)
      WHERE l.watched = w.id AND l.id = ANY (unread)
      GROUP BY g.kind, g.what, g.omitted ORDER BY 4) x;
  END IF;
  RETURN NEXT;
END $$;

-- The tables hold nothing that the catalogs do not show to everyone.
GRANT USAGE ON SCHEMA outrider_ddl TO PUBLIC;
GRANT SELECT ON ALL TABLES IN SCHEMA outrider_ddl TO PUBLIC;
GRANT SELECT ON ALL SEQUENCES IN SCHEMA outrider_ddl TO PUBLIC;
GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA outrider_ddl TO PUBLIC;

-- ALWAYS: also under session_replication_role = replica, which migration tools like to set.
DO $$
DECLARE
  t record;
BEGIN
  FOR t IN SELECT * FROM (VALUES
    ('outrider_ddl_start', 'ddl_command_start WHEN TAG IN (''ALTER PUBLICATION'')', 'release'),
    ('outrider_ddl_end', 'ddl_command_end', 'on_ddl'), ('outrider_ddl_drop', 'sql_drop', 'on_ddl')
  ) v(name, event, function) LEFT JOIN pg_catalog.pg_event_trigger ON evtname = name
  WHERE evtenabled IS DISTINCT FROM 'A' LOOP
    IF t.evtname IS NULL THEN
      EXECUTE pg_catalog.format('CREATE EVENT TRIGGER %I ON %s EXECUTE FUNCTION outrider_ddl.%I()',
                                t.name, t.event, t.function);
    END IF;
    EXECUTE pg_catalog.format('ALTER EVENT TRIGGER %I ENABLE ALWAYS', t.name);
  END LOOP;
END $$;

-- begin of upgrade
-- The logs go on unbroken, so that the relay still trusts them for the time before the upgrade.
DO $$
DECLARE
  old_epoch text := nullif(pg_catalog.current_setting('outrider_ddl.upgraded', true), '');
BEGIN
  IF old_epoch IS NULL THEN
    RETURN;
  END IF;
  PERFORM pg_catalog.set_config('outrider_ddl.upgraded', '', true);
  UPDATE outrider_ddl.log SET epoch = outrider_ddl.epoch() WHERE epoch = old_epoch;
  PERFORM outrider_ddl.record(w, 'upgrade') FROM outrider_ddl.watched w;
  PERFORM outrider_ddl.watch(slot, rule)
  FROM (SELECT DISTINCT ON (slot) slot, publication, pg_catalog.jsonb_build_object('publication',
               publication, 'tables', pg_catalog.jsonb_object_agg(schema_name, names)) AS rule
        FROM (SELECT slot, publication, schema_name, pg_catalog.jsonb_agg(table_name) AS names,
                     pg_catalog.max(id) AS id FROM outrider_ddl.watched GROUP BY 1, 2, 3) s
        GROUP BY 1, 2 ORDER BY 1, pg_catalog.max(id) DESC) r;
END $$;
-- end of upgrade
-- end of objects

SELECT outrider_ddl.watch(:'slot', rule || jsonb_build_object('publication', :'publication'::text,
  'tables', coalesce(rule -> 'tables', '{}') || jsonb_build_object(:'schema'::text,
    (coalesce(rule -> 'tables' -> :'schema', '[]') - :'table'::text) || to_jsonb(:'table'::text))))
AS watched FROM coalesce(outrider_ddl.rules() -> :'slot', '{}') rule \gset
COMMIT;
