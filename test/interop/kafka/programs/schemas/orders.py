"""Usage: orders.py BROKERS REGISTRY_URLS SCHEMA_DIRECTORY (produce JSON | consume COUNT)

Produces one order to the topic of each format, or prints the first orders of those topics. The serializers have their default settings.
"""

import importlib
import json
import os
import sys
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import json_format
from grpc_tools import protoc

brokers, urls, directory, action, argument = sys.argv[1:]
registry = SchemaRegistryClient({"url": urls})
os.chdir(directory)
sys.path.append(directory)
if protoc.main(["protoc", "-I.", "--python_out=.", "order.proto", "shop/price.proto"]):
    sys.exit("protoc failed")
Order = importlib.import_module("order_pb2").Shop.Order


def load(kind: str, file: str, reference: str) -> Schema:
    imported = registry.register_schema_full_response(reference, Schema(Path(reference).read_text(), kind))
    return Schema(Path(file).read_text(), kind, [SchemaReference(reference, reference, imported.version)])


avro_schema, json_schema = load("AVRO", "order.avsc", "shop.Price"), load("JSON", "order.json", "price.json")


def check(error: KafkaError | None, _message: Message) -> None:
    if error:
        raise KafkaException(error)


def produce(order: dict[str, object]) -> None:
    producer = Producer({"bootstrap.servers": brokers, "enable.idempotence": True})
    for topic, serialize, value in [
        ("AVRO", AvroSerializer(registry, avro_schema), order),
        ("PROTOBUF", ProtobufSerializer(Order, registry), json_format.ParseDict(order, Order())),
        ("JSON", JSONSerializer(json_schema, registry), order),
    ]:
        producer.produce(topic, serialize(value, SerializationContext(topic, MessageField.VALUE)), on_delivery=check)
    producer.flush()


def consume(count: int) -> None:
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": "orders", "enable.auto.commit": False})
    for topic, deserialize in [
        ("AVRO", AvroDeserializer(registry, avro_schema)),
        ("PROTOBUF", ProtobufDeserializer(Order, schema_registry_client=registry)),
        ("JSON", JSONDeserializer(json_schema, schema_registry_client=registry)),
    ]:
        consumer.assign([TopicPartition(topic, 0, 0)])
        for _ in range(count):
            message = consumer.poll()
            check(message.error(), message)
            order = deserialize(message.value(), SerializationContext(topic, MessageField.VALUE))
            print(json.dumps(json_format.MessageToDict(order) if topic == "PROTOBUF" else order))
    consumer.close()


if action == "produce":
    produce(json.loads(argument))
else:
    consume(int(argument))
