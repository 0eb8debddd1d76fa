"""LeaveGroup (API 13), versions 0 to 5.

Up to version 2, one member leaves. Later versions list members, by member id or instance id.
"""

from __future__ import annotations

from pegel.protocol.schema import Message, Struct, array, int16, int32, string


class MemberIdentity(Struct):
    member_id: str = string("3+")
    group_instance_id: str | None = string("3+", None, nullable="3+")
    reason: str | None = string("5+", None, nullable="5+")


class LeaveGroupRequest(Message):
    group_id: str = string("0+", names="group")
    member_id: str = string("0-2")
    members: list[MemberIdentity] = array(MemberIdentity, "3+")


class MemberResponse(Struct):
    member_id: str = string("3+")
    group_instance_id: str | None = string("3+", nullable="3+")
    error_code: int = int16("3+")


class LeaveGroupResponse(Message):
    throttle_time_ms: int = int32("1+")
    error_code: int = int16("0+")
    members: list[MemberResponse] = array(MemberResponse, "3+")
