"""Turns responses into errors, and looks up request and error names. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from difflib import get_close_matches
from typing import Any

from pegel.arguments.checks import check_text
from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.error_responses import can_fail
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.metadata import MetadataResponsePartition
from pegel.protocol.schema import Message, Struct

__tracebackhide__ = True  # pytest shows the line of the test instead

# Without these responses a client knows no broker to connect to, so nothing could be tested.
_NEEDED = {ApiKey.API_VERSIONS}


def is_question(api_key: int) -> bool:
    """Whether the request is read-only, so that its real response can be turned into an error."""
    return api_key in {
        ApiKey.METADATA,
        ApiKey.FETCH,
        ApiKey.OFFSET_FETCH,
        ApiKey.OFFSET_FOR_LEADER_EPOCH,
        ApiKey.FIND_COORDINATOR,
    } or APIS[api_key].name.startswith(("List", "Describe"))


def api_named(name: str) -> ApiKey:
    """Look up ``"Produce"``, in any spelling. Raises ValueError that lists the known names."""
    wanted = name.replace("_", "").replace(" ", "").lower()
    known = {info.name.lower(): info for info in APIS.values() if info.key not in _NEEDED}
    if wanted in known:
        return known[wanted].key
    near = get_close_matches(wanted, known, n=3, cutoff=0.5)
    hint = f" (is it {' or '.join(known[one].name for one in near)}?)" if near else ""
    names = ", ".join(sorted(info.name for info in known.values()))
    raise ValueError(f"no request that can fail is called {name!r}{hint}: there are {names}")


def error_named(name: str | int) -> ErrorCode:
    """Look up an error by Kafka's name or its number. Raises TypeError, ValueError."""
    if isinstance(name, int):
        try:
            return ErrorCode(name)
        except ValueError:
            raise ValueError(f"Kafka has no error {name}") from None
    check_text("error", name)
    try:
        return ErrorCode[name.strip().replace("-", "_").replace(" ", "_").upper()]
    except KeyError:
        near = get_close_matches(name.upper(), ErrorCode.__members__, n=3, cutoff=0.4)
        hint = f": is it {' or '.join(near)}?" if near else ""
        raise ValueError(f"Kafka has no error called {name!r}{hint}") from None


def errors_in(answer: Struct) -> Iterator[int]:
    """Every error code in a response, of the whole and of its parts."""
    for field in type(answer).fields:
        value = getattr(answer, field.name)
        if field.name.endswith("error_code"):
            if value:
                yield value
        elif field.is_array:
            for part in value or ():
                if isinstance(part, Struct):
                    yield from errors_in(part)


def spoil(answer: Message, code: ErrorCode) -> None:
    """Turn the response to a read-only request into an error."""
    if not _spoil_lists(answer, code) and hasattr(answer, "error_code"):
        answer.error_code = code


def _spoil_lists(part: Any, code: ErrorCode) -> bool:
    found = False
    for field in type(part).fields:
        if not field.is_array or field.element is None or not can_fail(field.element):
            continue
        for inner in getattr(part, field.name) or ():
            found = True
            _spoil_lists(inner, code)
            if hasattr(inner, "error_code"):
                inner.error_code = code
            if hasattr(inner, "records"):
                inner.records = b""
            if isinstance(inner, MetadataResponsePartition):
                inner.leader_id = -1
    return found
