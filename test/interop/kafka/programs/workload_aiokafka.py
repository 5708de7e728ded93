"""The workload of aiokafka. workload_test.go describes its input and output."""

import asyncio
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.admin import AIOKafkaAdminClient, NewTopic


async def main(brokers: str, topic: str) -> None:
    admin = AIOKafkaAdminClient(bootstrap_servers=brokers)
    await admin.start()
    await admin.create_topics([NewTopic(topic, 3, 1)])
    await admin.close()

    producers, pending = {}, {}
    for line in sys.stdin.readlines():
        codec, key, value, header = line.split()
        if codec not in producers:
            compression = None if codec == "none" else codec
            producers[codec] = AIOKafkaProducer(bootstrap_servers=brokers, compression_type=compression, enable_idempotence=True)
            await producers[codec].start()
        pending[key] = await producers[codec].send(topic, value.encode(), key.encode(), headers=[("h", header.encode())])
    for key, future in pending.items():
        stored = await future
        print("acked", stored.partition, stored.offset, key)
    for producer in producers.values():
        await producer.stop()

    async with AIOKafkaConsumer(topic, bootstrap_servers=brokers, group_id=topic, auto_offset_reset="earliest") as consumer:
        while pending:
            r = await consumer.getone()
            pending.pop(r.key.decode(), None)
            print("read", r.partition, r.offset, r.key.decode(), r.value.decode(), dict(r.headers)["h"].decode())


asyncio.run(main(*sys.argv[1:]))
