"""Sends ten orders and reads them as a member of a consumer group, using Apache Iggy's client.

pip install apache-iggy==0.9.0
WHIPPET_CONNECT=iggy://iggy:iggy@127.0.0.1:8090 python examples/python/orders.py
"""

import asyncio
import os

from apache_iggy import AutoCommit, IggyClient, PollingStrategy, SendMessage


async def main():
    connect = os.environ["WHIPPET_CONNECT"].split(",")[0]  # this client takes one address; any node works
    client = IggyClient.from_connection_string(connect)
    await client.connect()
    if await client.get_stream("shop") is None:
        await client.create_stream("shop")
    if await client.get_topic("shop", "python-orders") is None:
        await client.create_topic("shop", "python-orders", 3)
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


asyncio.run(main())
# This client has no close method, and its threads may abort the process during interpreter shutdown.
os._exit(0)
