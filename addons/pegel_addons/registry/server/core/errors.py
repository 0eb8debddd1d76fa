"""Why a request is refused, with the error codes of Confluent's REST interface."""

from __future__ import annotations

from enum import IntEnum


class Code(IntEnum):
    """The first three digits of each code are its HTTP status."""

    BAD_REQUEST = 400
    NO_SUCH_PATH = 404
    METHOD_NOT_ALLOWED = 405
    INCOMPATIBLE = 409  # Confluent has 40901 since 8.2, but clients still compare with this
    UNSUPPORTED_MEDIA_TYPE = 415
    FORBIDDEN = 40301
    SUBJECT_NOT_FOUND = 40401
    VERSION_NOT_FOUND = 40402
    SCHEMA_NOT_FOUND = 40403
    SUBJECT_SOFT_DELETED = 40404
    SUBJECT_NOT_SOFT_DELETED = 40405
    VERSION_SOFT_DELETED = 40406
    VERSION_NOT_SOFT_DELETED = 40407
    NO_SUBJECT_LEVEL = 40408
    NO_SUBJECT_MODE = 40409
    INVALID_SCHEMA = 42201
    INVALID_VERSION = 42202
    INVALID_LEVEL = 42203
    INVALID_MODE = 42204
    NOT_PERMITTED = 42205
    STILL_REFERENCED = 42206
    INVALID_SUBJECT = 42208
    TOO_LARGE = 42209
    INVALID_RULE_SET = 42210
    STORE_FAILED = 50001
    TIMEOUT = 50002

    @property
    def status(self) -> int:
        return int(str(self.value)[:3])


class RegistryError(Exception):
    """The message is for the client."""

    def __init__(self, code: Code, message: str) -> None:
        super().__init__(message)
        self.code = code
