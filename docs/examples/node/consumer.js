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
  const claim = await database.query(
    `SELECT outrider.claim_event($1, $2, $3, convert_to($4, 'UTF8'), convert_to($5, 'UTF8'))
     AS is_new`,
    [group, record.headers.get("id"), record.topic, record.key, record.value],
  );
  if (claim.rows[0].is_new) {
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
