"""ListGroups (API 16), versions 0 to 5.

Groups can be filtered by state (KIP-518) and by type (KIP-848).
The tagged fields are Pegel's own: they tell a client whether the brokers' lists are complete.
"""

from __future__ import annotations

from pegel.protocol.api_keys import FIRST_OWN_TAG
from pegel.protocol.schema import Message, Struct, array, boolean, int16, int32, string


class ListGroupsRequest(Message):
    states_filter: list[str] = array("string", "4+")
    types_filter: list[str] = array("string", "5+")
    wants_left_out: bool = boolean("3+", tag=FIRST_OWN_TAG)


class ListedGroup(Struct):
    group_id: str = string("0+", names="group")
    protocol_type: str = string("0+")
    group_state: str = string("4+")
    group_type: str = string("5+")


class ListGroupsResponse(Message):
    throttle_time_ms: int = int32("1+")
    error_code: int = int16("0+")
    groups: list[ListedGroup] = array(ListedGroup, "0+")
    # Partitions of the coordinators' topic that this list omits; those of them that have no leader;
    # and those that this broker leads but has failed to load.
    left_out: list[int] = array("int32", "3+", tag=FIRST_OWN_TAG)
    leaderless: list[int] = array("int32", "3+", tag=FIRST_OWN_TAG + 1)
    failed: list[int] = array("int32", "3+", tag=FIRST_OWN_TAG + 2)
    # Tells a broker that leaves nothing out from one that does not know these fields.
    names_left_out: bool = boolean("3+", tag=FIRST_OWN_TAG + 3)
