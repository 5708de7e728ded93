"""Produces or consumes with Iggy's client until standard input ends, and prints "PARTITION OFFSET PAYLOAD" for each message.

The arguments are "produce" or "consume", a node's address, the topic, and the payloads' prefix or the consumer's group.
"""

import asyncio
import itertools
import os
import sys
import traceback

from apache_iggy import AutoCommit, AutoCommitAfter, IggyClient, PollingStrategy, SendMessage

ROLE, ADDRESS, TOPIC, NAME = sys.argv[1:]


async def produce(client: IggyClient, stop: asyncio.Event) -> None:
    for number in itertools.count():
        if stop.is_set():
            return
        await client.send_messages("kafka", TOPIC, 0, [SendMessage(f"{NAME}{number}")])
        print(0, -1, f"{NAME}{number}", flush=True)
        await asyncio.sleep(0.025)


async def consume(client: IggyClient, stop: asyncio.Event) -> None:
    async def show(message) -> None:
        print(0, message.offset(), message.payload().decode(), flush=True)

    after_each = AutoCommit.After(AutoCommitAfter.ConsumingEachMessage())
    worker = await client.consumer_group(NAME, "kafka", TOPIC, polling_strategy=PollingStrategy.Next(), auto_commit=after_each)
    await worker.consume_messages(show, stop)
    await client.leave_consumer_group("kafka", TOPIC, NAME)


async def main() -> None:
    stop = asyncio.Event()
    asyncio.get_running_loop().add_reader(sys.stdin, stop.set)
    client = IggyClient.from_connection_string(f"iggy://iggy:iggy@{ADDRESS}")
    await client.connect()
    await {"produce": produce, "consume": consume}[ROLE](client, stop)


status = 0
try:
    asyncio.run(main())
except Exception:
    traceback.print_exc()
    status = 1
os._exit(status)  # the client's threads can crash a normal exit
