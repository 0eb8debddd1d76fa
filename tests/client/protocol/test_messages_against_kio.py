"""Every message in every version, byte for byte as ``kio`` writes and reads it."""

from __future__ import annotations

import datetime
import importlib
import io
import random
import uuid
from typing import Any

import pytest
from kio.serial import entity_reader, entity_writer

from dev.support.messages import NEWER_THAN_KIO, all_messages, fields_of, make, versions_of
from dev.support.tiers import marked
from pegel.protocol.api_keys import APIS, FIRST_OWN_KEY, NEWEST, ApiKey
from pegel.protocol.codec import (
    decode_request,
    decode_response,
    encode_request,
    encode_response,
    read_request_header,
)
from pegel.protocol.messages.fetch import FetchRequest
from pegel.protocol.schema import Message, Struct

SEEDS = 3


def kio_class(cls: type[Message], version: int) -> Any:
    kind = "request" if cls.is_request else "response"
    module = APIS[cls.api_key].module
    return getattr(importlib.import_module(f"kio.schema.{module}.v{version}.{kind}"), cls.__name__)


def encode_body(message: Message, version: int) -> bytes:
    """The bytes that we send, without size prefix and header."""
    if message.is_request:
        frame = b"".join(encode_request(message, version, 7, None))[4:]
        return frame[read_request_header(memoryview(frame)).body_offset :]
    frame = b"".join(encode_response(message, version, 7))[4:]
    flexible = version >= message.flexible_from and message.api_key != ApiKey.API_VERSIONS
    return frame[5 if flexible else 4 :]


def decode_body(cls: type[Message], version: int, body: bytes) -> Message:
    flexible = version >= cls.flexible_from
    if cls.is_request:
        head = b"".join(encode_request(cls(), version, 7, "name"))[4:]
        head = head[: read_request_header(memoryview(head)).body_offset]
        frame = memoryview(head + body)
        return decode_request(read_request_header(frame), frame)
    flexible = flexible and cls.api_key != ApiKey.API_VERSIONS
    frame = memoryview(b"\0\0\0\7" + (b"\0" if flexible else b"") + body)
    return decode_response(cls, version, frame)


def assert_same(ours: Any, theirs: Any, path: str, version: int) -> None:
    """kio decoded the same values in the same fields."""
    if isinstance(ours, Struct):
        for field in fields_of(type(ours), version):
            name = field.name
            if name == "stored_offset":  # See ``samples``.
                continue
            if not hasattr(theirs, name):
                name = name.removesuffix("_ms")
            value = getattr(ours, field.name)
            assert_same(value, getattr(theirs, name), f"{path}.{field.name}", version)
    elif isinstance(ours, list):
        assert len(ours) == len(theirs), path
        for i, (left, right) in enumerate(zip(ours, theirs, strict=True)):
            assert_same(left, right, f"{path}[{i}]", version)
    elif isinstance(theirs, datetime.timedelta):
        assert ours == round(theirs.total_seconds() * 1000), path
    elif isinstance(theirs, datetime.datetime):
        assert ours == round(theirs.timestamp() * 1000), path
    elif isinstance(ours, uuid.UUID):
        assert ours == (theirs or uuid.UUID(int=0)), path
    elif isinstance(ours, memoryview):
        assert bytes(ours) == bytes(theirs), path
    else:
        assert ours == theirs, path


def samples(cls: type[Message], version: int) -> list[Any]:
    rng = random.Random(f"{cls.__name__} {version}")
    made = [cls(), *(make(cls, version, rng) for _ in range(SEEDS))]
    if cls is FetchRequest:  # kio refuses the tagged field that only Pegel's followers send.
        for partition in (p for each in made for topic in each.topics for p in topic.partitions):
            partition.stored_offset = -1
    return made


KAFKAS = [cls for cls in all_messages() if cls.api_key < FIRST_OWN_KEY]


MAIN_APIS = {ApiKey.PRODUCE, ApiKey.FETCH, ApiKey.LIST_OFFSETS}
MAIN_MESSAGES = [cls for cls in KAFKAS if cls.api_key in MAIN_APIS]


@pytest.mark.parametrize(
    "cls", marked(KAFKAS, pytest.mark.ci, except_for=MAIN_MESSAGES), ids=lambda cls: cls.__name__
)
def test_messages_have_the_same_bytes_as_in_kio(cls: type[Message]) -> None:
    for version in versions_of(cls):
        # kio lacks the old versions too. The conformance suite has Kafka 3.9's answers to those.
        if version == NEWER_THAN_KIO.get(cls.api_key) or version < APIS[cls.api_key].current_from:
            for message in samples(cls, version):
                assert decode_body(cls, version, encode_body(message, version)) == message
            continue
        theirs = kio_class(cls, version)
        assert theirs.__flexible__ == (version >= cls.flexible_from)
        read, write = entity_reader(theirs), entity_writer(theirs)
        for message in samples(cls, version):
            body = encode_body(message, version)
            seen, size = read(body, 0)
            assert size == len(body), (version, message)
            assert_same(message, seen, f"{cls.__name__} v{version}", version)
            written = io.BytesIO()
            write(written, seen)
            assert written.getvalue() == body, (version, message)
            assert decode_body(cls, version, written.getvalue()) == message


@pytest.mark.parametrize("cls", [cls for cls in all_messages() if cls not in KAFKAS])
def test_internal_messages_can_be_read_back(cls: type[Message]) -> None:
    for version in versions_of(cls):
        for message in samples(cls, version):
            assert decode_body(cls, version, encode_body(message, version)) == message


def test_every_served_api_is_declared_with_a_request_and_a_response() -> None:
    for key, info in APIS.items():
        assert info.key == key
        assert info.min_version <= info.max_version
        assert info.flexible_from == NEWEST or info.flexible_from <= info.max_version + 1
    assert len(all_messages()) == 2 * len(APIS)
