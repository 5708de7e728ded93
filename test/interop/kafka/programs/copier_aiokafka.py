"""The copier of aiokafka; see transactions_test.go."""

import asyncio
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer


async def main(brokers: list[str]) -> None:
    producer = AIOKafkaProducer(bootstrap_servers=brokers, transactional_id="copier")
    consumer = AIOKafkaConsumer(
        "input", bootstrap_servers=brokers, group_id="copier", auto_offset_reset="earliest", enable_auto_commit=False, isolation_level="read_committed"
    )
    await producer.start()
    await consumer.start()
    transactions = 0
    while True:
        if not (batches := await consumer.getmany(timeout_ms=1000, max_records=20)):
            continue
        await producer.begin_transaction()
        await asyncio.gather(*[await producer.send("output", r.value, r.key) for batch in batches.values() for r in batch])
        await producer.send_offsets_to_transaction({partition: batch[-1].offset + 1 for partition, batch in batches.items()}, "copier")
        transactions += 1
        if transactions % 5 != 1:
            await producer.commit_transaction()
            continue
        await producer.abort_transaction()
        for partition, batch in batches.items():
            consumer.seek(partition, batch[0].offset)


asyncio.run(main(sys.argv[1].split(",")))
