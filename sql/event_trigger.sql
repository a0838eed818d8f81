-- An event trigger that records DDL which affects an outbox table, so that the relay need not infer
-- it from the catalog. It also adds new inheritance children to the publication.
--
-- Who:   a superuser, or a role that a managed service allows to create event triggers; after the
--        table and the publication. `outrider init` does the same. PostgreSQL 14 or later.
-- How:   psql -d app -f sql/event_trigger.sql [-v slot=outrider] [-v publication=outrider]
--        [-v schema=public] [-v table=outbox]
-- Again: enables the trigger if it was disabled; with another slot or table it watches that too.
-- Cost:  a few catalog queries per watched table after each DDL statement, none on INSERT.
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
  END IF;
END $$;

CREATE TABLE IF NOT EXISTS outrider_ddl.watched (
  id integer GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  slot text NOT NULL,
  schema_name text NOT NULL,
  table_name text NOT NULL,
  publication text NOT NULL,
  UNIQUE (slot, schema_name, table_name, publication)
);

-- One entry for each state in which rows could be written. Unlogged, because one decoded insert
-- between DROP PUBLICATION and CREATE PUBLICATION would break every slot of that publication.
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

-- Children that the trigger added to a publication, by their row of pg_publication_rel.
CREATE UNLOGGED TABLE IF NOT EXISTS outrider_ddl.added (membership oid NOT NULL);

-- The last transaction whose DDL was not recorded. A sequence takes no row lock and is not decoded.
CREATE SEQUENCE IF NOT EXISTS outrider_ddl.unrecorded;

-- Changes whenever DDL may have gone unrecorded; NULL while that is still so.
CREATE OR REPLACE FUNCTION outrider_ddl.epoch() RETURNS text
LANGUAGE sql STABLE AS $$
  SELECT concat_ws(' ', t.oid, t.xmin, u.last_value)
  FROM pg_event_trigger t, outrider_ddl.unrecorded u
  WHERE t.evtname = 'outrider_ddl_end' AND t.evtenabled = 'A'
    AND (pg_visible_in_snapshot(u.last_value::text::xid8, pg_current_snapshot())
         -- Not a transaction of this server: the database was restored from a dump.
         OR age(xid(u.last_value::text::xid8)) < 0)
$$;

CREATE OR REPLACE FUNCTION outrider_ddl.inserted(tables oid[]) RETURNS numeric
LANGUAGE sql AS $$
  SELECT coalesce(sum(pg_stat_get_xact_tuples_inserted(t)), 0) FROM unnest(tables) t
  HAVING current_setting('track_counts')::boolean
$$;

-- What decides whether rows reach the stream. While no table has the watched name, the table that
-- had it last is followed. Reads catalogs only, so it waits for no lock on a user's table.
CREATE OR REPLACE FUNCTION outrider_ddl.state(w outrider_ddl.watched, last_root oid) RETURNS jsonb
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  root oid;
  pub record;
  schemas oid[];
BEGIN
  SELECT c.oid INTO root FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE n.nspname = w.schema_name::name AND c.relname = w.table_name::name
    AND c.relkind IN ('r', 'p', 'f');
  root := coalesce(root, last_root);
  SELECT p.xmin AS version, p.* INTO pub FROM pg_publication p WHERE p.pubname = w.publication;
  IF current_setting('server_version_num')::integer >= 150000 THEN
    schemas := ARRAY(SELECT pnnspid FROM pg_publication_namespace WHERE pnpubid = pub.oid);
  END IF;
  RETURN (
    WITH RECURSIVE tree(relid) AS (
      SELECT root UNION SELECT i.inhrelid FROM tree JOIN pg_inherits i ON i.inhparent = tree.relid
    ), member AS (
      SELECT c.oid, c.relname, c.relkind, c.relpersistence, c.relispartition, n.nspname,
             format('%I.%I', n.nspname, c.relname) AS name, to_jsonb(r) AS listed,
             (pub.puballtables OR n.oid = ANY (schemas)) IS TRUE AS covered,
             concat_ws(' ', n.xmin, r.oid,
                       (SELECT xmin FROM pg_type WHERE oid = c.reltype)) AS trace,
             concat_ws(' ', n.nspowner, c.relowner) AS owners
      FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
      LEFT JOIN pg_publication_rel r ON r.prpubid = pub.oid AND r.prrelid = c.oid
      WHERE c.oid = ANY (ARRAY(SELECT relid FROM tree))
    )
    SELECT jsonb_strip_nulls(jsonb_build_object(
      'root', root,
      'members', jsonb_object_agg(oid, jsonb_build_array(nspname, relname)),
      'unlogged', min(name || ' was unlogged or foreign')
        FILTER (WHERE relkind = 'f' OR relkind = 'r' AND relpersistence <> 'p'),
      'unpublished', min(CASE
        WHEN pub.oid IS NULL THEN 'the publication did not exist'
        WHEN NOT pub.pubinsert THEN 'the publication did not publish inserts'
        WHEN relispartition THEN CASE WHEN oid = root THEN name || ' was a partition' END
        WHEN relkind = 'p' AND NOT pub.pubviaroot THEN 'publish_via_partition_root was off'
        WHEN covered THEN NULL
        WHEN listed IS NULL THEN name || ' was not in the publication'
        WHEN listed ->> 'prqual' IS NOT NULL AND oid <> root THEN name || ' had a row filter' END),
      -- Apart, since only the relay knows whether this one is meant.
      'filtered', min(name || ' had a row filter')
        FILTER (WHERE oid = root AND NOT covered AND listed ->> 'prqual' IS NOT NULL),
      'omitted', (SELECT jsonb_agg(DISTINCT a.attname) FROM member m
                  JOIN pg_attribute a ON a.attrelid = m.oid AND a.attnum > 0 AND NOT a.attisdropped
                  WHERE m.listed ->> 'prattrs' IS NOT NULL
                    AND NOT m.listed -> 'prattrs' @> to_jsonb(a.attnum)),
      -- A table without a replica identity refuses UPDATE and DELETE once these are published.
      'to_add', jsonb_agg(oid ORDER BY oid) FILTER (
        WHERE oid <> root AND NOT relispartition AND relkind = 'r' AND relpersistence = 'p'
          AND NOT covered AND listed IS NULL
          AND (NOT (pub.pubupdate OR pub.pubdelete)
               OR EXISTS (SELECT FROM pg_index WHERE indrelid = member.oid AND indisprimary))
          AND EXISTS (SELECT FROM member m
                      WHERE m.oid = root AND (m.covered OR m.listed IS NOT NULL))),
      'owners', hashtextextended(concat(pub.pubowner, string_agg(owners, ',' ORDER BY oid)), 0),
      -- Gives away changes for which no trigger fired, even if they were undone.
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
LANGUAGE sql STABLE AS $$
  SELECT * FROM outrider_ddl.log WHERE watched = w.id ORDER BY id DESC LIMIT 1
$$;

-- The entry that was in force at the oldest position which the slot may still decode.
CREATE OR REPLACE FUNCTION outrider_ddl.oldest_needed(w outrider_ddl.watched) RETURNS bigint
LANGUAGE sql STABLE AS $$
  SELECT coalesce(max(id), 0) FROM outrider_ddl.log
  WHERE watched = w.id AND lsn <= coalesce(
    (SELECT restart_lsn FROM pg_replication_slots WHERE slot_name = w.slot), lsn)
$$;

-- What the step from one state to the next means for rows.
CREATE OR REPLACE FUNCTION outrider_ddl.gaps(w outrider_ddl.watched, was jsonb, state jsonb)
RETURNS jsonb LANGUAGE sql AS $$
  SELECT coalesce(jsonb_agg(jsonb_strip_nulls(to_jsonb(g))), '[]') FROM (
    VALUES ('unlogged', $3 ->> 'unlogged', NULL::pg_lsn, NULL::xid8, NULL::text),
           ('unpublished', $3 ->> 'unpublished', NULL, NULL, NULL),
           ('filtered', $3 ->> 'filtered', NULL, NULL, NULL)
    UNION ALL
    -- Only the relay knows which columns it uses.
    SELECT 'unpublished', format('the publication left out column %I', c), NULL, NULL, c
    FROM jsonb_array_elements_text($3 -> 'omitted') c
    WHERE was IS NOT NULL AND (was -> 'omitted' ? c) IS NOT TRUE
    UNION ALL
    -- Rows written before a table joined. A replacement for the outbox may hold copies by design.
    SELECT 'joined', format('%s joined it with rows already in it', m::oid::regclass),
           e.lsn, e.oldest_xid, NULL
    FROM jsonb_object_keys($3 -> 'members') m, LATERAL (
      SELECT l.lsn, l.oldest_xid, (l.state -> 'members' ? m) IS TRUE AS was_member
      FROM outrider_ddl.log l WHERE l.watched = w.id
      ORDER BY CASE WHEN l.state -> 'members' ? m THEN -l.id ELSE l.id END LIMIT 1) e
    WHERE (was -> 'members' ? m) IS NOT TRUE
      AND CASE WHEN e.was_member OR was -> 'root' = $3 -> 'root'
               THEN pg_relation_size(m::oid) > 0 END
  ) g(kind, what, lsn, oldest_xid, omitted) WHERE what IS NOT NULL
$$;

-- PostgreSQL publishes new partitions by itself, but not new inheritance children.
CREATE OR REPLACE FUNCTION outrider_ddl.add_children(w outrider_ddl.watched, children jsonb)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  child oid;
BEGIN
  FOR child IN SELECT jsonb_array_elements_text(children) LOOP
    EXECUTE format('ALTER PUBLICATION %I ADD TABLE ONLY %s', w.publication, child::regclass);
    INSERT INTO outrider_ddl.added
    SELECT r.oid FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid
    WHERE p.pubname = w.publication AND r.prrelid = child;
  END LOOP;
EXCEPTION WHEN OTHERS THEN
  RAISE WARNING 'outrider: cannot add % to publication %: %', child::regclass, w.publication, SQLERRM;
END $$;

-- Appends the present state if it is new. Without a command nobody saw how it came about.
CREATE OR REPLACE FUNCTION outrider_ddl.record(w outrider_ddl.watched, tag text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
  seen record;
  previous outrider_ddl.log;
  present jsonb;
  present_epoch text;
  since pg_lsn;
  tables oid[];
BEGIN
  -- One snapshot for all three, or DDL that commits in between would look unrecorded.
  SELECT n AS entry, outrider_ddl.state(w, (n.state ->> 'root')::oid) AS state,
         coalesce(outrider_ddl.epoch(), '') AS epoch
  INTO seen FROM outrider_ddl.newest(w) n;
  previous := seen.entry;
  present := seen.state;
  present_epoch := seen.epoch;
  since := previous.complete_since;
  IF tag IS NOT NULL AND present ? 'to_add' THEN
    PERFORM outrider_ddl.add_children(w, present -> 'to_add');
    present := outrider_ddl.state(w, (present ->> 'root')::oid);
  END IF;
  IF present = previous.state AND present_epoch = previous.epoch THEN
    RETURN;
  END IF;
  IF tag IS NULL AND NOT outrider_ddl.holds(previous.state, present)
     OR present_epoch IS DISTINCT FROM previous.epoch THEN
    since := pg_current_wal_insert_lsn();
  END IF;
  tables := ARRAY(
    SELECT jsonb_object_keys(present -> 'members')::oid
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
  INSERT INTO outrider_ddl.log (watched, command, state, gaps, epoch, complete_since, counted, inserted)
  VALUES (w.id, coalesce(tag, 'unrecorded DDL'), present,
          outrider_ddl.gaps(w, previous.state, present), present_epoch, since, tables,
          outrider_ddl.inserted(tables));
  DELETE FROM outrider_ddl.log WHERE watched = w.id AND id IN (
    SELECT id FROM outrider_ddl.log
    WHERE watched = w.id AND at < now() - interval '30 days'
      AND id < (SELECT outrider_ddl.oldest_needed(w)) FOR UPDATE SKIP LOCKED);
END $$;

-- Children that the trigger added leave the publication for the length of a statement which their
-- membership could fail: the user's own ADD TABLE, or SET UNLOGGED. No other session sees that.
CREATE OR REPLACE FUNCTION outrider_ddl.remove_children() RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
  member record;
BEGIN
  FOR member IN
    WITH gone AS (DELETE FROM outrider_ddl.added RETURNING membership)
    SELECT p.pubname, r.prrelid::regclass AS child
    FROM gone JOIN pg_publication_rel r ON r.oid = gone.membership
    JOIN pg_publication p ON p.oid = r.prpubid
  LOOP
    EXECUTE format('ALTER PUBLICATION %I DROP TABLE ONLY %s', member.pubname, member.child);
  END LOOP;
END $$;

-- The lock timeout is below deadlock_timeout's default, so the trigger gives way first.
CREATE OR REPLACE FUNCTION outrider_ddl.on_ddl() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET lock_timeout = '200ms' SET jit = off AS $$
DECLARE
  stack text;
  may_unlog boolean;
  -- Writing the log there could fail a user's COMMIT with a serialization error.
  is_serializable boolean := current_setting('transaction_isolation') = 'serializable';
BEGIN
  GET DIAGNOSTICS stack = PG_CONTEXT;
  may_unlog := current_query() || stack ~* 'set\s+unlogged';
  IF stack ~ 'outrider_ddl\.(add|remove)_children\(' THEN
    RETURN;
  ELSIF TG_EVENT = 'ddl_command_start' THEN
    IF (TG_TAG = 'ALTER PUBLICATION' OR may_unlog)
       AND NOT is_serializable AND outrider_ddl.epoch() IS NOT NULL THEN
      PERFORM outrider_ddl.remove_children();
    END IF;
  ELSIF (SELECT bool_and(schema_name IS NOT DISTINCT FROM 'pg_temp')
         FROM pg_event_trigger_ddl_commands()) THEN
    RETURN;
  ELSIF is_serializable THEN
    -- Other DDL, such as pg_repack's, leaves the log complete. The first two tests cover objects
    -- that are newer than this transaction's snapshot.
    IF may_unlog OR TG_TAG ~ 'PUBLICATION' OR EXISTS (
      SELECT FROM outrider_ddl.watched w, outrider_ddl.newest(w) n
      WHERE NOT outrider_ddl.holds(n.state, outrider_ddl.state(w, (n.state ->> 'root')::oid))
    ) THEN
      PERFORM setval('outrider_ddl.unrecorded', pg_current_xact_id()::text::bigint);
    END IF;
  ELSE
    PERFORM outrider_ddl.record(w, TG_TAG) FROM outrider_ddl.watched w;
  END IF;
EXCEPTION WHEN OTHERS THEN
  RAISE WARNING 'outrider: % was not recorded: %', TG_TAG, SQLERRM;
  BEGIN
    PERFORM setval('outrider_ddl.unrecorded', pg_current_xact_id()::text::bigint);
  EXCEPTION WHEN OTHERS THEN
    NULL;  -- The newest entry no longer matches the catalog, which the relay notices too.
  END;
END $$;

-- A table that is watched under a new name keeps the log of its old one.
CREATE OR REPLACE FUNCTION outrider_ddl.follow_renames(slot text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
  pair record;
BEGIN
  FOR pair IN
    SELECT DISTINCT ON (w.id) was.id AS old_id, w.* FROM outrider_ddl.watched w
    JOIN outrider_ddl.watched was USING (slot, publication), outrider_ddl.newest(was) n
    WHERE w.slot = follow_renames.slot AND (outrider_ddl.newest(w)).id IS NULL
      AND n.state -> 'members' -> (n.state ->> 'root')
          = jsonb_build_array(w.schema_name, w.table_name)
  LOOP
    DELETE FROM outrider_ddl.watched WHERE id = pair.id;
    UPDATE outrider_ddl.watched SET schema_name = pair.schema_name, table_name = pair.table_name
    WHERE id = pair.old_id;
  END LOOP;
END $$;

-- Starts the log again where it is out of date, as after a crash. Otherwise it changes nothing.
CREATE OR REPLACE FUNCTION outrider_ddl.resume(slot text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET lock_timeout = '200ms' SET jit = off AS $$
BEGIN
  IF NOT current_setting('transaction_read_only')::boolean THEN
    PERFORM outrider_ddl.follow_renames(slot);
    PERFORM outrider_ddl.record(w, NULL) FROM outrider_ddl.watched w
    WHERE w.slot = resume.slot AND outrider_ddl.epoch() IS NOT NULL;
  END IF;
END $$;

-- For the relay: the tables whose rows the slot may still hold, and the gaps after `bookmark`.
-- A bookmark is a snapshot, as entries commit out of order, and a time, as a failover reuses xids.
CREATE OR REPLACE FUNCTION outrider_ddl.history(
  slot text, schema_name text, table_name text, publication text, bookmark text)
RETURNS TABLE (recorded_since pg_lsn, next_bookmark text, past_members json, recorded_gaps json)
LANGUAGE plpgsql STABLE SECURITY DEFINER ROWS 1
SET search_path = pg_catalog, pg_temp SET lock_timeout = '200ms' SET jit = off AS $$
DECLARE
  w outrider_ddl.watched;
  newest outrider_ddl.log;
  oldest bigint;
  unread bigint[];
  parts text[] := regexp_match(bookmark, '^(\d+:\d+:[\d,]*)/([\d.]+)$');
BEGIN
  SELECT * INTO w FROM outrider_ddl.watched x
  WHERE (x.slot, x.schema_name, x.table_name, x.publication) = ($1, $2, $3, $4);
  IF NOT FOUND OR pg_is_in_recovery() THEN
    RETURN;
  END IF;
  newest := outrider_ddl.newest(w);
  oldest := outrider_ddl.oldest_needed(w);
  IF newest.epoch = outrider_ddl.epoch()
     AND outrider_ddl.holds(newest.state,
                            outrider_ddl.state(w, (newest.state ->> 'root')::oid)) THEN
    recorded_since := newest.complete_since;
  END IF;
  unread := ARRAY(
    SELECT l.id FROM outrider_ddl.log l
    WHERE l.watched = w.id AND pg_visible_in_snapshot(l.xid, pg_current_snapshot())
      AND CASE WHEN parts IS NULL THEN l.id >= oldest
               ELSE NOT pg_visible_in_snapshot(l.xid, parts[1]::pg_snapshot)
                    OR extract(epoch FROM l.at) > parts[2]::numeric END);
  IF unread <> '{}' THEN
    SELECT format('%s/%s', pg_current_snapshot(), extract(epoch FROM max(l.at)))
    INTO next_bookmark FROM outrider_ddl.log l;
  END IF;
  SELECT json_agg(x) INTO past_members FROM (
    SELECT m.key AS oid, m.value ->> 0 AS schema, m.value ->> 1 AS name, max(l.id) AS entry
    FROM outrider_ddl.log l, jsonb_each(l.state -> 'members') m
    WHERE l.watched = w.id AND l.id >= oldest GROUP BY 1, 2, 3 ORDER BY 1, 2, 3) x;
  SELECT json_agg(x) INTO recorded_gaps FROM (
    SELECT g.kind, format('%s (%s)', g.what, (array_agg(l.command ORDER BY l.id))[1]) AS what,
           g.omitted, min(coalesce(g.lsn, l.lsn)) AS lsn,
           min(coalesce(g.oldest_xid, l.oldest_xid)::text::numeric) AS xid
    FROM outrider_ddl.log l,
         jsonb_to_recordset(l.gaps) g(kind text, what text, lsn pg_lsn, oldest_xid xid8,
                                      omitted text)
    WHERE l.watched = w.id AND l.id = ANY (unread)
    GROUP BY g.kind, g.what, g.omitted ORDER BY 4) x;
  RETURN NEXT;
END $$;

-- The tables hold nothing that the catalogs do not show to everyone.
GRANT USAGE ON SCHEMA outrider_ddl TO PUBLIC;
GRANT SELECT ON ALL TABLES IN SCHEMA outrider_ddl TO PUBLIC;
GRANT SELECT ON ALL SEQUENCES IN SCHEMA outrider_ddl TO PUBLIC;
GRANT EXECUTE ON FUNCTION outrider_ddl.history, outrider_ddl.resume TO PUBLIC;

-- ALWAYS: also under session_replication_role = replica, which migration tools like to set.
DO $$
DECLARE
  trigger_name name;
BEGIN
  IF NOT EXISTS (SELECT FROM pg_catalog.pg_event_trigger WHERE evtname = 'outrider_ddl_start') THEN
    CREATE EVENT TRIGGER outrider_ddl_start ON ddl_command_start
      WHEN TAG IN ('ALTER PUBLICATION', 'ALTER TABLE') EXECUTE FUNCTION outrider_ddl.on_ddl();
  END IF;
  IF NOT EXISTS (SELECT FROM pg_catalog.pg_event_trigger WHERE evtname = 'outrider_ddl_end') THEN
    CREATE EVENT TRIGGER outrider_ddl_end ON ddl_command_end EXECUTE FUNCTION outrider_ddl.on_ddl();
  END IF;
  FOR trigger_name IN SELECT evtname FROM pg_catalog.pg_event_trigger
      WHERE evtname IN ('outrider_ddl_start', 'outrider_ddl_end') AND evtenabled <> 'A' LOOP
    EXECUTE 'ALTER EVENT TRIGGER ' || pg_catalog.quote_ident(trigger_name) || ' ENABLE ALWAYS';
  END LOOP;
END $$;
-- end of objects

INSERT INTO outrider_ddl.watched (slot, schema_name, table_name, publication)
VALUES (:'slot', :'schema', :'table', :'publication') ON CONFLICT DO NOTHING;
SELECT outrider_ddl.resume(:'slot') AS resumed \gset
COMMIT;
