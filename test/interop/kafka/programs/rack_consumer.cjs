// Prints the first records of a topic, as a KafkaJS consumer in a rack: BROKERS TOPIC RACK COUNT.
const { Kafka, logLevel } = require("kafkajs");

async function main(brokers, topic, rackId, count) {
  const kafka = new Kafka({ brokers: brokers.split(","), logLevel: logLevel.NOTHING });
  const consumer = kafka.consumer({ groupId: "kafkajs", rackId });
  await consumer.connect();
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  const values = [];
  await new Promise((resolve, reject) => {
    consumer.on(consumer.events.CRASH, (event) => reject(event.payload.error));
    consumer.run({
      eachMessage: async ({ message }) => {
        values.push(String(message.value));
        if (values.length === Number(count)) {
          resolve();
        }
      },
    });
  });
  console.log(values.join("\n"));
  await consumer.disconnect();
}

main(...process.argv.slice(2));
