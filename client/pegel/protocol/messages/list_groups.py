"""ListGroups (API 16), versions 0 to 5.

Groups can be filtered by state (KIP-518) and by type (KIP-848).
"""

from __future__ import annotations

from pegel.protocol.schema import Message, Struct, array, int16, int32, string


class ListGroupsRequest(Message):
    states_filter: list[str] = array("string", "4+")
    types_filter: list[str] = array("string", "5+")


class ListedGroup(Struct):
    group_id: str = string("0+", names="group")
    protocol_type: str = string("0+")
    group_state: str = string("4+")
    group_type: str = string("5+")


class ListGroupsResponse(Message):
    throttle_time_ms: int = int32("1+")
    error_code: int = int16("0+")
    groups: list[ListedGroup] = array(ListedGroup, "0+")
