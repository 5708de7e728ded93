"""The workload of librdkafka. workload_test.go describes its input and output."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, KafkaError, Message, Producer
from confluent_kafka.admin import AdminClient, NewTopic


def report(line: str) -> None:
    os.write(1, f"{line}\n".encode())  # one write, so that the threads' lines do not mix


def fail(error: KafkaError) -> None:
    print(error, file=sys.stderr, flush=True)
    os._exit(1)


def delivered(error: KafkaError | None, m: Message) -> None:
    if error:
        fail(error)
    report(f"acked {m.partition()} {m.offset()} {m.key().decode()}")


def produce(settings: dict[str, str], topic: str) -> int:
    producers: dict[str, Producer] = {}
    sent = 0
    for line in sys.stdin:
        codec, key, value, header = line.split()
        if codec not in producers:
            producers[codec] = Producer(settings | {"compression.codec": codec, "enable.idempotence": True})
        producers[codec].produce(topic, value, key, headers={"h": header}, on_delivery=delivered)
        producers[codec].poll(0)
        sent += 1
    for producer in producers.values():
        producer.flush()
    return sent


def main(brokers: str, topic: str) -> None:
    settings = {"bootstrap.servers": brokers}
    admin = AdminClient(settings)
    admin.create_topics([NewTopic(topic, 3)])[topic].result()
    sent = ThreadPoolExecutor().submit(produce, settings, topic)
    consumer = Consumer(settings | {"group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    seen = set()
    while not sent.done() or len(seen) < sent.result():
        for m in consumer.consume(500, 0.2):
            if m.error():
                fail(m.error())
            seen.add(m.key())
            report(f"read {m.partition()} {m.offset()} {m.key().decode()} {m.value().decode()} {dict(m.headers())['h'].decode()}")
    consumer.close()  # which commits


if sys.argv[1] == "--produce-only":
    produce({"bootstrap.servers": sys.argv[2]}, sys.argv[3])
else:
    main(*sys.argv[1:])
