"""The Python clients of the chaos test. Each exits on an error, and the test starts it again.

Usage: clients.py iggy-producer|iggy-consumer|librdkafka-producer|librdkafka-consumer ADDRESS,... STREAM TOPIC

A producer reads lines "PARTITION HEX" and answers each with the message's offset, or with -1 if its client does not report one.
A consumer joins a group and prints a line "PARTITION OFFSET HEX" for each message.
If CA_FILE is set in the environment, the clients use TLS and trust that certificate.
"""

import asyncio
import os
import random
import sys

from apache_iggy import AutoCommit, AutoCommitAfter, IggyClient, PollingStrategy, ReceiveMessage, SendMessage
from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

TIMEOUT = 30
CA_FILE = os.environ.get("CA_FILE")
IGGY_TLS = f"?tls=true&tls_domain=localhost&tls_ca_file={CA_FILE}" if CA_FILE else ""
KAFKA_TLS = {"security.protocol": "ssl", "ssl.ca.location": CA_FILE} if CA_FILE else {}


async def connect(addresses: str) -> IggyClient:
    client = IggyClient.from_connection_string(f"iggy://iggy:iggy@{random.choice(addresses.split(','))}{IGGY_TLS}")
    await asyncio.wait_for(client.connect(), TIMEOUT)
    return client


async def iggy_producer(addresses: str, stream: str, topic: str) -> None:
    client = await connect(addresses)
    while line := await asyncio.to_thread(sys.stdin.readline):
        partition, payload = line.split()
        await asyncio.wait_for(client.send_messages(stream, topic, int(partition), [SendMessage(bytes.fromhex(payload))]), TIMEOUT)
        print(-1, flush=True)


async def iggy_consumer(addresses: str, stream: str, topic: str) -> None:
    client = await connect(addresses)
    async with asyncio.timeout(TIMEOUT) as idle:
        loop = asyncio.get_running_loop()

        async def report(message: ReceiveMessage) -> None:
            print(message.partition_id(), message.offset(), message.payload().hex(), flush=True)
            idle.reschedule(loop.time() + TIMEOUT)

        commit = AutoCommit.After(AutoCommitAfter.ConsumingEachMessage())
        member = await client.consumer_group("iggy", stream, topic, polling_strategy=PollingStrategy.Next(), auto_commit=commit)
        await member.consume_messages(report, asyncio.Event())


def librdkafka_producer(addresses: str, topic: str) -> None:
    def report(error: KafkaError | None, message: Message) -> None:
        if error:
            raise KafkaException(error)
        offset = message.offset()
        print(-1 if offset is None else offset, flush=True)

    producer = Producer({"bootstrap.servers": addresses, "enable.idempotence": True, "message.timeout.ms": 2 * TIMEOUT * 1000, **KAFKA_TLS})
    for line in sys.stdin:
        partition, payload = line.split()
        producer.produce(topic, bytes.fromhex(payload), partition=int(partition), on_delivery=report)
        producer.flush()


def librdkafka_consumer(addresses: str, topic: str) -> None:
    member = Consumer({"bootstrap.servers": addresses, "group.id": "librdkafka", "auto.offset.reset": "earliest", **KAFKA_TLS})
    member.subscribe([topic])
    while True:
        if (message := member.poll(1)) is None:
            continue
        if message.error():
            raise KafkaException(message.error())
        print(message.partition(), message.offset(), (message.value() or b"").hex(), flush=True)


def main(role: str, addresses: str, stream: str, topic: str) -> None:
    match role:
        case "iggy-producer":
            asyncio.run(iggy_producer(addresses, stream, topic))
        case "iggy-consumer":
            asyncio.run(iggy_consumer(addresses, stream, topic))
        case "librdkafka-producer":
            librdkafka_producer(addresses, f"{stream}.{topic}")
        case "librdkafka-consumer":
            librdkafka_consumer(addresses, f"{stream}.{topic}")
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main(*sys.argv[1:])
