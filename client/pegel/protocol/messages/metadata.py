"""Metadata (API 3), versions 0 to 13.

Responses have topic ids from version 10 on, but asking by id needs version 12.
"""

from __future__ import annotations

import uuid

from pegel.protocol.api_keys import FIRST_OWN_TAG
from pegel.protocol.schema import Message, Struct, array, boolean, int16, int32, string, uuid_


class MetadataRequestTopic(Struct):
    topic_id: uuid.UUID = uuid_("10+")
    name: str | None = string("0+", nullable="10+", names="topic")


class MetadataRequest(Message):
    topics: list[MetadataRequestTopic] | None = array(MetadataRequestTopic, "0+", nullable="1+")
    allow_auto_topic_creation: bool = boolean("4+", True)
    include_cluster_authorized_operations: bool = boolean("8-10")
    include_topic_authorized_operations: bool = boolean("8+")
    # Asks for Pegel's own fields of the response, which other clients need not be able to skip.
    wants_async: bool = boolean("9+", tag=FIRST_OWN_TAG)


class MetadataResponseBroker(Struct):
    node_id: int = int32("0+")
    host: str = string("0+", names="host")
    port: int = int32("0+")
    rack: str | None = string("1+", None, nullable="1+")


class MetadataResponsePartition(Struct):
    error_code: int = int16("0+")
    partition_index: int = int32("0+")
    leader_id: int = int32("0+")
    leader_epoch: int = int32("7+", -1)
    replica_nodes: list[int] = array("int32", "0+")
    isr_nodes: list[int] = array("int32", "0+")
    offline_replicas: list[int] = array("int32", "5+")
    # Those of ``isr_nodes`` that keep up, but are neither awaited nor elected.
    async_replicas: list[int] = array("int32", "9+", tag=FIRST_OWN_TAG)


class MetadataResponseTopic(Struct):
    error_code: int = int16("0+")
    name: str | None = string("0+", nullable="12+", names="topic")
    topic_id: uuid.UUID = uuid_("10+")
    is_internal: bool = boolean("1+")
    partitions: list[MetadataResponsePartition] = array(
        MetadataResponsePartition, "0+", pre_encoded=True
    )
    topic_authorized_operations: int = int32("8+", -2147483648)
    async_brokers: list[int] = array("int32", "9+", tag=FIRST_OWN_TAG)  # the topic's setting


class MetadataResponse(Message):
    throttle_time_ms: int = int32("3+")
    brokers: list[MetadataResponseBroker] = array(MetadataResponseBroker, "0+")
    cluster_id: str | None = string("2+", None, nullable="2+")
    controller_id: int = int32("1+", -1)
    topics: list[MetadataResponseTopic] = array(MetadataResponseTopic, "0+")
    cluster_authorized_operations: int = int32("8-10", -2147483648)
    error_code: int = int16("13+")
