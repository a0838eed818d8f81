-- The inbox of a consumer: which events it has processed, so that a repeated record does nothing,
-- the dead letters of those that it could not process, and how far it has read each partition.
--
-- Who:   a role with CREATE on the database of the consumer; once for all consumers in it.
-- How:   psql -d app -f sql/inbox.sql [-v app=ROLE], where ROLE is what the consumer connects as
-- Again: adds what is missing, keeps the ids and the letters. Run it again for another role.
-- Cost:  a row of about 100 bytes and two index entries for each event and consumer, until pruned.
-- For each record, in any language:
--   BEGIN;
--   SELECT outrider.claim_event('emails', header "id", topic, key, payload);
--   -- False: the event is known, ROLLBACK. Else do the work, in this same transaction:
--   INSERT INTO mails …;
--   COMMIT;
-- and only then commit the record's offset to Kafka. C++ has outrider/client/inbox.h for all of it.
--
-- Pruning, if ids are not to stay: CALL outrider.prune_processed_events('30 days');
-- An id has to be kept for longer than its record can come again: longer than the topic's
-- retention, an outage of the relay, and the time in which somebody sends dead letters once more.
--
-- Dead letters, which outrider/client/inbox.h stores:
--   SELECT * FROM outrider.list_inbox_letters();
--   SELECT outrider.retry_inbox_letter(17);    -- a running inbox hands it to its handler again
--   SELECT outrider.discard_inbox_letter(17);  -- it never takes effect
-- Records that Kafka no longer had:
--   SELECT * FROM outrider.inbox_gaps WHERE accepted_at IS NULL;
--   SELECT outrider.accept_inbox_gap(3);
\set ON_ERROR_STOP on
-- The variable app stays unset, since a script that follows in this session would grant to it.
\if :{?app}
SELECT :'app' AS inbox_app \gset
\else
\set inbox_app
\endif

-- The rest is one DO block, which gets psql's variables in `given`.
SELECT pg_catalog.concat('DO ', pg_catalog.quote_literal(pg_catalog.concat(
  'DECLARE given CONSTANT jsonb := ', pg_catalog.quote_literal(pg_catalog.jsonb_build_object(
    'app', :'inbox_app')), ';', $install$
  command text;
BEGIN
IF NOT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = 'outrider') THEN
  CREATE SCHEMA outrider;
END IF;

-- Collation "C": an upgrade of the system's own would put the index, and so uniqueness, at risk.
CREATE TABLE IF NOT EXISTS outrider.processed_events (
  event_id     text        COLLATE "C" NOT NULL,
  consumer     text        COLLATE "C" NOT NULL,
  processed_at timestamptz NOT NULL DEFAULT now(),
  -- Both are NULL where the id alone tells the event from all others.
  topic        text        COLLATE "C",
  digest       bytea,
  PRIMARY KEY (event_id, consumer)
);

-- What comes from a record or an exception is kept as bytes, because it may be no valid text here.
CREATE TABLE IF NOT EXISTS outrider.inbox_dead_letters (
  number        bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  event_id      text        COLLATE "C" NOT NULL,
  consumer      text        COLLATE "C" NOT NULL,
  event_type    bytea,
  topic         text        COLLATE "C" NOT NULL,
  partition     integer     NOT NULL,
  record_offset bigint      NOT NULL,
  timestamp_ms  bigint,
  key           bytea,
  payload       bytea,
  header_names  bytea[]     NOT NULL,
  header_values bytea[]     NOT NULL,
  stored_at     timestamptz NOT NULL DEFAULT now(),
  attempts      integer     NOT NULL,
  error         bytea,
  error_code    text,
  failed_at     timestamptz,
  -- The letter waits for a person while this is NULL.
  retry_at      timestamptz,
  -- Such a letter is tried only after the earlier letters of its topic and key have gone.
  in_order      boolean     NOT NULL,
  -- The link to one of those letters only keeps this one out of the search for due letters.
  behind        bigint      REFERENCES outrider.inbox_dead_letters ON DELETE SET NULL,
  -- The handler of such a letter is missing or broken. It is tried by itself once that is mended.
  is_held       boolean     NOT NULL DEFAULT false,
  UNIQUE (event_id, consumer)
);

-- Columns that the tables of earlier releases lack. IF NOT EXISTS would lock before it looks.
IF NOT EXISTS (SELECT FROM pg_catalog.pg_attribute
               WHERE attrelid = 'outrider.processed_events'::regclass AND attname = 'digest') THEN
  ALTER TABLE outrider.processed_events ADD topic text COLLATE "C", ADD digest bytea;
END IF;
IF NOT EXISTS (SELECT FROM pg_catalog.pg_attribute
               WHERE attrelid = 'outrider.inbox_dead_letters'::regclass AND attname = 'is_held') THEN
  ALTER TABLE outrider.inbox_dead_letters ADD is_held boolean NOT NULL DEFAULT false;
  -- A letter that is not in order may have been overtaken, so it is left to a person.
  UPDATE outrider.inbox_dead_letters SET is_held = true
  WHERE in_order AND error = 'no handler for type '::bytea || event_type;
END IF;

-- The work of all records before next_offset is in this database. The last of them is named, so that
-- a topic that was made anew can be told from the old one.
CREATE TABLE IF NOT EXISTS outrider.inbox_positions (
  consumer          text    COLLATE "C" NOT NULL,
  kafka_group       text    COLLATE "C" NOT NULL,
  topic             text    COLLATE "C" NOT NULL,
  partition         integer NOT NULL,
  next_offset       bigint  NOT NULL,
  last_offset       bigint,
  last_timestamp_ms bigint,
  last_id           bytea,
  PRIMARY KEY (consumer, kafka_group, topic, partition)
);

-- Records that were gone before their work was in this database.
CREATE TABLE IF NOT EXISTS outrider.inbox_gaps (
  number         bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  consumer       text        COLLATE "C" NOT NULL,
  topic          text        COLLATE "C" NOT NULL,
  partition      integer     NOT NULL,
  first_offset   bigint      NOT NULL,
  -- NULL if the topic was made anew, since nobody knows where the old one ended.
  last_offset    bigint,
  -- The time of the last record before the gap.
  last_record_at timestamptz,
  found_at       timestamptz NOT NULL DEFAULT now(),
  accepted_at    timestamptz
);

-- CREATE INDEX IF NOT EXISTS would lock the table against its consumers before it looks.
-- A key may be too long for an index, and its start is cheaper to get than a hash. A search for a
-- key's first letter compares that start by BETWEEN, and sorts by it. With an equality, the primary
-- key would give the same order, and the planner would read it whole once most letters share a key.
FOREACH command IN ARRAY ARRAY(
SELECT 'CREATE INDEX ' || name || ' ON outrider.' || definition
FROM (VALUES
  ('processed_events_age', 'processed_events (processed_at)'),
  ('inbox_dead_letters_key', 'inbox_dead_letters (consumer, topic, substr(key, 1, 256), number)'),
  ('inbox_dead_letters_behind', 'inbox_dead_letters (behind) WHERE behind IS NOT NULL'),
  ('inbox_dead_letters_held',
   'inbox_dead_letters (consumer, substr(coalesce(event_type, ''''), 1, 256), failed_at) '
   'WHERE is_held AND behind IS NULL'),
  ('inbox_dead_letters_due',
   'inbox_dead_letters (consumer, retry_at, number) WHERE retry_at IS NOT NULL AND behind IS NULL')
) AS indexes(name, definition)
WHERE pg_catalog.to_regclass('outrider.' || name) IS NULL
) LOOP
  EXECUTE command;
END LOOP;

CREATE OR REPLACE FUNCTION outrider.inbox_text(bytes bytea) RETURNS text
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog AS $function$
BEGIN
  RETURN convert_from(bytes, 'UTF8');
EXCEPTION
  WHEN character_not_in_repertoire OR untranslatable_character THEN
    RETURN encode(bytes, 'escape');
END
$function$;

-- Changes whenever committed work may have gone: with another server, a restart, or a restore.
CREATE OR REPLACE FUNCTION outrider.inbox_server() RETURNS text
LANGUAGE sql STABLE AS $function$
  SELECT extract(epoch FROM pg_catalog.pg_postmaster_start_time())::text || ' '
         || pg_catalog.pg_relation_filepath('outrider.inbox_positions')
$function$;

CREATE OR REPLACE FUNCTION outrider.inbox_digest(key bytea, payload bytea) RETURNS bytea
LANGUAGE sql IMMUTABLE AS $function$
  SELECT pg_catalog.substr(pg_catalog.sha256(
    coalesce(pg_catalog.int4send(pg_catalog.length(key)) || key, '\xffffffff') || payload), 1, 16)
$function$;

-- Records the ids of a batch. Its payloads lie one after the other, which is cheaper to parse than an
-- array. Each has a start and a size, which is NULL where the id alone identifies the event. Any
-- other event is compared with those that had its id before, and stored as ID@TOPIC@DIGEST if it is
-- none of them.
-- Returns the server, and a row for each event that is not simply new, with its index from
-- 0: it is a "duplicate", it is "new" under another id, it is in doubt because of an "other_topic"
-- or "other_content", or it is "parked" because its key has a letter.
-- As a function it keeps its plans, also behind a pooler. They must suit tables that have grown.
CREATE OR REPLACE FUNCTION outrider.claim_inbox_events(
  consumer_name text,
  ids           text[],
  topics        text[],
  keys          bytea[],
  payloads      bytea,
  starts        integer[],
  sizes         integer[],
  parks_keys    boolean
)
RETURNS TABLE (event_index bigint, verdict text, detail text)
LANGUAGE plpgsql
SET search_path = pg_catalog SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $function$
DECLARE
  fresh text[];
  met   record;
BEGIN
  verdict := 'server';
  detail := outrider.inbox_server();
  RETURN NEXT;
  -- An id's own row may have been deleted while others of that id remain, so those are looked for.
  IF cardinality(ids) = 1 THEN
    -- The statement for a batch would make an event's whole transaction a tenth slower.
    INSERT INTO outrider.processed_events (event_id, consumer, topic, digest)
    SELECT ids[1], consumer_name, CASE WHEN sizes[1] IS NOT NULL THEN topics[1] END,
           outrider.inbox_digest(keys[1], substr(payloads, starts[1], sizes[1]))
    WHERE sizes[1] IS NULL
       OR NOT EXISTS (SELECT FROM outrider.processed_events
                      WHERE event_id > ids[1] || '@' AND event_id < ids[1] || 'A'
                        AND consumer = consumer_name)
    ON CONFLICT DO NOTHING;
    IF FOUND THEN fresh := ids; END IF;
  ELSE
    -- The order keeps two batches with the same ids from a deadlock.
    WITH noted AS (
      INSERT INTO outrider.processed_events (event_id, consumer, topic, digest)
      SELECT id, consumer_name, CASE WHEN size IS NOT NULL THEN event.topic END,
             outrider.inbox_digest(key, substr(payloads, start, size))
      FROM unnest(ids, topics, keys, starts, sizes)
        WITH ORDINALITY event(id, topic, key, start, size, place)
      WHERE size IS NULL
         OR (SELECT true FROM outrider.processed_events known
             WHERE known.event_id > id || '@' AND known.event_id < id || 'A'
               AND known.consumer = consumer_name
             ORDER BY known.event_id
             LIMIT 1) IS NULL
      ORDER BY id COLLATE "C", place
      ON CONFLICT DO NOTHING
      RETURNING event_id)
    SELECT array_agg(event_id) INTO fresh FROM noted;
  END IF;

  IF cardinality(fresh) IS DISTINCT FROM cardinality(ids) THEN
    FOR met IN
      SELECT id, topic, place, outrider.inbox_digest(key, substr(payloads, start, size)) AS digest
      FROM (SELECT *, row_number() OVER (PARTITION BY id COLLATE "C" ORDER BY place) AS turn
            FROM unnest(ids, topics, keys, starts, sizes)
              WITH ORDINALITY event(id, topic, key, start, size, place)) event
      WHERE turn > 1 OR id NOT IN (SELECT unnest(fresh))
      ORDER BY place
    LOOP
      event_index := met.place - 1;
      verdict := 'duplicate';
      detail := met.id || '@' || met.topic || '@' || encode(met.digest, 'hex');
      IF met.digest IS NOT NULL THEN
        SELECT CASE
                 WHEN bool_or(digest IS NULL OR (topic = met.topic AND digest = met.digest))
                   THEN 'duplicate'
                 WHEN bool_or(topic = met.topic) THEN 'other_content'
                 WHEN bool_or(digest = met.digest) THEN 'other_topic'
                 ELSE 'new'
               END
        INTO verdict
        FROM (SELECT topic, digest FROM outrider.processed_events
              WHERE event_id = met.id AND consumer = consumer_name
              UNION ALL
              SELECT topic, digest FROM outrider.processed_events
              WHERE event_id > met.id || '@' AND event_id < met.id || 'A'
                AND consumer = consumer_name
                AND event_id = met.id || '@' || topic || '@' || encode(digest, 'hex')) known;
      END IF;
      IF verdict <> 'duplicate' THEN
        INSERT INTO outrider.processed_events (event_id, consumer, topic, digest)
        VALUES (detail, consumer_name, met.topic, met.digest)
        ON CONFLICT DO NOTHING;
        IF NOT FOUND THEN verdict := 'duplicate'; END IF;
      END IF;
      RETURN NEXT;
    END LOOP;
  END IF;

  -- An INSERT may have waited for a process that was storing one of these events as a letter. Only
  -- a later statement sees that letter.
  IF parks_keys THEN
    RETURN QUERY
      SELECT place - 1, 'parked', NULL
      FROM unnest(topics, keys) WITH ORDINALITY event(topic, key, place)
      WHERE (SELECT true
             FROM outrider.inbox_dead_letters letter
             WHERE letter.consumer = consumer_name AND letter.topic = event.topic
               AND substr(letter.key, 1, 256)
                 BETWEEN substr(event.key, 1, 256) AND substr(event.key, 1, 256)
               AND letter.key = event.key
             ORDER BY substr(letter.key, 1, 256), letter.number
             LIMIT 1);
  END IF;
END
$function$;

-- Records an event for a consumer in any language, and returns whether it is new. If that cannot be
-- told, it returns if_in_doubt, or fails if that is NULL.
CREATE OR REPLACE FUNCTION outrider.claim_event(
  consumer    text,
  id          text,
  topic       text,
  key         bytea,
  payload     bytea,
  if_in_doubt boolean DEFAULT NULL
)
RETURNS boolean
LANGUAGE plpgsql SET search_path = pg_catalog AS $function$
DECLARE
  outcome text;
BEGIN
  IF consumer IS NULL OR coalesce(id, '') = '' OR topic IS NULL THEN
    RAISE EXCEPTION 'an event needs a consumer, an id and a topic'
      USING ERRCODE = 'null_value_not_allowed';
  END IF;
  SELECT verdict INTO outcome
  FROM outrider.claim_inbox_events(
    consumer, ARRAY[id], ARRAY[topic], ARRAY[key], coalesce(payload, ''), ARRAY[1],
    ARRAY[CASE WHEN id !~* '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$'
               THEN coalesce(length(payload), 0) END],
    false)
  WHERE event_index = 0;
  IF outcome IS NULL OR outcome IN ('new', 'duplicate') THEN
    RETURN outcome IS DISTINCT FROM 'duplicate';
  END IF;
  IF if_in_doubt IS NULL THEN
    RAISE EXCEPTION 'event % of topic % may be a repeat or a new event: its id is known with %',
      id, topic, CASE outcome WHEN 'other_topic' THEN 'the same key and payload in another topic'
                              ELSE 'another key or payload in this topic' END
      USING ERRCODE = 'unique_violation',
            HINT = 'Call claim_event with if_in_doubt => true to process it, or false to skip it.';
  END IF;
  RETURN if_in_doubt;
END
$function$;

-- Returns whether the gap was open.
CREATE OR REPLACE FUNCTION outrider.accept_inbox_gap(gap bigint) RETURNS boolean
LANGUAGE plpgsql SET search_path = pg_catalog AS $function$
BEGIN
  UPDATE outrider.inbox_gaps SET accepted_at = now() WHERE number = gap AND accepted_at IS NULL;
  RETURN FOUND;
END
$function$;

-- The state is "parked" behind an earlier letter of its key, "due" for a try, or else "failed".
CREATE OR REPLACE FUNCTION outrider.list_inbox_letters()
RETURNS TABLE (
  number bigint, consumer text, state text, event_id text, event_type text, key text,
  attempts integer, error text, error_code text, stored_at timestamptz, failed_at timestamptz,
  retry_at timestamptz, topic text, partition integer, record_offset bigint, payload_bytes integer,
  waits_for bigint
)
LANGUAGE sql STABLE AS $function$
  SELECT letter.number, letter.consumer,
         CASE
           WHEN letter.retry_at IS NULL THEN 'failed'
           WHEN letter.waits_for IS NOT NULL THEN 'parked'
           ELSE 'due'
         END,
         letter.event_id, outrider.inbox_text(letter.event_type), outrider.inbox_text(letter.key),
         letter.attempts, outrider.inbox_text(letter.error), letter.error_code, letter.stored_at,
         letter.failed_at, letter.retry_at, letter.topic, letter.partition, letter.record_offset,
         octet_length(letter.payload), letter.waits_for
  FROM (SELECT stored.*,
               CASE WHEN stored.in_order AND stored.retry_at IS NOT NULL THEN nullif(
                 (SELECT first.number
                  FROM outrider.inbox_dead_letters first
                  WHERE first.consumer = stored.consumer AND first.topic = stored.topic
                    AND substr(first.key, 1, 256)
                      BETWEEN substr(stored.key, 1, 256) AND substr(stored.key, 1, 256)
                    AND first.key = stored.key
                  ORDER BY substr(first.key, 1, 256), first.number
                  LIMIT 1), stored.number)
               END AS waits_for
        FROM outrider.inbox_dead_letters stored) letter
  ORDER BY letter.number
$function$;

-- Both functions return whether the letter was there. They wait for a try that is under way.
CREATE OR REPLACE FUNCTION outrider.retry_inbox_letter(letter bigint) RETURNS boolean
LANGUAGE plpgsql SET search_path = pg_catalog AS $function$
BEGIN
  UPDATE outrider.inbox_dead_letters SET retry_at = least(retry_at, now()) WHERE number = letter;
  RETURN FOUND;
END
$function$;

-- The event's id stays, so a repeat of its record is skipped.
CREATE OR REPLACE FUNCTION outrider.discard_inbox_letter(letter bigint) RETURNS boolean
LANGUAGE plpgsql SET search_path = pg_catalog AS $function$
BEGIN
  DELETE FROM outrider.inbox_dead_letters WHERE number = letter;
  RETURN FOUND;
END
$function$;

CREATE OR REPLACE PROCEDURE outrider.prune_processed_events(
  keep  interval,
  batch integer DEFAULT 10000
)
LANGUAGE plpgsql AS $procedure$
DECLARE
  oldest timestamptz := now() - keep;
BEGIN
  IF oldest IS NULL OR oldest > now() OR batch IS NULL OR batch < 1 THEN
    RAISE EXCEPTION 'pruning needs a time to keep ids for, and batches of at least one'
      USING ERRCODE = 'invalid_parameter_value';
  END IF;
  LOOP
    DELETE FROM outrider.processed_events WHERE ctid = ANY (ARRAY(
      SELECT ctid FROM outrider.processed_events known
      WHERE processed_at < oldest
        AND NOT EXISTS (SELECT FROM outrider.inbox_dead_letters letter
                        WHERE letter.event_id = known.event_id AND letter.consumer = known.consumer)
      ORDER BY processed_at LIMIT batch));
    EXIT WHEN NOT FOUND;
    COMMIT;
  END LOOP;
END
$procedure$;

-- Whoever prunes has to see which ids belong to a letter. SELECT is the right to go by, because
-- pruning needs it and it shows those ids anyway, while DELETE may come from pg_write_all_data.
FOREACH command IN ARRAY ARRAY(
SELECT 'GRANT SELECT (event_id, consumer) ON outrider.inbox_dead_letters TO '
       || CASE granted.grantee WHEN 0 THEN 'PUBLIC' ELSE granted.grantee::regrole::text END
FROM pg_catalog.pg_class ids,
     pg_catalog.aclexplode(coalesce(ids.relacl, pg_catalog.acldefault('r', ids.relowner))) granted
WHERE ids.oid = 'outrider.processed_events'::regclass AND granted.privilege_type = 'SELECT'
  AND NOT pg_catalog.has_column_privilege(
    CASE granted.grantee WHEN 0 THEN 'public' ELSE pg_catalog.pg_get_userbyid(granted.grantee) END,
    'outrider.inbox_dead_letters', 'event_id', 'SELECT')
) LOOP
  EXECUTE command;
END LOOP;

IF given ->> 'app' <> '' THEN
  EXECUTE format($grants$
    GRANT USAGE ON SCHEMA outrider TO %1$I;
    GRANT SELECT, INSERT, DELETE ON outrider.processed_events TO %1$I;
    GRANT SELECT, INSERT, UPDATE, DELETE ON outrider.inbox_dead_letters TO %1$I;
    GRANT SELECT, INSERT, UPDATE ON outrider.inbox_positions, outrider.inbox_gaps TO %1$I;
    GRANT EXECUTE ON ROUTINE outrider.list_inbox_letters(), outrider.inbox_text(bytea),
      outrider.inbox_server(), outrider.inbox_digest(bytea, bytea),
      outrider.claim_inbox_events(text, text[], text[], bytea[], bytea, integer[], integer[],
                                  boolean),
      outrider.claim_event(text, text, text, bytea, bytea, boolean),
      outrider.accept_inbox_gap(bigint),
      outrider.retry_inbox_letter(bigint), outrider.discard_inbox_letter(bigint),
      outrider.prune_processed_events(interval, integer) TO %1$I;
  $grants$, given ->> 'app');
END IF;
END
$install$))) \gexec
