// A producer or a group consumer on Iggy's Node.js SDK. Package iggysdk describes its arguments and output.
// IGGY_NODE_SDK is the path of the SDK's entry point.
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";

const { Client, CommitPolicy, OperationUncertainError, Partitioning } = await import(process.env.IGGY_NODE_SDK);
const [mode, address, topicId] = process.argv.slice(2);
const streamId = "shop";
const client = new Client(`iggy://iggy:iggy@${address}`);

async function produce() {
  await client.stream.get({ streamId }); // the client connects on first use
  console.log("ready");
  for await (const line of createInterface({ input: process.stdin })) {
    const [partition, payload] = line.split(" ");
    try {
      await client.message.send({ streamId, topicId, partition: Partitioning.PartitionId(Number(partition)), messages: [{ payload }] });
    } catch (error) {
      if (!(error instanceof OperationUncertainError)) throw error;
      console.log(`retrying ${payload}`);
      await client.resolveOperation(error.operationId);
    }
    console.log(`acknowledged ${payload}`);
  }
}

async function consume() {
  const consumer = await client.consumerGroup({ name: "billing", streamId, topicId, options: { commit: CommitPolicy.Auto() } });
  console.log("ready");
  const ended = consumer.consume(async ({ message }) => console.log(`delivered ${message.payload}`)).then(() => true);
  if (await Promise.race([ended, text(process.stdin)]) === true) throw new Error("the consumer ended");
  await consumer.shutdown();
}

await (mode === "produce" ? produce() : consume());
await client.destroy();
