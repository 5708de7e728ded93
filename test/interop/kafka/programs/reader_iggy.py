"""Prints the payloads of a Kafka topic that Iggy's client has not read before. The arguments are ADDRESS TOPIC PARTITIONS."""

import asyncio
import os
import sys

from apache_iggy import Consumer, IggyClient, PollingStrategy


async def main(address: str, topic: str, partitions: str) -> None:
    client = IggyClient.from_connection_string(f"iggy://iggy:iggy@{address}")
    await client.connect()
    for partition in range(int(partitions)):
        while messages := await client.poll_messages(
            "kafka", topic, consumer=Consumer.Single(1), partition_id=partition, polling_strategy=PollingStrategy.Next(), count=100, auto_commit=True
        ):
            for m in messages:
                print(m.payload().decode())


asyncio.run(main(*sys.argv[1:]))
# The threads of Iggy's client may crash during interpreter shutdown.
sys.stdout.flush()
os._exit(0)
