"""Keys are bytes in etcd and text here. Both have the same order, that of UTF-8. Pure."""

from __future__ import annotations

import sys
from bisect import bisect_left

from pegel.protocol.shared_state import EVERYTHING, prefix_end
from pegel_addons.locks.broker.etcd.errors import Code, EtcdError

_SURROGATES_END = 0xE000


def text_of(data: bytes, what: str = "key") -> str:
    """Raises EtcdError."""
    if not data:
        # Patroni and etcd's Go client recognise the error by this text.
        raise EtcdError(Code.INVALID_ARGUMENT, f"etcdserver: {what} is not provided")
    try:
        return data.decode()
    except UnicodeDecodeError:
        raise EtcdError(
            Code.INVALID_ARGUMENT, f"a {what} has to be text in UTF-8, sent in base64"
        ) from None


def range_of(key: bytes, range_end: bytes) -> tuple[str, str | None]:
    """Key and end of the range, as in StateTransaction. Raises EtcdError."""
    if not range_end:
        return text_of(key), None
    return text_of(key), EVERYTHING if range_end == b"\0" else end_of(range_end)


def end_of(bound: bytes) -> str:
    """The end of a range: the first text that does not come before ``bound``.

    A client gets the end of a prefix by adding one to its last byte, and the result need not be
    UTF-8.
    """
    try:
        return bound.decode()
    except UnicodeDecodeError as error:
        valid, rest = bound[: error.start].decode(), bound[error.start :]
    following = bisect_left(range(sys.maxunicode + 1), rest, key=_encoded)
    if following > sys.maxunicode:
        return prefix_end(valid)
    if 0xD800 <= following < _SURROGATES_END:
        following = _SURROGATES_END
    return valid + chr(following)


def _encoded(code_point: int) -> bytes:
    return chr(code_point).encode("utf-8", "surrogatepass")
