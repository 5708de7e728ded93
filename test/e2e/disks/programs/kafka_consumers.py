"""Consumes a topic with a client's default settings until standard input ends, and prints "PARTITION OFFSET VALUE" for each record.

The arguments are the kind of consumer, which is also its group, the brokers, the topic, and a directory for offsets.
"""

import asyncio
import contextlib
import json
import pathlib
import sys
import threading

KIND, BROKERS, TOPIC, STATE = sys.argv[1:]
stopped = threading.Event()


def show(partition: int, offset: int, value: bytes) -> None:
    print(partition, offset, value.decode(), flush=True)


def receive(consumer) -> list:
    """Shows librdkafka's next records, and returns the offsets after them."""
    from confluent_kafka import KafkaException, TopicPartition

    offsets = {}
    for record in consumer.consume(100, 0.2):
        if not record.error():
            show(record.partition(), record.offset(), record.value())
            offsets[record.partition()] = record.offset() + 1
        elif record.error().fatal():
            raise KafkaException(record.error())
        else:
            print(record.error(), file=sys.stderr)
    return [TopicPartition(TOPIC, partition, offset) for partition, offset in offsets.items()]


def librdkafka() -> None:
    from confluent_kafka import Consumer

    consumer = Consumer({"bootstrap.servers": BROKERS, "group.id": KIND})
    consumer.subscribe([TOPIC])
    while not stopped.is_set():
        receive(consumer)
    consumer.close()


def librdkafka_explicit() -> None:
    """Its commits have no leader epoch."""
    from confluent_kafka import Consumer, KafkaException

    consumer = Consumer({"bootstrap.servers": BROKERS, "group.id": KIND, "enable.auto.commit": False})
    consumer.subscribe([TOPIC])
    while not stopped.is_set():
        offsets = receive(consumer)
        try:
            if offsets:
                consumer.commit(offsets=offsets, asynchronous=False)
        except KafkaException as error:
            print(error, file=sys.stderr)
    consumer.close()


def librdkafka_own_offsets() -> None:
    """It keeps its offsets in a file, as others do in their database."""
    from confluent_kafka import Consumer, TopicPartition

    file = pathlib.Path(STATE) / "offsets.json"
    offsets = json.loads(file.read_text()) if file.exists() else [0, 0]
    consumer = Consumer({"bootstrap.servers": BROKERS, "group.id": KIND, "enable.auto.commit": False})
    consumer.assign([TopicPartition(TOPIC, partition, offset) for partition, offset in enumerate(offsets)])
    while not stopped.is_set():
        for position in receive(consumer):
            offsets[position.partition] = position.offset
    file.write_text(json.dumps(offsets))
    consumer.close()


def aiokafka() -> None:
    from aiokafka import AIOKafkaConsumer

    async def consume() -> None:
        async with AIOKafkaConsumer(TOPIC, bootstrap_servers=BROKERS, group_id=KIND) as consumer:
            while not stopped.is_set():
                for records in (await consumer.getmany(timeout_ms=200)).values():
                    for record in records:
                        show(record.partition, record.offset, record.value)

    asyncio.run(consume())


def kafka_python() -> None:
    from kafka import KafkaConsumer
    from kafka.errors import KafkaConnectionError

    consumer = KafkaConsumer(TOPIC, bootstrap_servers=BROKERS.split(","), group_id=KIND)
    while not stopped.is_set():
        with contextlib.suppress(KafkaConnectionError):  # poll raises it while no broker listens
            for records in consumer.poll(200).values():
                for record in records:
                    show(record.partition, record.offset, record.value)
    consumer.close()


def await_end_of_input() -> None:
    sys.stdin.buffer.raw.read()
    stopped.set()


threading.Thread(target=await_end_of_input, daemon=True).start()
globals()[KIND.replace("-", "_")]()
