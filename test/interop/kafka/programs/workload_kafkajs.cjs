// The workload of KafkaJS. workload_test.go describes its input and output.
const readline = require("node:readline");
const { CompressionTypes, Kafka } = require("kafkajs");

const codecs = { none: CompressionTypes.None, gzip: CompressionTypes.GZIP };

async function main(brokers, topic) {
  const logCreator = () => (entry) => console.error(JSON.stringify(entry.log)); // the default writes to standard output
  const kafka = new Kafka({ brokers: brokers.split(","), logCreator });
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  const admin = kafka.admin();
  await admin.createTopics({ topics: [{ topic, numPartitions: 3 }] });
  await admin.disconnect();

  const unread = new Set();
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [codec, key, value, h] = line.split(" ");
    const [stored] = await producer.send({ topic, compression: codecs[codec], messages: [{ key, value, headers: { h } }] });
    console.log(`acked ${stored.partition} ${stored.baseOffset} ${key}`);
    unread.add(key);
  }
  await producer.disconnect();

  const consumer = kafka.consumer({ groupId: topic });
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ partition, message: m }) => {
      console.log(`read ${partition} ${m.offset} ${m.key} ${m.value} ${m.headers.h}`);
      unread.delete(String(m.key));
    };
    consumer.on(consumer.events.END_BATCH_PROCESS, () => unread.size === 0 && resolve());
    consumer.run({ eachMessage }).catch(reject);
  });
  await consumer.disconnect(); // which waits for the commit
}

main(...process.argv.slice(2)).catch((error) => {
  console.error(error);
  process.exit(1);
});
