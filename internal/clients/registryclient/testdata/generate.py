"""Writes vectors.json: data from confluent-kafka's serializers, and what a real registry answers for its schemas.

Usage: generate.py REGISTRY_URL [BOOTSTRAP_SERVERS]. With the second argument, it also produces each vector to the topic "vectors".
Needs confluent-kafka[avro,json,protobuf] and grpcio-tools. The expected JSON is written here, not derived from Whippet's decoder.
"""

import base64
import datetime
import decimal
import json
import os
import pathlib
import sys
import tempfile
import urllib.parse
import urllib.request
from collections.abc import Callable
from typing import Any

import grpc_tools.protoc
from confluent_kafka import Producer
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

url = sys.argv[1]
registry = SchemaRegistryClient({"url": url})
TOPIC_NAMES = {"subject.name.strategy.type": "TOPIC"}
vectors: list[dict[str, str]] = []
responses: dict[str, Any] = {}


def record(path: str) -> None:
    with urllib.request.urlopen(url + path) as response:
        responses[path] = json.load(response)
    for ref in responses[path].get("references") or []:
        record(f"/subjects/{urllib.parse.quote(ref['subject'], safe='')}/versions/{ref['version']}")


def add(name: str, kind: str, serializer: Callable[[Any, SerializationContext], bytes], value: object, expected: str) -> None:
    data = serializer(value, SerializationContext(name, MessageField.VALUE))
    record(f"/schemas/ids/{int.from_bytes(data[1:5], 'big')}")
    vectors.append({"name": name, "format": kind, "data": base64.b64encode(data).decode(), "json": expected})


def avro(schema: dict[str, Any], *references: SchemaReference) -> AvroSerializer:
    return AvroSerializer(registry, Schema(json.dumps(schema), "AVRO", list(references)), conf=TOPIC_NAMES)


def fields(**types: object) -> list[dict[str, object]]:
    return [{"name": name, "type": t} for name, t in types.items()]


address = {"type": "record", "name": "Address", "namespace": "geo", "fields": fields(city="string")}
registry.register_schema("address", Schema(json.dumps(address), "AVRO"))
add("avro-reference", "avro", avro({"type": "record", "name": "User", "fields": fields(
    name="string", home="geo.Address", work=["null", "geo.Address"])}, SchemaReference("geo.Address", "address", 1)),
    {"name": "Zoë\x1b", "home": {"city": "Oslo"}, "work": {"city": "Bern"}},
    '{"name":"Zoë\\u001b","home":{"city":"Oslo"},"work":{"city":"Bern"}}')
add("avro-types", "avro", avro({"type": "record", "name": "Order", "namespace": "shop", "fields": fields(
    id="long", paid="boolean", weight="float", ratio="double", note=["null", "string"], blob="bytes",
    state={"type": "enum", "name": "State", "symbols": ["NEW", "DONE"]}, before="State",
    hash={"type": "fixed", "name": "Hash", "size": 2}, tags={"type": "array", "items": "string"},
    counts={"type": "map", "values": "int"}, at={"type": "long", "logicalType": "timestamp-millis"},
    price={"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}, next=["null", "Order"])}),
    {"id": 2**53 + 1, "paid": True, "weight": 0.1, "ratio": float("inf"), "note": None, "blob": b"\xff", "state": "DONE", "before": "NEW",
     "hash": b"ab", "tags": ["a", "b"], "counts": {"y": 2, "x": -1}, "price": decimal.Decimal("-12.50"), "next": None,
     "at": datetime.datetime.fromtimestamp(1_700_000_000, datetime.UTC)},
    '{"id":9007199254740993,"paid":true,"weight":0.1,"ratio":"Infinity","note":null,"blob":"/w==","state":"DONE","before":"NEW",'
    '"hash":"YWI=","tags":["a","b"],"counts":{"x":-1,"y":2},"at":1700000000000,"price":-12.50,"next":null}')
add("avro-string", "avro", avro({"type": "string"}), "order-1", '"order-1"')
add("avro-bytes", "avro", avro({"type": "bytes"}), b"abc", '"YWJj"')
json_schema = '{"$schema":"http://json-schema.org/draft-07/schema#","title":"T","type":"object"}'
add("json", "json-schema", JSONSerializer(json_schema, registry, conf=TOPIC_NAMES), {"total": 12}, '{"total":12}')

with tempfile.TemporaryDirectory() as directory:
    os.chdir(directory)
    pathlib.Path("geo.proto").write_text('syntax = "proto3"; package geo; message Address { string city = 1; }')
    pathlib.Path("shop.proto").write_text('''syntax = "proto3"; package shop;
        import "geo.proto"; import "google/protobuf/timestamp.proto";
        message Order {
          enum State { NEW = 0; DONE = 1; }
          int64 order_id = 1; State state = 2; geo.Address to = 3; repeated string tags = 4; map<string, int32> counts = 5;
          google.protobuf.Timestamp at = 6; bytes blob = 7; int32 zero = 8; oneof payment { string card = 9; string iban = 10; }
        }
        message Outer { message Inner { double ratio = 1; } }''')
    assert grpc_tools.protoc.main(["", "-I.", f"-I{grpc_tools.__path__[0]}/_proto", "--python_out=.", "geo.proto", "shop.proto"]) == 0
    sys.path.insert(0, directory)
    import shop_pb2 as shop
    os.chdir("/")
add("protobuf-reference", "protobuf", ProtobufSerializer(shop.Order, registry, TOPIC_NAMES),
    shop.Order(order_id=2**53 + 1, state="DONE", to={"city": "Oslo"}, tags=["a"], counts={"y": 2, "x": 1},
               at={"seconds": 1_700_000_000}, blob=b"\xff", iban="NO93"),
    '{"order_id":9007199254740993,"state":"DONE","to":{"city":"Oslo"},"tags":["a"],"counts":{"x":1,"y":2},'
    '"at":"2023-11-14T22:13:20Z","blob":"/w==","zero":0,"iban":"NO93"}')
add("protobuf-nested", "protobuf", ProtobufSerializer(shop.Outer.Inner, registry, TOPIC_NAMES), shop.Outer.Inner(ratio=0.5), '{"ratio":0.5}')

pathlib.Path(__file__).with_name("vectors.json").write_text(json.dumps({"vectors": vectors, "responses": responses}, indent=1) + "\n")
if len(sys.argv) > 2:
    producer = Producer({"bootstrap.servers": sys.argv[2]})
    for v in vectors:
        producer.produce("vectors", key=v["name"], value=base64.b64decode(v["data"]))
    assert producer.flush(30) == 0
