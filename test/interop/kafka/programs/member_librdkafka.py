"""The group member of librdkafka; see members_test.go."""

import os
import random
import signal
import sys
import threading
import time
from collections.abc import Callable

from confluent_kafka import Consumer, KafkaException, TopicPartition


def report(event: str, topic: str | None, partition: int | None, value: int | None) -> None:
    os.write(1, f"event {event} {topic} {partition} {value}\n".encode())


def reporter(event: str) -> Callable[[Consumer, list[TopicPartition]], None]:
    def callback(_: Consumer, partitions: list[TopicPartition]) -> None:
        now = time.time_ns() // 1000
        for p in partitions:
            report(event, p.topic, p.partition, now)

    return callback


def main(brokers: str, pattern: str, *settings: str) -> None:
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    config = dict(s.split("=") for s in settings)
    pause = int(config.pop("pause.ms", "0")) / 1000
    consumer = Consumer({"bootstrap.servers": brokers, "auto.offset.reset": "earliest"} | config)
    consumer.subscribe(["^" + pattern], on_assign=reporter("assigned"), on_revoke=reporter("revoked"), on_lost=reporter("lost"))
    while not stopping.is_set():
        if (m := consumer.poll(0.2)) is None:
            time.sleep(random.uniform(0, pause))
            continue
        if m.error():
            raise KafkaException(m.error())
        report("read", m.topic(), m.partition(), m.offset())
    consumer.close()


main(*sys.argv[1:])
