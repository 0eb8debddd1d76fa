"""Changes to topics and groups. Without ``execute``, they only return what would happen."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pegel.admin.types import ConfigResourceType, PartitionDescription
from pegel.client import AsyncClient
from pegel.runtime.scheduling.steps import listed
from pegel.runtime.scheduling.turns import completed
from pegel.security.acl import wording
from pegel.text.parsing.settings import short_retention, without_unit
from pegel.text.plurals import counted, span
from pegel.types import TopicPartition
from pegel_addons.page.site.arguments import INT_MAX, ArgumentError, Arguments
from pegel_tools.dry_run import trim

TIMEOUT = 10.0

# What a change does, line by line: a name, and its values before and after (null: none).
Line = tuple[str, str | None, str | None]


def _result(given: Arguments, lines: list[Line]) -> dict[str, object]:
    return {"executed": given.has("execute"), "lines": lines}


def _set(name: str, before: str | None, value: str) -> list[Line]:
    """The lines for a config. Raises ArgumentError if the value has a unit."""
    number = without_unit(name, value)
    if number is not None:
        raise ArgumentError(f"{name} takes a plain whole number: write {number}")
    kept = short_retention(name, value)
    lines: list[Line] = [(name, before, value)]
    return lines if kept is None else [*lines, ("records are deleted after", None, span(kept))]


async def create_topic(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """``partitions`` and ``replicas`` are -1 for the cluster's defaults."""
    name = given.text("topic")
    partitions = given.number("partitions", -1, least=-1, most=100_000)
    replicas = given.number("replicas", -1, least=-1, most=1_000)
    settings = dict(given.pairs("settings"))
    for key, value in settings.items():
        if not key or not value:
            raise ArgumentError(f"write each setting as NAME=VALUE, not {key or value!r:.80}")
    set_lines = [line for key, value in settings.items() for line in _set(key, None, value)]
    # This also finds out whether the topic can be created.
    await client.admin.create_topic(
        name,
        partitions=partitions,
        replication=replicas,
        config=settings,
        validate_only=not given.has("execute"),
        timeout=TIMEOUT,
    )
    lines: list[Line] = [("topic", None, name)]
    lines += [
        (what, None, str(number) if number > 0 else "default")
        for what, number in (("partitions", partitions), ("replicas", replicas))
    ]
    return _result(given, [*lines, *set_lines])


async def alter_topic(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """Set one config; without ``value``, the topic gets the default again."""
    return await _alter(client, given, ConfigResourceType.TOPIC, given.text("topic"))


async def alter_broker(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """The same for one broker."""
    broker = given.number("broker", least=0, most=INT_MAX)
    return await _alter(client, given, ConfigResourceType.BROKER, str(broker))


async def _alter(
    client: AsyncClient, given: Arguments, kind: ConfigResourceType, whose: str
) -> Mapping[str, object]:
    name = given.text("name")
    value = None if given.is_null("value") else given.text("value")
    before = await client.admin.describe_config(kind, whose, timeout=TIMEOUT)
    known = {entry.name: entry.value for entry in before}
    if name not in known:
        raise ArgumentError(f"{kind.name.lower()}s have no setting {name!r:.80}")
    default: list[Line] = [(name, known[name], "default")]
    lines = default if value is None else _set(name, known[name], value)
    await client.admin.alter_config(
        kind, whose, {name: value}, validate_only=not given.has("execute"), timeout=TIMEOUT
    )
    return _result(given, lines)


async def grow_topic(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """``partitions`` is how many it will have."""
    topic, partitions = given.text("topic"), given.number("partitions", least=1, most=100_000)
    before = len((await client.admin.describe_topic(topic, timeout=TIMEOUT)).partitions)
    if partitions <= before:
        raise ArgumentError(
            f"{topic} has {counted(before, 'partition')}, and that number can only be increased"
        )
    if given.has("execute"):
        await client.admin.grow_topic(topic, partitions, timeout=TIMEOUT)
    moved = "new records may be in another partition than old ones with the same key"
    return _result(given, [("partitions", str(before), str(partitions)), ("keys", None, moved)])


def _count(partitions: Iterable[PartitionDescription]) -> str:
    """The number of offsets in the partitions that have a leader."""
    return f"{sum((p.end_offset or 0) - (p.start_offset or 0) for p in partitions):,}"


async def empty_topic(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """Delete all records that exist now, and keep the topic."""
    topic = given.text("topic")
    found = await trim.partitions_to_trim(client, topic, None, TIMEOUT)
    if given.has("execute"):
        ends = {TopicPartition(topic, p.partition): p.end_offset or 0 for p in found}
        await trim.delete_records(client, topic, ends, TIMEOUT)
    else:
        await trim.check_policy(client, topic, TIMEOUT)
    return _result(given, [("records", _count(found), "0")])


async def delete_topic(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    topic = given.text("topic")
    found = (await client.admin.describe_topic(topic, offsets=True, timeout=TIMEOUT)).partitions
    if given.has("execute"):
        await client.admin.delete_topic(topic, timeout=TIMEOUT)
    lines: list[Line] = [("topic", topic, None), ("records", _count(found), None)]
    if uncounted := ", ".join(str(p.partition) for p in found if p.leader < 0):
        lines.append(
            ("partitions without a leader, whose records are not counted", uncounted, None)
        )
    return _result(given, lines)


async def delete_group(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """The group must not have members."""
    group = given.text("group")
    lags = await client.admin._lag_if_any(group, timeout=TIMEOUT)
    if given.has("execute"):
        await client.admin.delete_group(group, timeout=TIMEOUT)
    offsets = sum(lag.committed is not None for lag in lags)
    return _result(given, [("group", group, None), ("offsets", f"{offsets:,}", None)])


async def forget_topic(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """Delete a group's offsets in a topic that it does not read any more."""
    group, topic = given.text("group"), given.text("topic")
    known = await client.admin._offsets_if_any(group, timeout=TIMEOUT)
    chosen = {tp: found.offset for tp, found in sorted(known.items()) if tp.topic == topic}
    if not chosen:
        raise ArgumentError(f"group {group} has no offsets in {topic}")
    if (await client.admin.describe_group(group, timeout=TIMEOUT)).type == "share":
        text = f"{group} is a share group: its offsets can be reset here, but not deleted"
        raise ArgumentError(text)
    if given.has("execute"):
        await client.admin.delete_group_offsets(group, list(chosen), timeout=TIMEOUT)
    return _result(given, [(str(tp), f"{offset:,}", None) for tp, offset in chosen.items()])


async def rights(client: AsyncClient, _given: Arguments) -> Mapping[str, object]:
    """All rules of the authorizer, in words."""
    found = await client.admin.rules(timeout=TIMEOUT)
    return {"rules": await completed(listed(map(wording.sentence, found)))}
