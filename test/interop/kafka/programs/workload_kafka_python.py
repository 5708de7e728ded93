"""The workload of kafka-python. workload_test.go describes its input and output."""

import sys

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
from kafka.admin import NewTopic


def main(brokers: str, topic: str) -> None:
    admin = KafkaAdminClient(bootstrap_servers=brokers)
    admin.create_topics([NewTopic(topic, 3, -1)])
    admin.close()

    producers, pending = {}, {}
    for line in sys.stdin:
        codec, key, value, header = line.split()
        if codec not in producers:
            producers[codec] = KafkaProducer(bootstrap_servers=brokers, compression_type=None if codec == "none" else codec)
        pending[key] = producers[codec].send(topic, value.encode(), key.encode(), [("h", header.encode())])
    for key, future in pending.items():
        stored = future.get()
        print("acked", stored.partition, stored.offset, key)
    for producer in producers.values():
        producer.close()

    consumer = KafkaConsumer(topic, bootstrap_servers=brokers, group_id=topic, auto_offset_reset="earliest")
    while pending:
        r = next(consumer)
        pending.pop(r.key.decode(), None)
        print("read", r.partition, r.offset, r.key.decode(), r.value.decode(), dict(r.headers)["h"].decode())
    consumer.close()  # which commits


main(*sys.argv[1:])
