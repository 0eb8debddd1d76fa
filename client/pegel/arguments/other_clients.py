"""Tells users of other Kafka clients what Pegel calls the arguments that they know."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Awaitable, Callable, Collection, Iterable
from typing import ParamSpec, TypeVar, cast

P = ParamSpec("P")
T = TypeVar("T")

# By the names of confluent-kafka, kafka-python and aiokafka; a setting's dots are underscores.
_OURS = {
    "auto_offset_reset": "offset_reset",
    "batch_size": "batch_bytes",
    "bootstrap_servers": "bootstrap",
    "buffer_memory": "buffer_bytes",
    "callback": "a producer's send_soon(on_delivery=…)",
    "client_id": "options=pegel.ClientOptions(client_id=…)",
    "client_rack": "rack",
    "compression_type": "compression",
    "enable_auto_commit": 'commit="batch" or "manual"',
    "enable_idempotence": "idempotent",
    "fetch_max_bytes": "fetch_bytes",
    "fetch_max_wait_ms": "max_wait, in seconds",
    "fetch_min_bytes": "min_bytes",
    "group_id": "group",
    "group_instance_id": "instance_id",
    "isolation_level": "isolation",
    "max_in_flight_requests_per_connection": "max_in_flight",
    "max_partition_fetch_bytes": "partition_fetch_bytes",
    "max_poll_records": "max_records",
    "max_request_size": "request_bytes",
    "num_partitions": "partitions",
    "on_assign": "on_assigned",
    "on_delivery": "a producer's send_soon(on_delivery=…)",
    "on_revoke": "on_revoked",
    "partition_assignment_strategy": "assignors",
    "replication_factor": "replication",
    "request_timeout_ms": "options=pegel.ClientOptions(request_timeout=…), in seconds",
    "security_protocol": "tls and credentials",
    "ssl_cafile": "tls",
    "timestamp_ms": "timestamp",
    "topic_configs": "config",
}


def names_our_arguments(function: Callable[P, T]) -> Callable[P, T]:
    """Decorate a function, so that the error for another client's argument names ours."""

    def check(names: Iterable[str]) -> None:
        known = inspect.signature(function).parameters
        for name in names:
            if name not in known and (ours := _our_name(name.replace(".", "_"), known.keys())):
                raise TypeError(f"there is no argument {name!r} here: use {ours}") from None

    @functools.wraps(function)
    def checked(*args: P.args, **keywords: P.kwargs) -> T:
        try:
            return function(*args, **keywords)
        except TypeError:
            check(keywords)
            raise

    @functools.wraps(function)
    async def awaited(*args: P.args, **keywords: P.kwargs) -> object:
        return await cast("Awaitable[object]", checked(*args, **keywords))

    # A mock of the client has to know which methods are awaited.
    return cast("Callable[P, T]", awaited) if inspect.iscoroutinefunction(function) else checked


def _our_name(name: str, known: Collection[str]) -> str:
    if name.startswith("sasl_"):
        return "the client's credentials, such as pegel.Scram256(user, password)"
    if name in known:
        return name
    if name not in _OURS and (without_unit := name.removesuffix("_ms")) in known:
        return f"{without_unit}, in seconds"
    return _OURS.get(name, "")
