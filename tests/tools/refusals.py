"""Turns a broker's response into one that reports an error."""

from pegel.protocol.schema import Struct

# Their newer versions have moved the code, or use the outer one for something else.
_CODES_INSIDE = {
    "FetchResponse",
    "FindCoordinatorResponse",
    "MetadataResponse",
    "OffsetFetchResponse",
}


def refuse(part, code):
    """Set the outermost error codes, and remove the data beside them, as brokers do."""
    # Copying a message leaves the list ``__slotnames__`` in its class.
    fields = [name for name in dir(part) if not name.startswith("_")]
    lists = [name for name in fields if isinstance(getattr(part, name), list)]
    if hasattr(part, "error_code") and type(part).__name__ not in _CODES_INSIDE:
        part.error_code = code
        for name in lists:
            setattr(part, name, [])
        return
    for name in lists:
        for inner in getattr(part, name):
            if isinstance(inner, Struct):
                refuse(inner, code)
