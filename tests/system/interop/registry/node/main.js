// The registry client of KafkaJS, for test_registry_clients.py: one task as JSON in, one result out.
const { SchemaRegistry } = require("@kafkajs/confluent-schema-registry");

async function main(task) {
  const registry = new SchemaRegistry({ host: task.url });
  if (task.record) {
    return registry.decode(Buffer.from(task.record, "base64"));
  }
  const schema = { type: task.type, schema: task.schema };
  const { id } = await registry.register(schema, { subject: task.subject });
  return (await registry.encode(id, task.value)).toString("base64");
}

main(JSON.parse(process.argv[2])).then((result) => console.log(JSON.stringify(result)));
