"""Reads a partition with librdkafka or kafka-python. compacted_test.go describes the arguments after the library, and the output."""

import sys
from collections.abc import Iterator
from itertools import islice

import confluent_kafka
import kafka

Record = tuple[int, int, bytes, bytes]


def librdkafka(brokers: str, topic: str, offset: int, isolation: str) -> Iterator[Record]:
    consumer = confluent_kafka.Consumer({"bootstrap.servers": brokers, "group.id": "range", "isolation.level": isolation})
    consumer.assign([confluent_kafka.TopicPartition(topic, 0, offset)])
    while True:
        for m in consumer.consume():
            if m.error():
                raise confluent_kafka.KafkaException(m.error())
            yield m.offset() or 0, m.timestamp()[1], m.key() or b"", m.value() or b""


def kafka_python(brokers: str, topic: str, offset: int, isolation: str) -> Iterator[Record]:
    consumer, partition = kafka.KafkaConsumer(bootstrap_servers=brokers, isolation_level=isolation), kafka.TopicPartition(topic, 0)
    consumer.assign([partition])
    consumer.seek(partition, offset)
    for r in consumer:
        yield r.offset, r.timestamp, r.key, r.value


def main(library: str, brokers: str, topic: str, start: str, count: str, isolation: str) -> None:
    read = {"librdkafka": librdkafka, "kafka-python": kafka_python}[library]
    for offset, timestamp, key, value in islice(read(brokers, topic, int(start), isolation), int(count)):
        print(f"CreateTime:{timestamp}\tOffset:{offset}\t{key.decode()}\t{value.decode()}")


main(*sys.argv[1:])
