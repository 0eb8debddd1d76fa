"""FindCoordinator (API 10), versions 0 to 6.

A request has one key up to version 3, and a list of keys afterwards (KIP-699). Keys of share groups
need version 6 (KIP-932).
"""

from __future__ import annotations

from pegel.protocol.schema import Message, Struct, array, int8, int16, int32, string


class FindCoordinatorRequest(Message):
    key: str = string("0-3", names="coordinated")
    key_type: int = int8("1+")
    coordinator_keys: list[str] = array("string", "4+", names="coordinated")


class Coordinator(Struct):
    key: str = string("4+", names="coordinated")
    node_id: int = int32("4+")
    host: str = string("4+", names="host")
    port: int = int32("4+")
    error_code: int = int16("4+")
    error_message: str | None = string("4+", nullable="4+")


class FindCoordinatorResponse(Message):
    throttle_time_ms: int = int32("1+")
    error_code: int = int16("0-3")
    error_message: str | None = string("1-3", nullable="1-3")
    node_id: int = int32("0-3")
    host: str = string("0-3", names="host")
    port: int = int32("0-3")
    coordinators: list[Coordinator] = array(Coordinator, "4+")
