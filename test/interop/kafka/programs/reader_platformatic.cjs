// Exits with 0 once @platformatic/kafka has read a record; see platformatic_test.go.

const { Consumer } = require('@platformatic/kafka');

async function main(brokers, topic) {
  const consumer = new Consumer({ groupId: 'readers', clientId: 'reader', bootstrapBrokers: brokers.split(',') });
  const records = await consumer.consume({ topics: [topic], mode: 'earliest' });
  records.once('data', () => process.exit(0));
}

process.exitCode = 1;
main(...process.argv.slice(2));
