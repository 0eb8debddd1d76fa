"""The types of returned objects."""

from __future__ import annotations

from dataclasses import FrozenInstanceError, fields
from typing import get_origin, get_type_hints

import pytest

import pegel
from pegel.protocol.record_batch import decode_batch, encode_batch
from pegel.types import ConsumerBatch, ConsumerRecord


def test_a_record_of_a_batch_equals_one_created_directly() -> None:
    columns = decode_batch(encode_batch([b"v"], keys=[b"k"], timestamps=5))
    (record,) = ConsumerBatch("t", 1, columns)
    assert record == ConsumerRecord("t", 1, 0, 5, b"k", b"v", ())
    assert type(record) is ConsumerRecord
    assert hash(record) == hash(ConsumerRecord("t", 1, 0, 5, b"k", b"v", ()))
    assert [field.name for field in fields(record)][-2:] == ["value", "headers"]
    with pytest.raises(FrozenInstanceError):
        record.value = b""  # type: ignore[misc]


def test_the_classes_of_both_clients_have_public_names() -> None:
    """So that a helper function that takes a consumer can be annotated."""
    assert get_origin(get_type_hints(pegel.Client.consumer)["return"]) is pegel.Consumer
    assert get_origin(get_type_hints(pegel.Client.producer)["return"]) is pegel.Producer
    assert get_origin(get_type_hints(pegel.AsyncClient.consumer)["return"]) is pegel.AsyncConsumer
    assert get_origin(get_type_hints(pegel.AsyncClient.producer)["return"]) is pegel.AsyncProducer
