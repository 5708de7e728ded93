"""The copier of kafka-python; see transactions_test.go."""

import sys

from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata


def main(brokers: str) -> None:
    producer = KafkaProducer(bootstrap_servers=brokers, transactional_id="copier")
    producer.init_transactions()
    consumer = KafkaConsumer(
        "input", bootstrap_servers=brokers, group_id="copier", auto_offset_reset="earliest", enable_auto_commit=False, isolation_level="read_committed"
    )
    transactions = 0
    while True:
        if not (batches := consumer.poll(1000, 20)):
            continue
        producer.begin_transaction()
        for sent in [producer.send("output", r.value, r.key) for batch in batches.values() for r in batch]:
            sent.get()
        offsets = {partition: OffsetAndMetadata(batch[-1].offset + 1, "", -1) for partition, batch in batches.items()}
        producer.send_offsets_to_transaction(offsets, consumer.group_metadata())
        transactions += 1
        if transactions % 5 != 1:
            producer.commit_transaction()
            continue
        producer.abort_transaction()
        for partition in batches:
            consumer.seek(partition, consumer.committed(partition) or 0)


main(sys.argv[1])
