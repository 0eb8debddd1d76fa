"""DescribeCluster (API 60), versions 0 to 2.

A client can ask for controllers instead of brokers (KIP-919), and for fenced brokers too
(KIP-1073).
"""

from __future__ import annotations

from pegel.protocol.schema import Message, Struct, array, boolean, int8, int16, int32, string


class DescribeClusterRequest(Message):
    include_cluster_authorized_operations: bool = boolean("0+")
    endpoint_type: int = int8("1+", 1)
    include_fenced_brokers: bool = boolean("2+")


class DescribeClusterBroker(Struct):
    broker_id: int = int32("0+")
    host: str = string("0+", names="host")
    port: int = int32("0+")
    rack: str | None = string("0+", None, nullable="0+")
    is_fenced: bool = boolean("2+")


class DescribeClusterResponse(Message):
    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    endpoint_type: int = int8("1+", 1)
    cluster_id: str = string("0+")
    controller_id: int = int32("0+", -1)
    brokers: list[DescribeClusterBroker] = array(DescribeClusterBroker, "0+")
    cluster_authorized_operations: int = int32("0+", -2147483648)
