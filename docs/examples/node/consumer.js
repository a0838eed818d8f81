// Writes one invoice for each order, however often its event arrives: node consumer.js TOPIC GROUP
import { Consumer, stringDeserializers } from "@platformatic/kafka";
import pg from "pg";

const [topic, group] = process.argv.slice(2);
const database = new pg.Client(process.env.DATABASE_URL);
await database.connect();
const kafka = new Consumer({
  bootstrapBrokers: process.env.KAFKA_BROKERS.split(","),
  clientId: group,
  groupId: group,
  deserializers: stringDeserializers,
});
const records = await kafka.consume({
  topics: [topic],
  mode: "committed",
  fallbackMode: "earliest",
  autocommit: false,
});
for await (const record of records) {
  await database.query("BEGIN");
  const inserted = await database.query(
    `INSERT INTO outrider.processed_events (event_id, consumer) VALUES ($1, $2)
     ON CONFLICT DO NOTHING`,
    [record.headers.get("id"), group],
  );
  if (inserted.rowCount === 1) {
    await database.query("INSERT INTO invoices VALUES ($1, $2, $3)", [
      record.key,
      JSON.parse(record.value).total,
      record.headers.get("traceparent"),
    ]);
  }
  await database.query("COMMIT");
  // The offset follows the database's commit, so a crash repeats an event and never loses one.
  await record.commit();
}
