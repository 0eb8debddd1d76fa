"""DescribeGroups (API 15), versions 0 to 6.

A missing group is an error from version 6 on (KIP-1043), and has the state "Dead" before.
"""

from __future__ import annotations

from pegel.protocol.schema import Message, Struct, array, boolean, bytes_, int16, int32, string


class DescribeGroupsRequest(Message):
    groups: list[str] = array("string", "0+", names="group")
    include_authorized_operations: bool = boolean("3+")


class DescribedGroupMember(Struct):
    member_id: str = string("0+")
    group_instance_id: str | None = string("4+", None, nullable="4+")
    client_id: str = string("0+")
    client_host: str = string("0+")
    member_metadata: bytes = bytes_("0+", names="subscription")
    member_assignment: bytes = bytes_("0+", names="assignment")


class DescribedGroup(Struct):
    error_code: int = int16("0+")
    error_message: str | None = string("6+", None, nullable="6+")
    group_id: str = string("0+", names="group")
    group_state: str = string("0+")
    protocol_type: str = string("0+")
    protocol_data: str = string("0+")
    members: list[DescribedGroupMember] = array(DescribedGroupMember, "0+")
    authorized_operations: int = int32("3+", -2147483648)


class DescribeGroupsResponse(Message):
    throttle_time_ms: int = int32("1+")
    groups: list[DescribedGroup] = array(DescribedGroup, "0+")
