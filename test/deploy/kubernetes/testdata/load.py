"""load.py librdkafka|iggy HOST TOPIC PARTITIONS: producers and a group with the default settings, until the process is killed."""

import asyncio
import datetime
import itertools
import os
import sys
import threading
import time

kind, host, topic = sys.argv[1:4]
partitions = int(sys.argv[4])
password = os.environ["PASSWORD"]


def report(event, value, at=None):
    os.write(1, f"{event} {int((at or time.time()) * 1000)} {value}\n".encode())


def librdkafka():
    from confluent_kafka import Consumer, Producer

    login = {
        "bootstrap.servers": f"{host}:9092",
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.username": "iggy",
        "sasl.password": password,
        "log_level": 0,
    }

    def consume():
        consumer = Consumer(login | {"group.id": topic, "auto.offset.reset": "earliest", "client.rack": os.environ["RACK"]})
        consumer.subscribe([topic])
        while True:
            record = consumer.poll(1)
            if record and not record.error():
                report("read", record.value().decode())

    def delivered(error, record):
        if error:
            report("failed", f"{record.value().decode()}: {error}")
        else:
            report("acked", record.value().decode(), record.timestamp()[1] / 1000 + record.latency())

    for _ in range(2):
        threading.Thread(target=consume).start()
    producers = [Producer(login) for _ in range(12)]
    for n in itertools.count():
        for i, producer in enumerate(producers):
            report("sent", f"{i}-{n}")
            producer.produce(topic, f"{i}-{n}", partition=(i + n) % partitions, on_delivery=delivered)
            producer.poll(0)
        time.sleep(0.2)


async def iggy():
    from apache_iggy import IggyClient, SendMessage

    async def connect():
        client = IggyClient.from_connection_string(f"iggy://iggy:{password}@{host}:8090")
        await client.connect()
        return client

    async def repeat(call):
        """The client reconnects by itself, but leaves it to the application to repeat a send or a poll that met a closed connection."""
        while True:
            try:
                return await call()
            except RuntimeError as error:
                print(time.strftime("%X"), "iggy repeats a call after:", error, file=sys.stderr)
                await asyncio.sleep(0.05)

    async def produce():
        client = await connect()
        for n in itertools.count():
            report("sent", n)
            await repeat(lambda n=n: client.send_messages("kafka", topic, n % partitions, [SendMessage(str(n))]))
            report("acked", n)
            await asyncio.sleep(0.05)

    async def read(message):
        report("read", message.payload().decode())

    async def consume():
        client = await connect()
        # The one departure from the defaults: without a pause, this consumer keeps half a core busy.
        consumer = await client.consumer_group(topic, "kafka", topic, poll_interval=datetime.timedelta(milliseconds=10))
        await repeat(lambda: consumer.consume_messages(read, asyncio.Event()))

    await asyncio.gather(produce(), consume())


if kind == "iggy":
    asyncio.run(iggy())
else:
    librdkafka()
