"""JoinGroup (API 11), versions 0 to 9.

From version 4 on, a new member first gets MEMBER_ID_REQUIRED with its id, and then joins with that
id. Static members need version 5.
"""

from __future__ import annotations

from pegel.protocol.schema import Message, Struct, array, boolean, bytes_, int16, int32, string


class JoinGroupRequestProtocol(Struct):
    name: str = string("0+")
    metadata: bytes = bytes_("0+", names="subscription")


class JoinGroupRequest(Message):
    group_id: str = string("0+", names="group")
    session_timeout_ms: int = int32("0+")
    rebalance_timeout_ms: int = int32("1+", -1)
    member_id: str = string("0+")
    group_instance_id: str | None = string("5+", None, nullable="5+")
    protocol_type: str = string("0+")
    protocols: list[JoinGroupRequestProtocol] = array(JoinGroupRequestProtocol, "0+")
    reason: str | None = string("8+", None, nullable="8+")


class JoinGroupResponseMember(Struct):
    member_id: str = string("0+")
    group_instance_id: str | None = string("5+", None, nullable="5+")
    metadata: bytes = bytes_("0+", names="subscription")


class JoinGroupResponse(Message):
    throttle_time_ms: int = int32("2+")
    error_code: int = int16("0+")
    generation_id: int = int32("0+", -1)
    protocol_type: str | None = string("7+", None, nullable="7+")
    protocol_name: str | None = string("0+", nullable="7+")
    leader: str = string("0+")
    skip_assignment: bool = boolean("9+")
    member_id: str = string("0+")
    members: list[JoinGroupResponseMember] = array(JoinGroupResponseMember, "0+")
