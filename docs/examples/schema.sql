-- The tables of the producers and consumers in this folder, for the role app.
CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, total integer NOT NULL);
-- This table has no unique key, so only the inbox prevents a second invoice.
CREATE TABLE invoices (order_id bigint NOT NULL, total integer NOT NULL, traceparent text);
GRANT SELECT, INSERT ON orders, invoices TO app;
