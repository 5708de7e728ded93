// Logs in several users at once with KafkaJS, and fails if one gives up: BROKERS PASSWORD USER...
const { Kafka, logLevel } = require("kafkajs");

async function logIn(brokers, username, password) {
  const sasl = { mechanism: "plain", username, password };
  const admin = new Kafka({ brokers: brokers.split(","), logLevel: logLevel.NOTHING, sasl }).admin();
  await admin.connect();
  await admin.disconnect();
}

const [brokers, password, ...users] = process.argv.slice(2);
Promise.all(users.map((user) => logIn(brokers, user, password)));
