"""Prints the first records of a partition, as a consumer in a rack: LIBRARY BROKERS TOPIC RACK COUNT."""

import sys
from collections.abc import Iterator
from itertools import islice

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


def main() -> None:
    library, brokers, topic, rack, count = sys.argv[1:]
    read = read_with_librdkafka if library == "librdkafka" else read_with_kafka_python
    for value in islice(read(brokers, topic, rack), int(count)):
        print(value.decode())


main()
