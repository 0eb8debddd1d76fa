"""The checks around a deletion of records, for ``pegel topics trim`` and the live page."""

from __future__ import annotations

from pegel.admin.types import PartitionDescription
from pegel.client import AsyncClient
from pegel.errors import AuthorizationError, BrokerError, PegelError
from pegel.protocol.errors import ErrorCode
from pegel.text.plurals import no_partition
from pegel.types import TopicPartition
from pegel_tools.dry_run.leaders import require_leaders
from pegel_tools.health.collecting.optional_apis import if_supported


async def delete_records(
    client: AsyncClient, name: str, targets: dict[TopicPartition, int], timeout: float
) -> dict[TopicPartition, int]:
    """Delete the records before these offsets; return the new log start offsets."""
    try:
        return await client.admin.delete_records(targets, timeout=timeout)
    except BrokerError as error:
        if error.code is ErrorCode.POLICY_VIOLATION:
            await check_policy(client, name, timeout)
        raise


async def check_policy(client: AsyncClient, name: str, timeout: float) -> None:
    """Raise PegelError if brokers would refuse; their own error does not name the setting."""
    try:
        asking = client.admin.topic_settings("cleanup.policy", [name], timeout=timeout)
        policies = await if_supported(asking, {})
    except AuthorizationError:  # deleting records does not need the right to describe configs
        return
    if name not in policies or "delete" in policies[name]:
        return
    raise PegelError(
        f"topic {name} has cleanup.policy={policies[name]}, which does not allow trimming: delete "
        "keys with `pegel produce --tombstones`, or first run `pegel topics alter "
        f"{name} --set cleanup.policy=compact,delete --set retention.ms=-1 "
        "--set retention.bytes=-1`"
    )


async def partitions_to_trim(
    client: AsyncClient, name: str, only: int | None, timeout: float
) -> list[PartitionDescription]:
    """Return all partitions, or ``only`` one, with their offsets. Raises PegelError."""
    topic = await client.admin.describe_topic(name, offsets=True, timeout=timeout)
    if topic.is_internal is True:
        raise PegelError(f"{name} is an internal topic, whose records cannot be deleted")
    found = [p for p in topic.partitions if only in {None, p.partition}]
    if not found:
        raise PegelError(no_partition(name, len(topic.partitions), only))
    require_leaders(name, found)
    return found
