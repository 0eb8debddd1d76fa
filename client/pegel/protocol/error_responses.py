"""Creates error responses to any request, from the schema.

A response repeats the lists in its request (topics and their partitions), with an error code for
each element.
"""

from __future__ import annotations

from functools import cache
from typing import Any

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import RESPONSES
from pegel.protocol.schema import Field, Message, Struct, StructType

# Fields that describe the result, even if the request has a field with the same name.
_OWN = {"timestamp", "leader_epoch"}
# The same in the response itself; its elements are named by them.
_OWN_OF_RESPONSES = {"protocol_type", "protocol_name"}
# What fields say where there is no result, if that is not their default.
_NOTHING = {"base_offset": -1, "committed_offset": -1, "low_watermark": -1}
_NOTHING_OF_RESPONSES = {**_NOTHING, "producer_id": -1, "producer_epoch": -1}


def refusal(request: Message, code: ErrorCode, text: str | None = None) -> Message:
    """The response that says that nothing in this request was done."""
    answer = RESPONSES[request.api_key]()
    _repeat(answer, request, code, text)
    return answer


@cache
def can_fail(cls: StructType) -> bool:
    """Whether it contains an error code, at any depth."""
    return any(
        field.name.endswith("error_code")
        or (field.is_array and field.element is not None and can_fail(field.element))
        for field in cls.fields
    )


def _repeat(answer: Struct, asked: Any, code: ErrorCode, text: str | None) -> None:
    """Fill in ``answer`` with what it has in common with ``asked``."""
    lists = [
        value
        for field in _fields(asked)
        if field.is_array and (value := getattr(asked, field.name))
    ]
    is_response = isinstance(answer, Message)
    own = _OWN | _OWN_OF_RESPONSES if is_response else _OWN
    nothing = _NOTHING_OF_RESPONSES if is_response else _NOTHING
    for field in type(answer).fields:
        if field.name.endswith("error_code") and field.tag is None:
            setattr(answer, field.name, code)
        elif field.name.endswith("error_message"):
            setattr(answer, field.name, text)
        elif field.name in nothing:
            setattr(answer, field.name, nothing[field.name])
        elif field.name in own:
            pass
        elif field.element is None:
            value = _same(field.name, field.names, asked)
            if value is not None and not field.is_array:
                setattr(answer, field.name, value)
        elif field.is_array and can_fail(field.element):
            answers = [field.element() for items in lists for _ in items]
            for one, item in zip(answers, (i for items in lists for i in items), strict=True):
                _repeat(one, item, code, text)
            setattr(answer, field.name, answers)
        elif field.is_array and any(
            f.element is field.element and f.name == field.name for f in _fields(asked)
        ):
            setattr(answer, field.name, getattr(asked, field.name))  # the subject of the request


def _fields(asked: Any) -> tuple[Field, ...]:
    return type(asked).fields if isinstance(asked, Struct) else ()


def _same(name: str, names: str, asked: Any) -> Any:
    """The request's value with this name, or the same ``names``; elements may be bare values."""
    if not isinstance(asked, Struct):
        bare_name, bare_number = isinstance(asked, str) and names, "partition" in name
        return asked if bare_name or (isinstance(asked, int) and bare_number) else None
    for field in type(asked).fields:
        if not field.is_array and (field.name == name or (names and field.names == names)):
            return getattr(asked, field.name)
    return None
