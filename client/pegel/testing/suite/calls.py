"""Maps calls from other languages (a name and JSON arguments) to the fixture's methods. Pure.

Record values are strings here; bytes that are not UTF-8 appear as escapes.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping
from typing import Any

from pegel.runtime.arguments import check_text, check_whole
from pegel.testing.suite.faults import Broker, Fault
from pegel.testing.suite.kafka import Kafka, Snapshot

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


def heal(kafka: Kafka) -> None:
    kafka.heal()


def fail(kafka: Kafka, request: str, error: str, times: int = 1, after: int = 0) -> Fault:
    return kafka.fail(request, error, times, after=after)


def delay(kafka: Kafka, request: str, seconds: float, times: int = 1, after: int = 0) -> Fault:
    return kafka.delay(request, seconds, times, after=after)


def lose_answer(kafka: Kafka, request: str, times: int = 1, after: int = 0) -> Fault:
    return kafka.lose_answer(request, times, after=after)


def wait_until_done(kafka: Kafka, group: str, timeout: float = 120.0) -> None:
    kafka.wait_until_done(group, timeout=timeout)


def rebalance(kafka: Kafka, group: str) -> None:
    kafka.rebalance(group)


def expire_session(kafka: Kafka, group: str) -> None:
    kafka.expire_session(group)


def expire_locks(kafka: Kafka, group: str) -> Fault:
    return kafka.expire_locks(group)


def expire_records(kafka: Kafka, topic: str) -> None:
    kafka.expire_records(topic)


def jump_time(kafka: Kafka, seconds: float) -> None:
    kafka.jump_time(seconds)


def snapshot(kafka: Kafka) -> Snapshot:
    return kafka.snapshot()


def restore(kafka: Kafka, snapshot: Snapshot) -> None:
    kafka.restore(snapshot)


CALLS: Mapping[str, Callable[..., Any]] = {
    one.__name__: one
    for one in (
        topic,
        write,
        read,
        wait_until_done,
        deliveries,
        heal,
        fail,
        delay,
        lose_answer,
        rebalance,
        expire_session,
        expire_locks,
        expire_records,
        jump_time,
        snapshot,
        restore,
    )
}


def call(kafka: Kafka, name: str, arguments: Mapping[str, Any]) -> Any:
    """Make the call, and return its result: a JSON value, a ``Fault`` or a ``Snapshot``.

    Raises:
        CallError: the call does not exist, or takes other arguments.
    """
    if name in _BROKER:
        return _break(kafka, name, dict(arguments))
    function = CALLS.get(name)
    if function is None:
        raise CallError(
            f"there is no call {name!r}; the calls are {', '.join(sorted({*CALLS, *_BROKER}))}"
        )
    try:
        inspect.signature(function).bind(kafka, **arguments)
    except TypeError as error:
        raise CallError(f"{name}: {error}") from None
    return function(kafka, **arguments)


def _break(kafka: Kafka, name: str, arguments: dict[str, Any]) -> Fault | None:
    """Break a broker, chosen by its id, the group it coordinates, or the partition it leads."""
    if "broker" in arguments:
        check_whole("broker", arguments["broker"])
        broker: Broker = kafka.broker(arguments.pop("broker"))
    elif "group" in arguments:
        broker = kafka.coordinator(arguments.pop("group"))
    elif "topic" in arguments:
        broker = kafka.leader(arguments.pop("topic"), arguments.pop("partition", 0))
    else:
        raise CallError(f'{name}: say which broker: "topic" and "partition", "group", or "broker"')
    method = getattr(broker, name)
    try:
        inspect.signature(method).bind(**arguments)
    except TypeError as error:
        raise CallError(f"{name}: {error}") from None
    found: Fault = method(**arguments)
    return None if name == "restart" else found  # that is over


def _text(value: bytes | None) -> str | None:
    return None if value is None else value.decode(errors="backslashreplace")
