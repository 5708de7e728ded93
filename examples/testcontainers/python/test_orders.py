"""Tests Kafka clients against Whippet in a container, on a random port."""

from collections.abc import Iterator
from contextlib import closing

import pytest
from confluent_kafka import Consumer, Producer
from testcontainers.core.container import DockerContainer
from testcontainers.core.wait_strategies import LogMessageWaitStrategy


@pytest.fixture
def bootstrap_servers() -> Iterator[str]:
    with DockerContainer("whippet:latest", command="up --advertise-file /tmp/advertised", ports=[9092]) as whippet:
        # The port is known only now. The broker waits for this file.
        address = f"{whippet.get_container_host_ip()}:{whippet.get_exposed_port(9092)}"
        whippet.copy_into_container(address.encode(), "/tmp/advertised")
        LogMessageWaitStrategy("Whippet is running").wait_until_ready(whippet)
        yield address


def test_produce_and_consume(bootstrap_servers: str) -> None:
    producer = Producer({"bootstrap.servers": bootstrap_servers})
    producer.produce("orders", b"a book")
    assert producer.flush(60) == 0

    with closing(Consumer({"bootstrap.servers": bootstrap_servers, "group.id": "billing", "auto.offset.reset": "earliest"})) as consumer:
        consumer.subscribe(["orders"])
        record = consumer.poll(60)
        assert record is not None and record.value() == b"a book"
