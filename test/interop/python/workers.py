"""Runs the worker of docs/iggy.md as one, three and one process while messages flow: each has to be delivered.
Then kills it in the middle of its handler: the next worker has to get that message.

Usage: workers.py HOST:PORT
"""

import asyncio
import os
import pathlib
import signal
import sys

from apache_iggy import IggyClient, SendMessage

PAGE = pathlib.Path(__file__).parents[3] / "docs" / "iggy.md"


def program(call="consumer_group"):
    """The program of docs/iggy.md that has this call."""
    blocks = [text.split("```")[0] for text in PAGE.read_text().split("```python\n")[1:]]
    return next(text for text in blocks if call in text)


async def kill_in_handler(client, environment):
    """A payload larger than a pipe keeps the handler in its print until the worker is killed."""
    payload = "x" * 1_000_000
    await client.send_messages("shop", "parcels", 0, [SendMessage(payload)])
    for turn in ("first", "next"):
        worker = await asyncio.create_subprocess_exec(sys.executable, "-c", program(), stdout=asyncio.subprocess.PIPE, env=environment)
        try:
            await asyncio.wait_for(worker.stdout.readuntil(b"delivered xxx"), 30)
            await client.ping()  # a round trip, in which a premature commit would arrive too
        except TimeoutError:
            sys.exit(f"FAIL  the {turn} worker did not get the large parcel")
        finally:
            worker.kill()
            await worker.communicate()
    print("ok    a parcel whose worker is killed in its handler comes to the next worker", flush=True)


async def main(address):
    connect = f"iggy://iggy:iggy@{address}"
    client = IggyClient.from_connection_string(connect)
    await client.connect()
    if await client.get_stream("shop") is None:  # groups.py makes it, too
        await client.create_stream("shop")
    await client.create_topic("shop", "parcels", 6)
    hello = await asyncio.create_subprocess_exec(sys.executable, "-c", program("send_messages").replace("127.0.0.1:8090", address))
    if await asyncio.wait_for(hello.wait(), 30) != 0:
        sys.exit("FAIL  the page's first program")
    delivered, workers, readers, active, sent = [], [], [], set(), 0

    async def read(worker):
        async for line in worker.stdout:
            delivered.append(line.decode().split()[-1])
            active.add(worker)

    async def start():
        environment = os.environ | {"WHIPPET_CONNECT": connect}
        worker = await asyncio.create_subprocess_exec(
            sys.executable, "-c", program(), stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.DEVNULL, env=environment
        )
        workers.append(worker)
        readers.append(asyncio.create_task(read(worker)))

    async def end(worker):
        worker.send_signal(signal.SIGINT)  # Ctrl-C
        await asyncio.wait_for(worker.wait(), 30)

    async def until(holds, what):
        """Sends on until something holds."""
        nonlocal sent
        for _ in range(600):
            if holds():
                return
            await client.send_messages("shop", "parcels", sent % 6, [SendMessage(str(sent))])
            sent += 1
            await asyncio.sleep(0.05)
        sys.exit(f"FAIL  not within 30 s: {what}; {len(delivered)} of {sent} delivered")

    async def more(count):
        before = len(delivered)
        await until(lambda: len(delivered) >= before + count, f"{count} more deliveries")

    await start()
    await until(lambda: "hello" in delivered, "the message of the page's first program")
    await more(20)
    await start()
    await start()
    await until(lambda: len(active) == 3, "a delivery by each of three workers")
    await more(50)
    for worker in workers[1:]:
        await end(worker)
    await more(50)
    total = sent  # what comes after it only keeps the loop going
    await until(lambda: {str(n) for n in range(total)} <= set(delivered), "all deliveries")
    await end(workers[0])
    await asyncio.gather(*readers)
    print(f"ok    {total} parcels, all delivered by the page's worker as one, three and one process", flush=True)
    await kill_in_handler(client, os.environ | {"WHIPPET_CONNECT": connect})


asyncio.run(main(sys.argv[1]))
# See walk.py: this client's threads may crash while the interpreter takes itself apart.
sys.stdout.flush()
os._exit(0)
