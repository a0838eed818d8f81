-- Queries for those who write their events, or poll the table, with code that sqlc generates.
--
-- Who:   developers; nothing is installed. Run with sqlc 1.30.0.
-- How:   list it under queries: in sqlc.yaml, and under schema: the table's definition, that is
--        pg_dump --schema-only --table=outbox shop | grep -v '^\\' > schema.sql
-- Again: –
-- Cost:  FetchOutboxBatch needs the table that sql/outbox_table.sql makes with -v polling=on, and its
--        index; the others run on every table of that layout.
-- A relay needs none of the last four: with source.mode: polling it does what they do, and keeps the
-- events of each key in order, which they alone do not as soon as two processes poll. A row that has
-- failed five times is fetched no more, and is still counted.

-- name: InsertOutboxEvent :one
INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)
VALUES ($1, $2, $3, $4)
RETURNING id;

-- name: FetchOutboxBatch :many
SELECT id, aggregate_type, aggregate_id, event_type, payload, created_at, attempts
FROM outbox
WHERE processed_at IS NULL AND attempts < 5
ORDER BY number
LIMIT $1
FOR UPDATE SKIP LOCKED;

-- name: MarkOutboxProcessed :exec
UPDATE outbox SET processed_at = now() WHERE id = $1;

-- name: IncrementOutboxAttempts :exec
UPDATE outbox SET attempts = attempts + 1 WHERE id = $1;

-- name: OutboxPendingCount :one
SELECT count(*) FROM outbox WHERE processed_at IS NULL;
