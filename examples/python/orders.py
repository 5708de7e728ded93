"""Sends ten orders and reads them as a member of a consumer group, using Apache Iggy's client.

pip install apache-iggy==0.9.0  # or the client of Iggy 0.10
WHIPPET_CONNECT=iggy://iggy:iggy@127.0.0.1:8090 python examples/python/orders.py
"""

import asyncio
import os

from apache_iggy import AutoCommit, IggyClient, PollingStrategy, SendMessage

try:
    from apache_iggy import TopicOptions

    THREE_PARTITIONS = TopicOptions(partitions_count=3)  # Iggy 0.10
except ImportError:
    THREE_PARTITIONS = 3  # Iggy 0.9


async def main():
    connect = os.environ["WHIPPET_CONNECT"].split(",")[0]  # this client takes one address; any node works
    client = IggyClient.from_connection_string(connect)
    await client.connect()
    if await client.get_stream("shop") is None:
        await client.create_stream("shop")
    if await client.get_topic("shop", "python-orders") is None:
        await client.create_topic("shop", "python-orders", THREE_PARTITIONS)
    for number in range(10):
        await client.send_messages("shop", "python-orders", number % 3, [SendMessage(f"order {number}")])

    billing = await client.consumer_group(
        "billing", "shop", "python-orders",
        polling_strategy=PollingStrategy.Next(),
        auto_commit=AutoCommit.Disabled(),
    )
    billed, done = 0, asyncio.Event()

    async def bill(order):
        nonlocal billed
        print("billed", order.payload().decode(), flush=True)
        # Commit explicitly: the client's auto-commit is asynchronous, and this program may exit before it runs.
        await billing.store_offset(order.offset(), order.partition_id())
        billed += 1
        if billed == 10:
            done.set()

    await billing.consume_messages(bill, done)
    # Otherwise a client of Iggy 0.10 keeps its partitions until its session expires.
    await client.leave_consumer_group("shop", "python-orders", "billing")


asyncio.run(main())
# The client's threads may abort the process during interpreter shutdown.
os._exit(0)
