"""Prints the first COUNT payloads of partition 0 with Iggy's client, and retries failed polls. The arguments are ADDRESS TOPIC COUNT."""

import asyncio
import os
import sys

from apache_iggy import Consumer, IggyClient, PollingStrategy


async def main(address: str, topic: str, count: str) -> None:
    client = IggyClient.from_connection_string(f"iggy://iggy:iggy@{address}")
    await client.connect()
    remaining = int(count)
    while remaining > 0:
        try:
            messages = await client.poll_messages(
                "kafka", topic, consumer=Consumer.Single(1), partition_id=0, polling_strategy=PollingStrategy.Next(), count=100, auto_commit=True
            )
        except RuntimeError as error:
            print(error, file=sys.stderr)
            await asyncio.sleep(1)
            continue
        if not messages:
            sys.exit(f"the poll is empty, but {remaining} messages remain")
        for message in messages[:remaining]:
            print(message.payload().decode())
        remaining -= len(messages)


asyncio.run(main(*sys.argv[1:]))
# The threads of Iggy's client may crash during interpreter shutdown.
sys.stdout.flush()
os._exit(0)
