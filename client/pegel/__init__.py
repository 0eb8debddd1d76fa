"""Pegel: a Kafka-compatible partitioned, replicated log in Python.

The names of the client are here; they are loaded when first used, so that importing the package
(as every broker process does) costs nothing.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING

# Each name with its module and, if it has another name there, that one after a colon.
_EXPORTS = {
    "ConfigResourceType": "pegel.admin.types",
    "AsyncClient": "pegel.client",
    "ClientOptions": "pegel.config",
    "ConsumerOptions": "pegel.config",
    "ProducerOptions": "pegel.config",
    "AsyncConsumer": "pegel.consumer.consumer:Consumer",
    "ConsumerInterceptor": "pegel.consumer.interceptors",
    "AuthenticationError": "pegel.errors",
    "AuthorizationError": "pegel.errors",
    "BrokerError": "pegel.errors",
    "BufferFullError": "pegel.errors",
    "ClosedError": "pegel.errors",
    "CommitFailedError": "pegel.errors",
    "ConcurrentReadError": "pegel.errors",
    "ConnectionFailedError": "pegel.errors",
    "CorruptResponseError": "pegel.errors",
    "DeliveryTimeoutError": "pegel.errors",
    "DeserializationError": "pegel.errors",
    "EncryptionError": "pegel.errors",
    "GroupError": "pegel.errors",
    "GroupNotEmptyError": "pegel.errors",
    "GroupNotFoundError": "pegel.errors",
    "InvalidTopicError": "pegel.errors",
    "LockError": "pegel.errors",
    "LockLostError": "pegel.errors",
    "LockTimeoutError": "pegel.errors",
    "LogTruncationError": "pegel.errors",
    "NoControllerError": "pegel.errors",
    "NoOffsetError": "pegel.errors",
    "OffsetOutOfRangeError": "pegel.errors",
    "PegelError": "pegel.errors",
    "ProducerFencedError": "pegel.errors",
    "RecordFencedError": "pegel.errors",
    "RecordTooLargeError": "pegel.errors",
    "RequestTimeoutError": "pegel.errors",
    "SchemaRegistryError": "pegel.errors",
    "TopicExistsError": "pegel.errors",
    "TopicNotFoundError": "pegel.errors",
    "TransactionAbortedError": "pegel.errors",
    "TransactionError": "pegel.errors",
    "UnsupportedFeatureError": "pegel.errors",
    "UnsupportedVersionError": "pegel.errors",
    "Delivery": "pegel.producer.batch",
    "ProducerInterceptor": "pegel.producer.interceptors",
    "AsyncProducer": "pegel.producer.producer:Producer",
    "TopicSerializer": "pegel.producer.serializers",
    "ErrorCode": "pegel.protocol.errors",
    "from_json": "pegel.formats",
    "from_msgpack": "pegel.formats",
    "to_json": "pegel.formats",
    "to_msgpack": "pegel.formats",
    "OAuthBearer": "pegel.security.credentials",
    "Plain": "pegel.security.credentials",
    "Scram256": "pegel.security.credentials",
    "Scram512": "pegel.security.credentials",
    "ClientCredentials": "pegel.security.oauth",
    "Tls": "pegel.security.tls",
    "Client": "pegel.sync.client",
    "Consumer": "pegel.sync.consumer",
    "Pending": "pegel.sync.portal",
    "Producer": "pegel.sync.producer",
    "CommittedOffset": "pegel.types",
    "ConsumerBatch": "pegel.types",
    "ConsumerRecord": "pegel.types",
    "OffsetRange": "pegel.types",
    "ProducerRecord": "pegel.types",
    "RecordMetadata": "pegel.types",
    "SendResult": "pegel.types",
    "TopicPartition": "pegel.types",
    "Job": "pegel.queues.job",
    "AsyncQueue": "pegel.queues.queue:Queue",
    "Queue": "pegel.sync.queue",
    "SchemaRegistry": "pegel.schemas.serializers",
    "OpenTelemetry": "pegel.tracing.opentelemetry",
}

if TYPE_CHECKING:  # `make docs` writes the table out for tools that only read code
    from pegel._exports import *  # noqa: F403

    __version__: str
else:
    __all__ = list(_EXPORTS)


def __getattr__(name: str) -> object:
    if name == "__version__":
        return import_module("pegel.runtime.version").NUMBER
    if name not in _EXPORTS:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    module, _, name_there = _EXPORTS[name].partition(":")
    value = globals()[name] = getattr(import_module(module), name_there or name)
    return value


def __dir__() -> list[str]:
    return sorted({*globals(), *_EXPORTS, "__version__"})
