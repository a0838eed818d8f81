// Stores an order and its event in one transaction: node producer.js TOTAL TRACEPARENT
import pg from "pg";

const total = Number(process.argv[2]);
const traceparent = process.argv[3];
const database = new pg.Client(process.env.DATABASE_URL);
await database.connect();
try {
  await database.query("BEGIN");
  const order = await database.query("INSERT INTO orders (total) VALUES ($1) RETURNING id", [total]);
  await database.query("SELECT outrider.emit('OrderPlaced', $1, $2, headers => $3)", [
    order.rows[0].id,
    { total },
    { traceparent },
  ]);
  await database.query("COMMIT");
} finally {
  await database.end();
}
