"""The copier of librdkafka; see transactions_test.go. Its group and its transactional id share a name, and so lose their coordinator together."""

import sys
from collections.abc import Callable

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer


def retry(call: Callable[[], object]) -> None:
    while True:
        try:
            call()
            return
        except KafkaException as e:
            if not e.args[0].retriable():
                raise
            print("retrying:", e, file=sys.stderr)


def rewind(consumer: Consumer) -> None:
    for partition in consumer.committed(consumer.assignment()):
        if partition.offset < 0:
            partition.offset = OFFSET_BEGINNING
        consumer.seek(partition)


def main(brokers: str, protocol: str = "") -> None:
    producer = Producer({"bootstrap.servers": brokers, "transactional.id": "copier"})
    retry(producer.init_transactions)
    membership = {"group.protocol": protocol} if protocol else {"group.instance.id": "copier"}
    consumer = Consumer(membership | {
        "bootstrap.servers": brokers, "group.id": "copier", "auto.offset.reset": "earliest", "enable.auto.commit": False,
    })
    consumer.subscribe(["input"])
    transactions = 0
    while True:
        if not (messages := consumer.consume(50, 0.05)):
            continue
        producer.begin_transaction()
        transactions += 1
        try:
            for m in messages:
                if m.error():
                    raise KafkaException(m.error())
                producer.produce("output", m.value(), m.key())
            producer.flush()
            retry(lambda: producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata()))
            if transactions % 5 != 1:
                retry(producer.commit_transaction)
                continue
        except KafkaException as e:
            if not e.args[0].txn_requires_abort():
                raise
            print("aborting:", e, file=sys.stderr)
        retry(producer.abort_transaction)
        rewind(consumer)


main(*sys.argv[1:])
