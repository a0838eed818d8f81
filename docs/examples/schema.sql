-- The tables of the producers and consumers in this folder, for the role app.
CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, total integer NOT NULL);
-- This table has no unique key, so only the inbox prevents a second invoice.
CREATE TABLE invoices (order_id bigint NOT NULL, total integer NOT NULL, traceparent text);
-- The Python consumer keeps here what it cannot process.
CREATE TABLE rejected_events (place text PRIMARY KEY, key bytea, payload bytea, error text);
GRANT SELECT, INSERT ON orders, invoices, rejected_events TO app;
