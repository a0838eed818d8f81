-- The order service's table. outrider init makes the outbox beside it.
CREATE TABLE orders (
  id          bigint  PRIMARY KEY,
  email       text    NOT NULL,
  total_cents bigint  NOT NULL,
  shipped     boolean NOT NULL DEFAULT false
);

-- The mail service's table, which may be in another database, together with the inbox table.
CREATE TABLE mails (
  number      bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  event_id    text        NOT NULL,  -- The key by which the provider knows a repeat.
  recipient   text        NOT NULL,
  subject     text        NOT NULL,
  body        text        NOT NULL,
  traceparent text        NOT NULL,
  attempts    integer     NOT NULL DEFAULT 0,
  due_at      timestamptz NOT NULL DEFAULT now(),
  sent_at     timestamptz
);

CREATE INDEX mails_to_send ON mails (due_at, number) WHERE sent_at IS NULL;

-- The account service's tables, which may be in a third database. All amounts are cents.
CREATE TABLE accounts (
  id        text   PRIMARY KEY,
  balance   bigint NOT NULL DEFAULT 0,
  overdraft bigint NOT NULL DEFAULT 0,
  CONSTRAINT covered CHECK (balance + overdraft >= 0)
);

CREATE TABLE entries (
  number   bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  event_id text   NOT NULL,
  account  text   NOT NULL REFERENCES accounts,
  cents    bigint NOT NULL
);
