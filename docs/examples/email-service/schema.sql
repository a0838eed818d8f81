-- The two tables of the sample, beside those of sql/outbox_table.sql, sql/emit.sql and sql/inbox.sql.
CREATE TABLE orders (
  id    bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  email text    NOT NULL,
  total integer NOT NULL
);

-- What is to be sent, and what was. The event's id is the key by which the provider knows a repeat.
CREATE TABLE mails (
  event_id  text PRIMARY KEY,
  recipient text NOT NULL,
  subject   text NOT NULL,
  body      text NOT NULL,
  sent_at   timestamptz
);

CREATE INDEX mails_to_send ON mails (event_id) WHERE sent_at IS NULL;
