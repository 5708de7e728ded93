"""worker.py ADDRESS STREAM: Iggy's client sends 1,500 messages to each of three partitions, and a member of a group commits them all."""

import asyncio
import os
import sys

from apache_iggy import AutoCommit, AutoCommitAfter, IggyClient, PollingStrategy, ReceiveMessage, SendMessage

PARTITIONS = 3
MESSAGES = 1500  # more than one poll returns, so the worker needs a commit to get them all


async def main(address: str, stream: str) -> None:
    client = IggyClient.from_connection_string(f"iggy://iggy:{os.environ['PASSWORD']}@{address}")
    await client.connect()
    await client.create_stream(stream)
    await client.create_topic(stream, "parcels", PARTITIONS)
    for partition in range(PARTITIONS):
        await client.send_messages(stream, "parcels", partition, [SendMessage(f"{partition}-{n}") for n in range(MESSAGES)])
    commit = AutoCommit.After(AutoCommitAfter.ConsumingEachMessage())
    worker = await client.consumer_group("delivery", stream, "parcels", polling_strategy=PollingStrategy.Next(), auto_commit=commit)
    handled: set[bytes] = set()
    done = asyncio.Event()

    async def deliver(parcel: ReceiveMessage) -> None:
        handled.add(parcel.payload())
        if len(handled) == PARTITIONS * MESSAGES:
            done.set()

    await worker.consume_messages(deliver, done)
    for partition in range(PARTITIONS):
        await worker.store_offset(MESSAGES - 1, partition)
    print("committed", len(handled), flush=True)
    os._exit(0)  # the client's threads can crash a normal exit


asyncio.run(main(sys.argv[1], sys.argv[2]))
