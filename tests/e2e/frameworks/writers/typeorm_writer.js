// An application whose outbox is a TypeORM entity. See writer.py for the commands that it reads.

const readline = require("node:readline");
const { DataSource, EntitySchema } = require("typeorm");

const OutboxMessage = new EntitySchema({
  name: "OutboxMessage",
  columns: {
    id: { type: "uuid", primary: true, generated: "uuid" },
    aggregateId: { type: String },
    eventType: { type: String },
    payload: { type: "jsonb" },
    createdAt: { type: Date, createDate: true },
    published: { type: Boolean, default: false },
    publishedAt: { type: Date, nullable: true },
  },
});

const source = new DataSource({ type: "postgres", url: process.argv[2], entities: [OutboxMessage] });

const commands = {
  create: () => source.synchronize(),
  write: (aggregateId, ...payloads) =>
    source.manager.save(
      OutboxMessage,
      payloads.map((text) => ({ aggregateId, eventType: "OrderChanged", payload: JSON.parse(text) })),
    ),
  poll: () =>
    source.manager.update(
      OutboxMessage,
      { published: false },
      { published: true, publishedAt: new Date() },
    ),
};

async function main() {
  await source.initialize();
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [name, ...words] = line.split(" ");
    await commands[name](...words);
    console.log("done");
  }
  await source.destroy();
}

main();
