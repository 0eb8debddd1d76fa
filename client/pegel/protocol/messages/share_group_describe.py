"""ShareGroupDescribe (API 77), version 1 (KIP-932)."""

from __future__ import annotations

from pegel.protocol.messages.consumer_group_describe import Assignment
from pegel.protocol.schema import Message, Struct, array, boolean, int16, int32, nested, string


class ShareGroupDescribeRequest(Message):
    group_ids: list[str] = array("string", "0+", names="group")
    include_authorized_operations: bool = boolean("0+")


class Member(Struct):
    member_id: str = string("0+")
    rack_id: str | None = string("0+", None, nullable="0+")
    member_epoch: int = int32("0+")
    client_id: str = string("0+")
    client_host: str = string("0+")
    subscribed_topic_names: list[str] = array("string", "0+", names="topic")
    assignment: Assignment = nested(Assignment, "0+")


class DescribedGroup(Struct):
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    group_id: str = string("0+", names="group")
    group_state: str = string("0+")
    group_epoch: int = int32("0+")
    assignment_epoch: int = int32("0+")
    assignor_name: str = string("0+")
    members: list[Member] = array(Member, "0+")
    authorized_operations: int = int32("0+", -2147483648)


class ShareGroupDescribeResponse(Message):
    throttle_time_ms: int = int32("0+")
    groups: list[DescribedGroup] = array(DescribedGroup, "0+")
