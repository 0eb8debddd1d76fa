"""The settings of a share group that its workers have to know."""

from __future__ import annotations

import logging
import shlex

from pegel.cluster.cluster import Cluster
from pegel.cluster.network.pool import Endpoint
from pegel.errors import BrokerError, check_result
from pegel.protocol.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResponse,
)

_log = logging.getLogger("pegel.consumer")

# The type of resource in DescribeConfigs.
_GROUP = 32
_LIMIT = "share.delivery.count.limit"
# One less than the default of that.
_ATTEMPTS = 4
# What brokers allow a group to have there, and the default of that.
_HIGHEST_LIMIT, _HIGHEST = "group.share.max.delivery.count.limit", 10


async def group_config(
    cluster: Cluster, group: str, name: str, timeout: float, broker: Endpoint | None = None
) -> str | None:
    """As any broker knows it, or this one; None if the brokers do not have it.

    Raises:
        BrokerError: for example, this user may not know.
    """
    resource = DescribeConfigsResource(
        resource_type=_GROUP, resource_name=group, configuration_keys=[name]
    )
    request = DescribeConfigsRequest(resources=[resource])
    if broker is None:
        response = await cluster.ask_any(request, DescribeConfigsResponse, timeout=timeout)
    else:
        response = await cluster.pool.ask(broker, request, DescribeConfigsResponse, timeout=timeout)
    for result in response.results:
        check_result(
            result, f"{name} of share group {group!r}", needs="describe-configs", name=group
        )
    configs = (config for result in response.results for config in result.configs)
    return next((config.value for config in configs if config.name == name), None)


async def last_delivery_of_work(cluster: Cluster, group: str, attempts: int, timeout: float) -> int:
    """After which delivery ``client.work`` gives up a job whose workers die.

    Not after the first, if the limit allows: any job that ran beside it may have been the cause.
    """
    return min(max(attempts, 2), await attempts_within_limit(cluster, group, None, timeout))


async def attempts_within_limit(
    cluster: Cluster, group: str, wanted: int | None, timeout: float
) -> int:
    """How often a job is delivered before its worker calls it failed; by default, up to the limit.

    After the last delivery that the limit allows, brokers give a job up. They know of no topic for
    dead letters, so its workers have to be faster.

    Raises:
        ValueError: the limit does not allow the ``wanted`` attempts.
    """
    try:
        told = await group_config(cluster, group, _LIMIT, timeout)
    except BrokerError as error:
        if wanted is not None and wanted > _ATTEMPTS:
            _log.warning(
                "share group %r: attempts=%d may be too high, so failed jobs may not reach the "
                "dead-letter topic: %s",
                group,
                wanted,
                error,
            )
        told = None
    if told is None:
        return _ATTEMPTS if wanted is None else wanted
    most = max(1, int(told) - 1)
    if wanted is not None and wanted > most:
        raise ValueError(
            f"attempts must be at most {most}, not {wanted}, because brokers give up on a job of "
            f"share group {group!r} after {most + 1} deliveries. "
            + _how_to_raise(group, most + 1, wanted + 1)
        )
    return wanted or most


def _how_to_raise(group: str, limit: int, wanted: int) -> str:
    """What to do about the group's ``limit``, without a command that brokers refuse."""
    steps = []
    possible = min(wanted, _HIGHEST)
    if possible > limit:
        command = f"pegel groups configs {shlex.quote(group)} --set {_LIMIT}={possible}"
        steps.append(f"To raise that limit: `{command}`")
    if wanted > possible:
        steps.append(
            f"Brokers allow no limit above their {_HIGHEST_LIMIT}, which is {_HIGHEST} by default"
        )
    return ". ".join(steps)
