"""Drives a Whippet cluster with the released Python client, unmodified.

Usage: cluster.py e1 HOST:PORT STREAM/TOPIC
       cluster.py bench --address HOST:PORT --topic STREAM/TOPIC [--rate N] [--seconds N] [--warm-up N]
                        [--producers N] [--batch N] [--size N] [--pinned]

`e1` reads lines "PARTITION TEXT" from its standard input, sends the text to the partition, and answers each with one JSON
line. `bench` loads a topic and prints one JSON line; what was due before the warm-up ended is not counted, and a latency
begins when the send was due. This client does not tell where its session is; whoever runs it sees
that from outside.
"""

import argparse
import asyncio
import importlib.metadata
import json
import math
import os
import sys
import time

from apache_iggy import IggyClient, SendMessage


async def connect(address):
    client = IggyClient.from_connection_string(f"iggy+tcp://iggy:iggy@{address}")
    await client.connect()
    return client


def emit(**document):
    print(json.dumps(document), flush=True)


async def e1(address, topic):
    stream, topic = topic.split("/")
    client = await connect(address)
    emit(connected=address)
    loop = asyncio.get_running_loop()
    while line := await loop.run_in_executor(None, sys.stdin.readline):
        partition, text = line.rstrip("\n").split(" ", 1)
        error = ""
        started = time.monotonic()
        try:
            await client.send_messages(stream, topic, int(partition), [SendMessage(text)])
        except Exception as e:  # the client raises plain RuntimeError
            error = str(e)
        emit(partition=int(partition), ms=(time.monotonic() - started) * 1e3, error=error)


async def produce(client, arguments, index, partitions, began, counted, until, seen):
    stream, topic = arguments.topic.split("/")
    payload = b"x" * arguments.size
    pause = arguments.producers * arguments.batch / arguments.rate if arguments.rate else 0
    sends = 0
    while True:
        due = began + pause * (index / arguments.producers + sends) if pause else time.monotonic()
        if due >= until or time.monotonic() >= until:
            return
        if pause:
            await asyncio.sleep(max(0, due - time.monotonic()))
        partition = (index if arguments.pinned else index + sends) % partitions
        sends += 1
        messages = [SendMessage(payload) for _ in range(arguments.batch)]
        error = ""
        due = due if pause else time.monotonic()
        try:
            await client.send_messages(stream, topic, partition, messages)
        except Exception as e:  # the client raises plain RuntimeError
            error = str(e)
        if due < counted:
            continue
        seen["micros"].append((time.monotonic() - due) * 1e6)
        if error:
            seen["failures"] += 1
            seen["first_error"] = seen["first_error"] or error
        else:
            seen["messages"] += arguments.batch


async def bench(arguments):
    clients = [await connect(arguments.address) for _ in range(arguments.producers)]
    stream, topic = arguments.topic.split("/")
    partitions = (await clients[0].get_topic(stream, topic)).partitions_count
    seen = {"micros": [], "messages": 0, "failures": 0, "first_error": ""}
    began = time.monotonic()
    counted = began + arguments.warm_up
    until = counted + arguments.seconds
    await asyncio.gather(*(produce(c, arguments, i, partitions, began, counted, until, seen) for i, c in enumerate(clients)))
    seconds = time.monotonic() - counted
    micros = sorted(seen["micros"])

    def at(share):
        return micros[max(0, math.ceil(share * len(micros)) - 1)] if micros else 0.0

    emit(
        client=f"apache-iggy {importlib.metadata.version('apache-iggy')} (Python)",
        topic=arguments.topic,
        producers=arguments.producers,
        batch=arguments.batch,
        size=arguments.size,
        rate=arguments.rate,
        pinned=arguments.pinned,
        messages=seen["messages"],
        requests=len(micros),
        failures=seen["failures"],
        first_error=seen["first_error"],
        seconds=seconds,
        messages_per_second=seen["messages"] / seconds,
        p50_us=at(0.5),
        p99_us=at(0.99),
        p99_9_us=at(0.999),
        max_us=at(1.0),
    )


def main():
    parser = argparse.ArgumentParser()
    commands = parser.add_subparsers(dest="command", required=True)
    one = commands.add_parser("e1")
    one.add_argument("address")
    one.add_argument("topic")
    load = commands.add_parser("bench")
    load.add_argument("--address", required=True)
    load.add_argument("--topic", required=True)
    load.add_argument("--rate", type=float, default=0)
    load.add_argument("--seconds", type=float, default=10)
    load.add_argument("--warm-up", type=float, default=0)
    load.add_argument("--producers", type=int, default=12)
    load.add_argument("--batch", type=int, default=100)
    load.add_argument("--size", type=int, default=100)
    load.add_argument("--pinned", action="store_true")
    arguments = parser.parse_args()
    if arguments.command == "e1":
        asyncio.run(e1(arguments.address, arguments.topic))
    else:
        asyncio.run(bench(arguments))


if __name__ == "__main__":
    main()
    # The released client's native threads outlive the loop, and in about three of ten runs they crash while the interpreter
    # takes itself apart. The verdict is in by now: only after success, the process ends without that. A step that fails
    # leaves by an exception or sys.exit above, and never gets here.
    sys.stdout.flush()
    os._exit(0)
