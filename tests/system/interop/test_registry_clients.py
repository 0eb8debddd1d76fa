"""Unchanged clients evolve a schema in the registry, and read each other's records."""

from __future__ import annotations

import json
import shutil
import subprocess
from base64 import b64decode, b64encode
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Protocol

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

import pegel
from dev.campaigns.addons.registry.failover.copies import running_copies
from dev.support.processes import PATIENT, WAIT
from dev.support.registry_client import RegistryClient
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.interop, pytest.mark.ci]

TYPES = ("AVRO", "JSON", "PROTOBUF")
FIELDS = ("first", "second", "third", "fourth", "fifth")
PROGRAMS = Path(__file__).parent / "registry"
Value = dict[str, str]


def text_of(kind: str, fields: Sequence[str]) -> str:
    """A schema with these strings, all optional."""
    if kind == "AVRO":
        listed = [{"name": name, "type": "string", "default": ""} for name in fields]
        return json.dumps({"type": "record", "name": "Note", "namespace": "shop", "fields": listed})
    if kind == "JSON":
        properties = {name: {"type": "string"} for name in fields}
        closed = {"type": "object", "additionalProperties": False}
        return json.dumps({"title": "Note", **closed, "properties": properties})
    lines = "".join(f"  string {name} = {number};\n" for number, name in enumerate(fields, 1))
    return f'syntax = "proto3";\npackage shop;\n\nmessage Note {{\n{lines}}}\n'


def class_of(fields: Sequence[str]) -> Any:
    """What protoc would generate from the same."""
    file = descriptor_pb2.FileDescriptorProto(name="note.proto", package="shop", syntax="proto3")
    note = file.message_type.add(name="Note")
    for number, name in enumerate(fields, 1):
        note.field.add(name=name, number=number, type="TYPE_STRING", label="LABEL_OPTIONAL")
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Note"))


class Client(Protocol):
    """The topic has the name of the schema type. Each call begins with an empty cache."""

    def write(self, kind: str, value: Value) -> bytes:
        """Registers the schema that has the value's fields."""

    def read(self, kind: str, record: bytes) -> Value: ...


class Confluent:
    def __init__(self, url: str) -> None:
        self._config = {"url": url, "timeout": WAIT}

    def write(self, kind: str, value: Value) -> bytes:
        client, fields = SchemaRegistryClient(self._config), list(value)
        context = SerializationContext(kind, MessageField.VALUE)
        if kind == "AVRO":
            return AvroSerializer(client, text_of(kind, fields))(value, context)
        if kind == "JSON":
            return JSONSerializer(text_of(kind, fields), client)(value, context)
        note = class_of(fields)
        return ProtobufSerializer(note, client)(note(**value), context)

    def read(self, kind: str, record: bytes) -> Value:
        client = SchemaRegistryClient(self._config)
        context = SerializationContext(kind, MessageField.VALUE)
        if kind == "AVRO":
            return AvroDeserializer(client)(record, context)
        if kind == "JSON":
            return JSONDeserializer(None, schema_registry_client=client)(record, context)
        deserializer = ProtobufDeserializer(class_of(FIELDS), schema_registry_client=client)
        return json_format.MessageToDict(deserializer(record, context))


class Pegel:
    def __init__(self, url: str) -> None:
        self._url = url

    def write(self, kind: str, value: Value) -> bytes:
        registry, fields = pegel.SchemaRegistry(self._url), list(value)
        if kind == "PROTOBUF":
            note = class_of(fields)
            return registry.protobuf_serializer(note).for_topic(kind, "value")(note(**value))
        new = registry.avro_serializer if kind == "AVRO" else registry.json_serializer
        return new(text_of(kind, fields)).for_topic(kind, "value")(value)

    def read(self, kind: str, record: bytes) -> Value:
        registry = pegel.SchemaRegistry(self._url)
        if kind == "PROTOBUF":
            note = registry.protobuf_deserializer(class_of(FIELDS))(record)
            return json_format.MessageToDict(note)
        new = registry.avro_deserializer if kind == "AVRO" else registry.json_deserializer
        return new()(record)


class Program:
    def __init__(self, url: str, *command: str | Path) -> None:
        self._url, self._command = url, command

    def write(self, kind: str, value: Value) -> bytes:
        schema = text_of(kind, list(value))
        return b64decode(self._run(type=kind, subject=f"{kind}-value", schema=schema, value=value))

    def read(self, kind: str, record: bytes) -> Value:
        return self._run(record=b64encode(record).decode())

    def _run(self, **task: object) -> Any:
        command = [*self._command, json.dumps({"url": self._url, **task})]
        return json.loads(subprocess.check_output(command, timeout=WAIT))


def exchange(url: str, kind: str, clients: Sequence[Client], only_itself: Client | None) -> None:
    """``only_itself``: a client whose records no other one can read."""
    # For Protobuf, some send text and others a descriptor.
    assert len({client.write(kind, {"first": "ä"})[:5] for client in clients}) == 1, "one id"
    for count, writer in enumerate(clients, 2):
        value = {name: f"{name} ä" for name in FIELDS[:count]}
        record = writer.write(kind, value)
        for reader in [writer] if writer is only_itself else clients:
            assert reader.read(kind, record) == value
    versions = RegistryClient(url).ok(f"GET /subjects/{kind}-value/versions")
    assert versions == list(range(1, len(clients) + 2))


@pytest.fixture(autouse=True)
def _patient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pegel.schemas.registry.TIMEOUT", WAIT)


@pytest.mark.parametrize("kind", TYPES)
def test_the_clients_for_python(schema_registry: str, kind: str) -> None:
    exchange(schema_registry, kind, [Confluent(schema_registry), Pegel(schema_registry)], None)


def test_a_guid_in_the_headers(schema_registry: str) -> None:
    config = {"url": schema_registry, "timeout": WAIT}
    context = SerializationContext("notes", MessageField.VALUE, [])
    in_headers = {"schema.id.serializer": header_schema_id_serializer}
    write = AvroSerializer(SchemaRegistryClient(config), '"string"', conf=in_headers)
    record = write("some text", context)
    assert AvroDeserializer(SchemaRegistryClient(config))(record, context) == "some text"


@pytest.mark.process
@pytest.mark.nightly  # the clients come from their indexes
@pytest.mark.skipif(not (shutil.which("go") and shutil.which("npm")), reason="needs go and npm")
def test_all_four_clients(tmp_path: Path) -> None:
    subprocess.run(["go", "build", "-o", tmp_path / "go", "."], cwd=PROGRAMS / "go", check=True)
    node = shutil.copytree(PROGRAMS / "node", tmp_path / "node")
    subprocess.run(["npm", "install", "--silent", "--no-audit"], cwd=node, check=True)
    with (
        LocalCluster(brokers=1, settings=PATIENT) as cluster,
        running_copies(cluster.bootstrap, 2, tmp_path) as both,
    ):
        one, other = (copy.url() for copy in both)
        kafkajs = Program(other, "node", node / "main.js")
        clients = [Confluent(one), Program(one, tmp_path / "go"), kafkajs, Pegel(other)]
        for kind in TYPES:
            # With any registry, KafkaJS leaves the message index out of its Protobuf records.
            exchange(one, kind, clients, kafkajs if kind == "PROTOBUF" else None)
