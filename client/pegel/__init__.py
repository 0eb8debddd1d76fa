"""Pegel: a Kafka-compatible partitioned, replicated log in Python.

The names of the client are here; they are loaded when first used, so that importing the package
(as every broker process does) costs nothing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from pegel import _former_names

if TYPE_CHECKING:
    from pegel.addons.queues.job import Job
    from pegel.addons.queues.queue import Queue as AsyncQueue
    from pegel.addons.queues.sync import Queue
    from pegel.addons.schemas.serializers import SchemaRegistry
    from pegel.addons.tracing.opentelemetry import OpenTelemetry
    from pegel.admin.types import ConfigResourceType
    from pegel.client import AsyncClient
    from pegel.config import ClientOptions, ConsumerOptions, ProducerOptions
    from pegel.consumer.consumer import Consumer as AsyncConsumer
    from pegel.consumer.interceptors import ConsumerInterceptor
    from pegel.errors import (
        AuthenticationError,
        AuthorizationError,
        BrokerError,
        BufferFullError,
        ClosedError,
        CommitFailedError,
        ConcurrentReadError,
        ConnectionFailedError,
        CorruptResponseError,
        DeliveryTimeoutError,
        DeserializationError,
        EncryptionError,
        GroupError,
        GroupNotEmptyError,
        GroupNotFoundError,
        InvalidTopicError,
        LockError,
        LockLostError,
        LockTimeoutError,
        LogTruncationError,
        NoControllerError,
        NoOffsetError,
        OffsetOutOfRangeError,
        PegelError,
        ProducerFencedError,
        RecordFencedError,
        RecordTooLargeError,
        RequestTimeoutError,
        SchemaRegistryError,
        TopicExistsError,
        TopicNotFoundError,
        TransactionAbortedError,
        TransactionError,
        UnsupportedFeatureError,
        UnsupportedVersionError,
    )
    from pegel.producer.batch import Delivery
    from pegel.producer.interceptors import ProducerInterceptor
    from pegel.producer.producer import Producer as AsyncProducer
    from pegel.producer.serializers import TopicSerializer
    from pegel.protocol.errors import ErrorCode
    from pegel.runtime.formats import from_json, from_msgpack, to_json, to_msgpack
    from pegel.security.credentials import (
        OAuthBearer,
        Plain,
        Scram256,
        Scram512,
    )
    from pegel.security.oauth import ClientCredentials
    from pegel.security.tls import Tls
    from pegel.sync.client import Client
    from pegel.sync.consumer import Consumer
    from pegel.sync.portal import Pending
    from pegel.sync.producer import Producer
    from pegel.types import (
        CommittedOffset,
        ConsumerBatch,
        ConsumerRecord,
        OffsetRange,
        ProducerRecord,
        RecordMetadata,
        SendResult,
        TopicPartition,
    )

_HOMES = {
    "pegel.admin.types": ("ConfigResourceType",),
    "pegel.client": ("AsyncClient",),
    "pegel.config": ("ClientOptions", "ConsumerOptions", "ProducerOptions"),
    "pegel.consumer.consumer": ("AsyncConsumer",),
    "pegel.consumer.interceptors": ("ConsumerInterceptor",),
    "pegel.addons.queues.job": ("Job",),
    "pegel.addons.queues.queue": ("AsyncQueue",),
    "pegel.security.credentials": ("OAuthBearer", "Plain", "Scram256", "Scram512"),
    "pegel.errors": (
        "AuthenticationError",
        "AuthorizationError",
        "BrokerError",
        "BufferFullError",
        "ClosedError",
        "CommitFailedError",
        "ConcurrentReadError",
        "ConnectionFailedError",
        "CorruptResponseError",
        "DeliveryTimeoutError",
        "DeserializationError",
        "EncryptionError",
        "GroupError",
        "GroupNotEmptyError",
        "GroupNotFoundError",
        "GroupError",
        "GroupNotEmptyError",
        "GroupNotFoundError",
        "GroupNotEmptyError",
        "GroupNotFoundError",
        "GroupNotFoundError",
        "InvalidTopicError",
        "LockError",
        "LockLostError",
        "LockTimeoutError",
        "LogTruncationError",
        "NoControllerError",
        "NoOffsetError",
        "NoOffsetError",
        "OffsetOutOfRangeError",
        "PegelError",
        "ProducerFencedError",
        "RecordFencedError",
        "RecordTooLargeError",
        "RequestTimeoutError",
        "SchemaRegistryError",
        "TopicExistsError",
        "TopicNotFoundError",
        "TransactionAbortedError",
        "TransactionError",
        "UnsupportedFeatureError",
        "UnsupportedVersionError",
    ),
    "pegel.security.oauth": ("ClientCredentials",),
    "pegel.addons.tracing.opentelemetry": ("OpenTelemetry",),
    "pegel.addons.schemas.serializers": ("SchemaRegistry",),
    "pegel.producer.batch": ("Delivery",),
    "pegel.producer.interceptors": ("ProducerInterceptor",),
    "pegel.producer.producer": ("AsyncProducer",),
    "pegel.producer.serializers": ("TopicSerializer",),
    "pegel.protocol.errors": ("ErrorCode",),
    "pegel.runtime.formats": ("from_json", "from_msgpack", "to_json", "to_msgpack"),
    "pegel.sync.client": ("Client",),
    "pegel.sync.consumer": ("Consumer",),
    "pegel.sync.portal": ("Pending",),
    "pegel.sync.producer": ("Producer",),
    "pegel.addons.queues.sync": ("Queue",),
    "pegel.security.tls": ("Tls",),
    "pegel.types": (
        "CommittedOffset",
        "ConsumerBatch",
        "ConsumerRecord",
        "OffsetRange",
        "ProducerRecord",
        "RecordMetadata",
        "SendResult",
        "TopicPartition",
    ),
}
# Both clients have a class of this name in their own module.
_NAME_AT_HOME = {
    "AsyncConsumer": "Consumer",
    "AsyncProducer": "Producer",
    "AsyncQueue": "Queue",
}
_former_names.install()

_HOME_OF = {name: home for home, names in _HOMES.items() for name in names}

__all__ = [
    "AsyncClient",
    "AsyncConsumer",
    "AsyncProducer",
    "AsyncQueue",
    "AuthenticationError",
    "AuthorizationError",
    "BrokerError",
    "BufferFullError",
    "Client",
    "ClientCredentials",
    "ClientOptions",
    "ClosedError",
    "CommitFailedError",
    "CommittedOffset",
    "ConcurrentReadError",
    "ConfigResourceType",
    "ConnectionFailedError",
    "Consumer",
    "ConsumerBatch",
    "ConsumerInterceptor",
    "ConsumerOptions",
    "ConsumerRecord",
    "CorruptResponseError",
    "Delivery",
    "DeliveryTimeoutError",
    "DeserializationError",
    "EncryptionError",
    "ErrorCode",
    "GroupError",
    "GroupNotEmptyError",
    "GroupNotFoundError",
    "InvalidTopicError",
    "Job",
    "LockError",
    "LockLostError",
    "LockTimeoutError",
    "LogTruncationError",
    "NoControllerError",
    "NoOffsetError",
    "OAuthBearer",
    "OffsetOutOfRangeError",
    "OffsetRange",
    "OpenTelemetry",
    "PegelError",
    "Pending",
    "Plain",
    "Producer",
    "ProducerFencedError",
    "ProducerInterceptor",
    "ProducerOptions",
    "ProducerRecord",
    "Queue",
    "RecordFencedError",
    "RecordMetadata",
    "RecordTooLargeError",
    "RequestTimeoutError",
    "SchemaRegistry",
    "SchemaRegistryError",
    "Scram256",
    "Scram512",
    "SendResult",
    "Tls",
    "TopicExistsError",
    "TopicNotFoundError",
    "TopicPartition",
    "TopicSerializer",
    "TransactionAbortedError",
    "TransactionError",
    "UnsupportedFeatureError",
    "UnsupportedVersionError",
    "from_json",
    "from_msgpack",
    "to_json",
    "to_msgpack",
]


def __getattr__(name: str) -> object:
    home = _HOME_OF.get(name)
    if home is None:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    import importlib

    value: object = getattr(importlib.import_module(home), _NAME_AT_HOME.get(name, name))
    globals()[name] = value
    return value


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
