"""DescribeAcls (API 29), versions 0 to 3 (KIP-140).

Version 1 adds patterns of names (KIP-290), version 2 is flexible.
"""

from __future__ import annotations

from pegel.protocol.schema import Message, Struct, array, int8, int16, int32, string


class DescribeAclsRequest(Message):
    resource_type_filter: int = int8("0+")
    resource_name_filter: str | None = string("0+", nullable="0+", names="resource")
    pattern_type_filter: int = int8("1+", 3)
    principal_filter: str | None = string("0+", nullable="0+")
    host_filter: str | None = string("0+", nullable="0+")
    operation: int = int8("0+")
    permission_type: int = int8("0+")


class AclDescription(Struct):
    principal: str = string("0+")
    host: str = string("0+")
    operation: int = int8("0+")
    permission_type: int = int8("0+")


class DescribeAclsResource(Struct):
    resource_type: int = int8("0+")
    resource_name: str = string("0+", names="resource")
    pattern_type: int = int8("1+", 3)
    acls: list[AclDescription] = array(AclDescription, "0+")


class DescribeAclsResponse(Message):
    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", nullable="0+")
    resources: list[DescribeAclsResource] = array(DescribeAclsResource, "0+")
