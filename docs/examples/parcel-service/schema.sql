-- The service's own table. `outrider init` makes the outbox.
CREATE TABLE parcels (
  id text PRIMARY KEY,
  depot text NOT NULL,
  scans bigint NOT NULL
);
GRANT SELECT, INSERT, UPDATE ON parcels TO app;
