// The copier of KafkaJS; see transactions_test.go. It has a transaction per record, and repeats the record after an abort.
const { Kafka } = require("kafkajs");

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function main(brokers) {
  const kafka = new Kafka({ brokers: brokers.split(",") });
  const producer = kafka.producer({ transactionalId: "copier", idempotent: true, maxInFlightRequests: 1 });
  await producer.connect();
  let transactions = 0;
  const copy = async ({ topic, partition, message: { key, value, offset } }) => {
    const transaction = await producer.transaction();
    await transaction.send({ topic: "output", messages: [{ key, value }] });
    const partitions = [{ partition, offset: String(Number(offset) + 1) }];
    await transaction.sendOffsets({ consumerGroupId: "copier", topics: [{ topic, partitions }] });
    if (transactions++ % 5 !== 0) {
      return transaction.commit();
    }
    await transaction.abort();
    return copy({ topic, partition, message: { key, value, offset } });
  };
  const consumer = kafka.consumer({ groupId: "copier" });
  consumer.on(consumer.events.CRASH, ({ payload }) => fail(payload.error));
  await consumer.subscribe({ topics: ["input"], fromBeginning: true });
  await consumer.run({ autoCommit: false, eachMessage: (delivery) => copy(delivery).catch(fail) });
}

main(process.argv[2]).catch(fail);
