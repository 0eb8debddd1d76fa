"""Limits on a single schema and on the work of a check, and the errors for unusable schemas."""

from __future__ import annotations

# Bytes of a schema as it is sent, in UTF-8.
SCHEMA_BYTES_MAX = 1_000_000
# Bytes of a schema together with all that it refers to, also indirectly.
TOTAL_BYTES_MAX = 4_000_000
# Levels of objects and arrays in JSON. A record inside a record takes three or four.
NESTING_MAX = 100
# Levels of braces in a .proto file; protoc allows no more messages inside each other.
PROTOBUF_NESTING_MAX = 31
# Processor time and memory for compiling one .proto file.
PROTOC_SECONDS_MAX = 5
PROTOC_BYTES_MAX = 512 << 20
# Fields of one Avro record: Apache's library takes quadratic time for them.
RECORD_FIELDS_MAX = 5_000
# Steps for comparing a schema with one version in one direction, and with all versions together.
# Steps are counted instead of seconds, so that a busy registry comes to the same verdict as an idle
# one.
COMPARISON_STEPS_MAX = 500_000
CHECK_STEPS_MAX = 20_000_000


class InvalidSchemaError(ValueError):
    """The schema cannot be used. The message says why, to the person who wrote it."""


class SchemaTooLargeError(InvalidSchemaError):
    """The schema exceeds a limit on size or nesting."""


class CheckTooLongError(Exception):
    """A check has used up its ``Budget``."""


class Budget:
    """The steps that one compatibility check has left."""

    def __init__(self) -> None:
        self._spent = 0
        self._limit = COMPARISON_STEPS_MAX

    def begin_comparison(self) -> None:
        self._limit = min(self._spent + COMPARISON_STEPS_MAX, CHECK_STEPS_MAX)

    def spend(self, steps: int = 1) -> None:
        """Raises CheckTooLongError."""
        self._spent += steps
        if self._spent > self._limit:
            raise CheckTooLongError
