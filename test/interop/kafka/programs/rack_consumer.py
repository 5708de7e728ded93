"""Prints the first records of a partition, as a consumer in a rack: LIBRARY BROKERS TOPIC RACK COUNT."""

import asyncio
import sys
from collections.abc import Iterator
from itertools import islice

import aiokafka
import confluent_kafka
import kafka


def read_with_librdkafka(brokers: str, topic: str, rack: str) -> Iterator[bytes]:
    consumer = confluent_kafka.Consumer({"bootstrap.servers": brokers, "group.id": "unused", "client.rack": rack})
    consumer.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
    while True:
        record = consumer.poll(30)
        if record is None or record.error():
            raise RuntimeError(record.error() if record else "no record arrived")
        yield record.value() or b""


def read_with_kafka_python(brokers: str, topic: str, rack: str) -> Iterator[bytes]:
    consumer = kafka.KafkaConsumer(
        topic, bootstrap_servers=brokers.split(","), client_rack=rack, auto_offset_reset="earliest"
    )
    for record in consumer:
        yield record.value


def read_with_aiokafka(brokers: str, topic: str, rack: str) -> Iterator[bytes]:
    async def start() -> aiokafka.AIOKafkaConsumer:
        consumer = aiokafka.AIOKafkaConsumer(
            topic, bootstrap_servers=brokers, client_rack=rack, auto_offset_reset="earliest"
        )
        await consumer.start()
        return consumer

    with asyncio.Runner() as runner:
        consumer = runner.run(start())
        try:
            while True:
                yield runner.run(consumer.getone()).value
        finally:
            runner.run(consumer.stop())


def main() -> None:
    library, brokers, topic, rack, count = sys.argv[1:]
    read = {
        "librdkafka": read_with_librdkafka,
        "kafka-python": read_with_kafka_python,
        "aiokafka": read_with_aiokafka,
    }[library]
    for value in islice(read(brokers, topic, rack), int(count)):
        print(value.decode())


main()
