"""Walks nodes with the released Python client over every transport that it has: TCP, QUIC and WebSocket, plain and with TLS.

    transports.py WHIPPET

starts two nodes of the program WHIPPET on free ports, one of them with a certificate, and stops them at the end.
"""

import asyncio
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time

from apache_iggy import Consumer, IggyClient, Partitioning, PollingStrategy, SendMessage

SIZES = [1, 1_000, 100_000, 3_000_000, 9_000_000, 7]


def certificates(directory):
    """An authority and a certificate for localhost: the client takes none that is its own authority."""

    def run(*arguments):
        subprocess.run(["openssl", *arguments], cwd=directory, check=True, capture_output=True)

    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]
    run("req", "-x509", *key, "-keyout", "ca.key", "-out", "ca.pem", "-subj", "/CN=authority", "-days", "2")
    run("req", *key, "-keyout", "node.key", "-out", "node.csr", "-subj", "/CN=localhost")
    (directory / "names").write_text("subjectAltName = DNS:localhost, IP:127.0.0.1\nbasicConstraints = CA:FALSE\n")
    run("x509", "-req", "-in", "node.csr", "-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-out", "node.pem", "-days", "2", "-extfile", "names")


def start(program, directory, name, secure):
    lines = ['http.enabled = false'] + [f'{t}.address = "127.0.0.1:0"' for t in ("tcp", "quic", "websocket")]
    if secure:
        lines += ["tcp.tls.enabled = true", "websocket.tls.enabled = true"]
        for table in ("tcp.tls", "websocket.tls", "quic.certificate"):
            lines += [f'{table}.cert_file = "{directory}/node.pem"', f'{table}.key_file = "{directory}/node.key"']
    (directory / f"{name}.toml").write_text("\n".join(lines))
    ready = directory / f"{name}.ready"
    arguments = ["server", "--config", f"{name}.toml", "--data", name, "--with-default-root-credentials", "--ready-file", ready]
    node = subprocess.Popen([program, *arguments], cwd=directory, stdout=subprocess.DEVNULL)
    deadline = time.monotonic() + 30
    while not ready.exists():
        if node.poll() is not None or time.monotonic() > deadline:
            node.kill()
            sys.exit(f"transports: the node did not start: {arguments}")
        time.sleep(0.05)
    return node, json.loads(ready.read_text())


async def walk(name, url):
    client = IggyClient.from_connection_string(url)
    await client.connect()
    await client.ping()
    await client.create_stream(name)
    await client.create_topic(name, "t", 1)
    for i, size in enumerate(SIZES):
        await client.send_messages(name, "t", Partitioning.partition_id(0), [SendMessage(bytes([i]) * size)])
    offset = 0
    while offset < len(SIZES):
        got = await client.poll_messages(
            name, "t", partition_id=0, consumer=Consumer.Single("c"), polling_strategy=PollingStrategy.Offset(offset), count=100, auto_commit=False
        )
        assert got, f"{name}: nothing at offset {offset}"
        for message in got:
            assert message.offset() == offset and message.payload() == bytes([offset]) * SIZES[offset], f"{name}: message {offset}"
            offset += 1
    began = time.monotonic()
    for _ in range(50):
        await client.ping()
    print(f"{name}: {len(SIZES)} messages came back as they were sent; a ping takes {(time.monotonic() - began) * 20:.2f} ms")


async def main(program):
    with tempfile.TemporaryDirectory() as name:
        directory = pathlib.Path(name)
        certificates(directory)
        nodes = []
        try:
            for name in ("plain", "secure"):
                nodes.append(start(program, directory, name, name == "secure"))
            plain, secure = nodes[0][1], nodes[1][1]
            tls = f"tls=true&tls_domain=localhost&tls_ca_file={directory}/ca.pem"
            await walk("TCP", f"iggy://iggy:iggy@{plain['tcp']}")
            await walk("WebSocket", f"iggy+ws://iggy:iggy@{plain['websocket']}")
            await walk("QUIC", f"iggy+quic://iggy:iggy@{plain['quic']}")
            await walk("TCP with TLS", f"iggy://iggy:iggy@{secure['tcp']}?{tls}")
            await walk("WebSocket with TLS", f"iggy+ws://iggy:iggy@{secure['websocket']}?{tls}&tls_validate_certificate=true")
            await walk("QUIC with a certificate", f"iggy+quic://iggy:iggy@{secure['quic']}")
        finally:
            for node, _ in nodes:
                node.terminate()
            for node, _ in nodes:
                node.wait()


asyncio.run(main(pathlib.Path(sys.argv[1]).resolve()))
# See walk.py: this client's threads may crash while the interpreter takes itself apart.
sys.stdout.flush()
os._exit(0)
