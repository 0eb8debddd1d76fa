"""Errors as etcd's JSON gateway reports them: a gRPC code, and the HTTP status for it."""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum

from pegel.metrics.http_types import Page, json_page
from pegel.protocol.errors import ErrorCode


class Code(IntEnum):
    """Codes of gRPC."""

    UNKNOWN = 2
    INVALID_ARGUMENT = 3
    NOT_FOUND = 5
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    FAILED_PRECONDITION = 9
    ABORTED = 10
    OUT_OF_RANGE = 11
    UNIMPLEMENTED = 12
    UNAVAILABLE = 14


_STATUS: Mapping[int, int] = {
    Code.UNKNOWN: 500,
    Code.INVALID_ARGUMENT: 400,
    Code.NOT_FOUND: 404,
    Code.PERMISSION_DENIED: 403,
    Code.RESOURCE_EXHAUSTED: 429,
    Code.FAILED_PRECONDITION: 400,
    Code.ABORTED: 409,
    Code.OUT_OF_RANGE: 400,
    Code.UNIMPLEMENTED: 501,
    Code.UNAVAILABLE: 503,
}
_CODES: Mapping[int, Code] = {
    ErrorCode.UNKNOWN_MEMBER_ID: Code.NOT_FOUND,
    ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED: Code.PERMISSION_DENIED,
    ErrorCode.THROTTLING_QUOTA_EXCEEDED: Code.RESOURCE_EXHAUSTED,
    ErrorCode.POLICY_VIOLATION: Code.RESOURCE_EXHAUSTED,
    ErrorCode.CONCURRENT_TRANSACTIONS: Code.ABORTED,
    ErrorCode.OFFSET_OUT_OF_RANGE: Code.OUT_OF_RANGE,
    ErrorCode.REQUEST_TIMED_OUT: Code.UNAVAILABLE,
    ErrorCode.UNSUPPORTED_VERSION: Code.UNIMPLEMENTED,
    ErrorCode.INVALID_REQUEST: Code.INVALID_ARGUMENT,
    ErrorCode.INVALID_SESSION_TIMEOUT: Code.INVALID_ARGUMENT,
    ErrorCode.MESSAGE_TOO_LARGE: Code.INVALID_ARGUMENT,
}
# etcd's texts: Patroni and etcd's Go client tell errors apart by comparing them.
LEASE_NOT_FOUND = "etcdserver: requested lease not found"
LEASE_EXISTS = "etcdserver: lease already exists"
COMPACTED = "etcdserver: mvcc: required revision has been compacted"
FUTURE = "etcdserver: mvcc: required revision is a future revision"
NO_LEADER = "election: no leader"
NOT_LEADER = "election: not leader"


class EtcdError(Exception):
    """An error in etcd's format. ``wait_ms`` says when to try again, if that is known."""

    def __init__(self, code: Code, message: str, wait_ms: int = 0) -> None:
        super().__init__(message)
        self.code, self.message, self.wait_ms = code, message, wait_ms

    @classmethod
    def of(cls, error_code: int, message: str | None, wait_ms: int = 0) -> EtcdError:
        """From the error in a response of this broker."""
        text = LEASE_NOT_FOUND if error_code == ErrorCode.UNKNOWN_MEMBER_ID else message
        code = _CODES.get(error_code, Code.UNKNOWN)
        return cls(code, text or ErrorCode(error_code).message, wait_ms)

    def document(self) -> dict[str, object]:
        return {"error": self.message, "code": int(self.code), "message": self.message}

    def in_stream(self) -> dict[str, object]:
        """As the last document of a stream, where etcd names the code differently."""
        return self.document() | {"grpc_code": int(self.code), "http_code": _STATUS[self.code]}

    def page(self) -> Page:
        page = json_page(self.document(), _STATUS[self.code])
        seconds = -(-self.wait_ms // 1000)
        return page._replace(headers=(("retry-after", str(seconds)),)) if seconds else page
