"""Maps calls from other languages (a name and JSON arguments) to the fixture's methods. Pure.

Record values are strings here; bytes that are not UTF-8 appear as escapes.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from pegel.arguments.checks import check_text, check_whole
from pegel.testing.suite.faults import Broker
from pegel.testing.suite.kafka import Kafka

_BROKER = {
    "kill",
    "terminate",
    "pause",
    "cut",
    "slow",
    "restart",
    "fill_disk",
    "hang_disk",
    "cut_link",
    "slow_link",
}
# These faults are over when their calls return, so there is nothing to heal.
_ONE_OFF = {"restart", "rebalance", "expire_session", "expire_records", "jump_time"}


class CallError(Exception):
    """The call is invalid; the message says why."""


def topic(kafka: Kafka, name: str = "", partitions: int = 1, config: Any = None) -> str:
    return str(kafka.topic(name, partitions=partitions, config=config))


def write(
    kafka: Kafka,
    topic: str,
    values: list[str],
    key: str | None = None,
    partition: int | None = None,
) -> None:
    if not isinstance(values, list) or not all(isinstance(value, str) for value in values):
        raise CallError(
            f'write: values must be a list of strings, such as ["10 euros"], not {values!r:.200}'
        )
    if key is not None:
        check_text("key", key)
    encoded = None if key is None else key.encode()
    kafka.write(topic, *(v.encode() for v in values), key=encoded, partition=partition)


def read(kafka: Kafka, topic: str) -> list[dict[str, Any]]:
    return [
        {
            "partition": one.partition,
            "offset": one.offset,
            "key": _text(one.key),
            "value": _text(one.value),
        }
        for one in kafka.read(topic)
    ]


def deliveries(kafka: Kafka) -> dict[str, Any]:
    found = kafka.deliveries
    problems = [str(one) for one in found.problems]
    return {"problems": problems, "cause": found.cause, "story": str(found)}


CALLS: Mapping[str, Callable[..., Any]] = {
    one.__name__: one
    for one in (
        topic,
        write,
        read,
        Kafka.wait_until_done,
        deliveries,
        Kafka.heal,
        Kafka.fail,
        Kafka.delay,
        Kafka.lose_answer,
        Kafka.rebalance,
        Kafka.expire_session,
        Kafka.expire_locks,
        Kafka.expire_records,
        Kafka.jump_time,
        Kafka.snapshot,
        Kafka.restore,
    )
}


def call(kafka: Kafka, name: str, arguments: dict[str, Any]) -> Any:
    """Make the call, and return its result: a JSON value, a ``Fault`` or a ``Snapshot``.

    Raises:
        CallError: the call does not exist, or takes other arguments.
    """
    if name in _BROKER:
        function = getattr(_pop_broker(kafka, name, arguments), name)
    elif name in CALLS:
        function = partial(CALLS[name], kafka)
    else:
        raise CallError(
            f"there is no call {name!r}; the calls are {', '.join(sorted({*CALLS, *_BROKER}))}"
        )
    try:
        inspect.signature(function).bind(**arguments)
    except TypeError as error:
        raise CallError(f"{name}: {error}") from None
    result = function(**arguments)
    return None if name in _ONE_OFF else result


def _pop_broker(kafka: Kafka, name: str, arguments: dict[str, Any]) -> Broker:
    """Choose a broker by its id, the group it coordinates, or the partition it leads."""
    if "broker" in arguments:
        check_whole("broker", arguments["broker"])
        return kafka.broker(arguments.pop("broker"))
    if "group" in arguments:
        return kafka.coordinator(arguments.pop("group"))
    if "topic" in arguments:
        return kafka.leader(arguments.pop("topic"), arguments.pop("partition", 0))
    raise CallError(f'{name}: say which broker: "topic" and "partition", "group", or "broker"')


def _text(value: bytes | None) -> str | None:
    return None if value is None else value.decode(errors="backslashreplace")
