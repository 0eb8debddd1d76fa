"""Requests of etcd's KV service as transactions of shared state, and results as JSON. Pure."""

from __future__ import annotations

import base64
from collections.abc import Callable, Sequence
from operator import attrgetter

from pegel.protocol.messages.state_transaction import (
    StateComparison,
    StateEntryData,
    StateOperation,
    StateResult,
    StateTransactionRequest,
    StateTransactionResponse,
)
from pegel.protocol.shared_state import CompareTarget, OperationKind
from pegel_addons.locks.broker.etcd.errors import Code, EtcdError
from pegel_addons.locks.broker.etcd.fields import Fields, Json
from pegel_addons.locks.broker.etcd.keys import range_of, text_of

# Bytes of keys and values in a response: it is in memory as a whole.
RESPONSE_MAX = 4 * 1024 * 1024

# Turns the result of an operation into its response, for ``writing.written``.
Tell = Callable[[StateResult], Json]

_ORDERS = ("NONE", "ASCEND", "DESCEND")
_SORT_TARGETS = ("KEY", "VERSION", "CREATE", "MOD", "VALUE")
_SORT_FIELDS = ("key", "version", "create_revision", "mod_revision", "value")
_RESULTS = ("EQUAL", "GREATER", "LESS", "NOT_EQUAL")
_TARGETS = ("VERSION", "CREATE", "MOD", "VALUE", "LEASE")
_COMPARED = ("version", "create_revision", "mod_revision", "value", "lease")


def encoded(data: bytes | str) -> str:
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def entry_json(entry: StateEntryData) -> Json:
    """An entry as etcd's KeyValue; as everywhere in this format, zeros and "" are left out."""
    found: dict[str, object] = {
        "key": encoded(entry.key),
        "create_revision": str(entry.create_revision),
        "mod_revision": str(entry.mod_revision),
        "version": str(entry.version),
    }
    if entry.value:
        found["value"] = encoded(entry.value)
    if entry.session_id:
        found["lease"] = str(entry.session_id)
    return found


# -- operations


def read_range(asked: Fields) -> tuple[StateOperation, Tell]:
    key, end = range_of(asked.data("key"), asked.data("range_end"))
    limit = asked.number("limit")
    keys_only, count_only = asked.flag("keys_only"), asked.flag("count_only")
    order = asked.choice("sort_order", _ORDERS)
    target = asked.choice("sort_target", _SORT_TARGETS)
    asked.flag("serializable")  # every read is linearizable
    bounds = [
        (field, asked.number(f"min_{field}"), asked.number(f"max_{field}"))
        for field in ("mod_revision", "create_revision")
    ]
    asked.finish()
    is_sorted = bool(target) or order == _ORDERS.index("DESCEND")
    is_plain = not is_sorted and not any(low or high for _, low, high in bounds)
    operation = StateOperation(
        kind=OperationKind.GET,
        key=key,
        range_end=end,
        keys_only=(keys_only and _SORT_FIELDS[target] != "value") or count_only,
        limit=1 if count_only else max(0, min(limit, 2**31 - 1)) if is_plain else 0,
    )

    def tell(result: StateResult) -> Json:
        if count_only:
            return _without_empty(count=str(result.count) if result.count else "")
        found = [
            entry
            for entry in result.entries
            if all(
                low <= getattr(entry, field) and (not high or getattr(entry, field) <= high)
                for field, low, high in bounds
            )
        ]
        if is_sorted:
            found.sort(key=attrgetter(_SORT_FIELDS[target]), reverse=order == 2)
        more = 0 < limit < len(found) or (is_plain and len(found) < result.count)
        found = found[:limit] if limit > 0 else found
        if keys_only:
            for entry in found:
                entry.value = b""
        return _without_empty(
            kvs=found and map(entry_json, found), more=more, count=str(result.count or "")
        )

    return operation, tell


def read_put(asked: Fields) -> tuple[StateOperation, Tell]:
    wants_previous = asked.flag("prev_kv")
    operation = StateOperation(
        kind=OperationKind.PUT,
        key=text_of(asked.data("key")),
        value=asked.data("value"),
        session_id=asked.number("lease"),
        created_before=0 if wants_previous else 1,
    )
    asked.finish()

    def tell(result: StateResult) -> Json:
        return {"prev_kv": entry_json(result.entries[0])} if result.entries else {}

    return operation, tell


def read_delete(asked: Fields) -> tuple[StateOperation, Tell]:
    key, end = range_of(asked.data("key"), asked.data("range_end"))
    wants_previous = asked.flag("prev_kv")
    asked.finish()

    def tell(result: StateResult) -> Json:
        previous = wants_previous and result.entries and map(entry_json, result.entries)
        return _without_empty(deleted=str(result.count or ""), prev_kvs=previous)

    operation = StateOperation(
        kind=OperationKind.DELETE, key=key, range_end=end, keys_only=not wants_previous
    )
    return operation, tell


_OPERATIONS = {"range": read_range, "put": read_put, "delete_range": read_delete}


# -- transactions


class Transaction:
    """A request of ``/v3/kv/txn``. Raises EtcdError."""

    def __init__(self, asked: Fields) -> None:
        compares = [_comparison(each) for each in asked.parts("compare")]
        success = [_operation(each) for each in asked.parts("success")]
        failure = [_operation(each) for each in asked.parts("failure")]
        asked.finish()
        self._tells = ([tell for _, tell in failure], [tell for _, tell in success])
        self.request = StateTransactionRequest(
            compares=compares,
            success=[operation for operation, _ in success],
            failure=[operation for operation, _ in failure],
        )

    def tell(self, response: StateTransactionResponse) -> Json:
        """The response without its header."""
        check_size(response.results)
        tells = self._tells[response.succeeded]
        header = {"revision": str(response.revision)}
        responses = [
            {name: {"header": header, **tell(result)}}
            for (name, tell), result in zip(tells, response.results, strict=True)
        ]
        return _without_empty(succeeded=response.succeeded, responses=responses)


def check_size(results: Sequence[StateResult]) -> None:
    """Raises EtcdError if they are too much for one response."""
    size = sum(len(e.key) + len(e.value) for result in results for e in result.entries)
    if size > RESPONSE_MAX:
        text = f"the response would have {size:,} bytes of keys and values: set limit or keys_only"
        raise EtcdError(Code.INVALID_ARGUMENT, text)  # not 429, which clients send again


def _operation(asked: Fields) -> tuple[StateOperation, tuple[str, Tell]]:
    """The operation, and the name and contents of its response."""
    for name, read in _OPERATIONS.items():
        if f"request_{name}" in asked:
            operation, tell = read(asked.part(f"request_{name}"))
            asked.finish()
            return operation, (f"response_{name}", tell)
    asked.finish()  # a transaction within another one
    raise EtcdError(Code.INVALID_ARGUMENT, "an operation of a transaction is empty")


def _comparison(asked: Fields) -> StateComparison:
    target = asked.choice("target", _TARGETS)
    field = _COMPARED[target]
    is_value = target == CompareTarget.VALUE
    comparison = StateComparison(
        key=text_of(asked.data("key")),
        target=target,
        operator=asked.choice("result", _RESULTS),
        number=0 if is_value else asked.number(field),
        value=asked.data(field) if is_value else None,
    )
    asked.finish()
    return comparison


def _without_empty(**fields: object) -> Json:
    return {name: value for name, value in fields.items() if value}
