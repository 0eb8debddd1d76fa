"""Data written by Confluent's own serializers.

With ``headers``, the schema id is there, and not in the data.
"""

from __future__ import annotations

import json
from typing import Any

from confluent_kafka.schema_registry import Schema as ToRegister
from confluent_kafka.schema_registry import (
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.descriptor_pb2 import FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass
from google.protobuf.text_format import Parse
from google.protobuf.timestamp_pb2 import DESCRIPTOR as TIMESTAMP

from dev.support.schema_registry import SchemaRegistry

Headers = list[tuple[str, bytes | None]]

ADDRESS = {
    "type": "record",
    "name": "Address",
    "namespace": "shop",
    "fields": [{"name": "city", "type": "string"}],
}
ORDER = {
    "type": "record",
    "name": "Order",
    "namespace": "shop",
    "fields": [
        {"name": "id", "type": "long"},
        {"name": "to", "type": "shop.Address"},
        {"name": "note", "type": ["null", "string"], "default": None},
        {"name": "mark", "type": "bytes"},
        {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
        {
            "name": "price",
            "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
        },
        {"name": "weight", "type": "double"},
    ],
}

_COMMON = """
name: "common.proto" package: "shop" syntax: "proto3"
message_type { name: "Address" field { name: "city" number: 1 type: TYPE_STRING } }
"""
_ORDER = """
name: "order.proto" package: "shop" syntax: "proto3"
dependency: "common.proto" dependency: "google/protobuf/timestamp.proto"
message_type { name: "Other" field { name: "x" number: 1 type: TYPE_INT32 } }
message_type {
  name: "Order"
  field { name: "order_id" number: 1 type: TYPE_INT64 }
  field { name: "to" number: 2 type: TYPE_MESSAGE type_name: ".shop.Address" }
  field { name: "at" number: 3 type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" }
  field { name: "items" number: 4 type: TYPE_STRING label: LABEL_REPEATED }
  field {
    name: "tags" number: 5 label: LABEL_REPEATED
    type: TYPE_MESSAGE type_name: ".shop.Order.TagsEntry"
  }
  nested_type {
    name: "TagsEntry" options { map_entry: true }
    field { name: "key" number: 1 type: TYPE_STRING }
    field { name: "value" number: 2 type: TYPE_STRING }
  }
  nested_type { name: "Line" field { name: "count" number: 1 type: TYPE_INT32 } }
}
"""


def _client(registry: SchemaRegistry) -> SchemaRegistryClient:
    return SchemaRegistryClient({"url": registry.url})


def _options(headers: Headers | None) -> dict[str, Any]:
    return {} if headers is None else {"schema.id.serializer": header_schema_id_serializer}


def _value(headers: Headers | None) -> SerializationContext:
    return SerializationContext("orders", MessageField.VALUE, headers)  # type: ignore[arg-type]


def avro(
    registry: SchemaRegistry,
    schema: object,
    value: object,
    *refers: tuple[str, object],
    headers: Headers | None = None,
) -> bytes:
    """``refers`` are the referenced schemas by name."""
    client = _client(registry)
    references = []
    for name, each in refers:
        client.register_schema(f"{name}-value", ToRegister(json.dumps(each), "AVRO"))
        references.append(SchemaReference(name, f"{name}-value", 1))
    registered = ToRegister(json.dumps(schema), "AVRO", references)
    serialize = AvroSerializer(client, registered, conf=_options(headers))
    return _bytes(serialize(value, _value(headers)))


def json_schema(
    registry: SchemaRegistry, schema: object, value: object, headers: Headers | None = None
) -> bytes:
    serialize = JSONSerializer(json.dumps(schema), _client(registry), conf=_options(headers))
    return _bytes(serialize(value, _value(headers)))


def message_class(name: str) -> Any:
    """The class that protoc would generate: ``shop.Order`` or another message of its file."""
    pool = DescriptorPool()
    pool.AddSerializedFile(TIMESTAMP.serialized_pb)
    for text in (_COMMON, _ORDER):
        pool.Add(Parse(text, FileDescriptorProto()))
    return GetMessageClass(pool.FindMessageTypeByName(name))


def protobuf(
    registry: SchemaRegistry, name: str, headers: Headers | None = None, **fields: Any
) -> bytes:
    kind = message_class(name)
    options = {"use.deprecated.format": False, **_options(headers)}
    serialize = ProtobufSerializer(kind, _client(registry), options)
    return _bytes(serialize(kind(**fields), _value(headers)))


def _bytes(data: bytes | None) -> bytes:
    assert data is not None
    return data
