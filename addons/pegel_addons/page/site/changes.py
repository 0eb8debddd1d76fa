"""Changes to topics and groups. Without ``execute``, they only return what would happen.

A preview comes with a ``promise``, which the browser sends back to confirm it. If the change would
then do something else, it is refused.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from hashlib import sha256

from pegel.admin.types import ConfigEntry, ConfigResourceType, ConfigSource
from pegel.client import AsyncClient
from pegel.errors import BrokerError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import describe_configs as describing
from pegel.runtime.scheduling.steps import listed
from pegel.runtime.scheduling.turns import completed
from pegel.security.acl import wording
from pegel.text.parsing.settings import short_retention, without_unit
from pegel.text.plurals import counted, span
from pegel.types import TopicPartition
from pegel_addons.page.site.arguments import INT_MAX, ArgumentError, Arguments
from pegel_tools.cli.shared.replica_warnings import MINIMUM, remark_on_minimum
from pegel_tools.dry_run import topic_changes, trim
from pegel_tools.dry_run.topic_changes import Loss, TopicPreviews, default_text, offset_count
from pegel_tools.many_topics import Definition, ManyTopics

TIMEOUT = 10.0
_RECORDS = f"records, {topic_changes.AS_OFFSETS}"

# What a change does, line by line: a name, and its values before and after (null: none).
Line = tuple[str, str | None, str | None]


def _result(given: Arguments, lines: list[Line], facts: object, **more: str) -> dict[str, object]:
    """Call this before the change. ``facts`` must be the same at the preview and its confirmation.

    Raises:
        ArgumentError: they differ.
    """
    digest = sha256(repr(facts).encode()).hexdigest()
    if given.has("execute") and given.text("facts", digest) != digest:
        raise ArgumentError(
            "nothing was changed, because this would now do something else than its preview has "
            "shown: stop the programs that use it, or preview it again"
        )
    return {"executed": given.has("execute"), "lines": lines, "promise": {"facts": digest, **more}}


def _set(name: str, before: str | None, value: str) -> list[Line]:
    """The lines for a config. Raises ArgumentError if the value has a unit."""
    number = without_unit(name, value)
    if number is not None:
        raise ArgumentError(f"{name} takes a plain whole number: write {number}")
    kept = short_retention(name, value)
    lines: list[Line] = [(name, before, value)]
    return lines if kept is None else [*lines, ("records are deleted after", None, span(kept))]


def _remarks(minimum: str | None, replicas: int | None) -> list[Line]:
    remark = remark_on_minimum(minimum, replicas) if minimum and replicas else ""
    return [("remark", None, remark)] if remark else []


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
    create = partial(
        client.admin.create_topic,
        name,
        partitions=partitions,
        replication=replicas,
        config=settings,
        timeout=TIMEOUT,
    )
    await create(validate_only=True)
    new = await TopicPreviews(client, TIMEOUT).new_topic(
        name, Definition(partitions, replicas, settings)
    )
    lines: list[Line] = [("topic", None, name)]
    for what, asked, number in (
        ("partitions", partitions, new.partitions),
        ("replicas", replicas, new.replication),
    ):
        known = None if number is None else str(number)
        lines.append((what, None, str(asked) if asked > 0 else default_text(known)))
    defaults = topic_changes.named_defaults(new, settings)
    lines += [*set_lines, *((key, None, default_text(value)) for key, value in defaults.items())]
    result = _result(given, lines + _remarks(settings.get(MINIMUM), new.replication), lines)
    if given.has("execute"):
        await create()
    return result


async def alter_topic(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """Set one config; without ``value``, the topic gets the default again."""
    topic = await client.admin.describe_topic(given.text("topic"), timeout=TIMEOUT)
    kind = ConfigResourceType.TOPIC
    name, value, _, lines = await _try(client, given, kind, topic.name)
    effect = await TopicPreviews(client, TIMEOUT).effect(topic.name, {name: value})
    lines = lines or [(name, effect.before.get(name), default_text(effect.after[name]))]
    more = _deleted(name, effect.loss)
    if name == MINIMUM:
        more += _remarks(effect.after[name], topic.replication)
    result = _result(given, lines + more, (topic.topic_id, lines, any(effect.loss)))
    if given.has("execute"):
        await client.admin.alter_config(kind, topic.name, {name: value}, timeout=TIMEOUT)
    return result


async def alter_broker(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """The same for one broker, whose configs are the defaults of its replicas."""
    broker = given.number("broker", least=0, most=INT_MAX)
    kind = ConfigResourceType.BROKER
    name, value, entries, lines = await _try(client, given, kind, str(broker))
    key = next((key for key, own in topic_changes.BROKER_NAMES.items() if own == name), "")
    after = value
    if value is None:
        after = await _inherited(client, broker, name)
        after = after or topic_changes.limits_of_broker(entries, ignored=name).get(key, "")
        before = next(one.value for one in entries if one.name == name)
        lines = [(name, before, default_text(after))]
    loss = Loss()
    if key and after:
        loss = await _loss_on(client, broker, topic_changes.limits_of_broker(entries), key, after)
    result = _result(given, lines + _deleted(key, loss), (lines, any(loss)))
    if given.has("execute"):
        await client.admin.alter_config(kind, str(broker), {name: value}, timeout=TIMEOUT)
    return result


async def _try(
    client: AsyncClient, given: Arguments, kind: ConfigResourceType, whose: str
) -> tuple[str, str | None, list[ConfigEntry], list[Line]]:
    """Have the brokers check the change. Returns the configs too, and the lines of a new value."""
    name = given.text("name")
    value = None if given.is_null("value") else given.text("value")
    entries = await client.admin.describe_config(kind, whose, timeout=TIMEOUT)
    known = {entry.name: entry.value for entry in entries}
    if name not in known:
        raise ArgumentError(f"{kind.name.lower()}s have no setting {name!r:.80}")
    lines = [] if value is None else _set(name, known[name], value)
    await client.admin.alter_config(kind, whose, {name: value}, validate_only=True, timeout=TIMEOUT)
    return name, value, entries, lines


def _deleted(key: str, loss: Loss) -> list[Line]:
    return [("deletes", None, str(loss))] if key in topic_changes.BROKER_NAMES else []


async def _inherited(client: AsyncClient, broker: int, name: str) -> str | None:
    """Return the value that a broker's config would have without the broker's dynamic one."""
    resource = describing.DescribeConfigsResource(
        resource_type=ConfigResourceType.BROKER,
        resource_name=str(broker),
        configuration_keys=[name],
    )
    request = describing.DescribeConfigsRequest(resources=[resource], include_synonyms=True)
    kind = describing.DescribeConfigsResponse
    response = await client.admin._ask_broker(broker, request, kind, TIMEOUT)
    layers = (one for result in response.results for c in result.configs for one in c.synonyms)
    others = (one for one in layers if one.source != ConfigSource.DYNAMIC_BROKER)
    return next((one.value for one in others if one.name == name), None)


async def _loss_on(
    client: AsyncClient, broker: int, defaults: Mapping[str, str], key: str, value: str
) -> Loss:
    """Count what a new default deletes in the topics that have a replica on the broker."""
    topics = await client.admin.list_topics(timeout=TIMEOUT)
    names = [t.name for t in topics if any(broker in p.replicas for p in t.partitions)]
    previews, losses = TopicPreviews(client, TIMEOUT), [Loss()]
    for name, configs in (await ManyTopics(client, TIMEOUT).configs(names)).items():
        own = {c.name: c.value or "" for c in configs if c.config_source == ConfigSource.TOPIC}
        losses.append(
            await previews.loss(name, {**defaults, **own}, {**defaults, key: value, **own})
        )
    expired, compacted, unknown = map(sum, zip(*losses, strict=True))
    return Loss(expired, compacted, is_partial=bool(unknown))


async def grow_topic(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """``partitions`` is how many it will have."""
    topic, partitions = given.text("topic"), given.number("partitions", least=1, most=100_000)
    found = await client.admin.describe_topic(topic, timeout=TIMEOUT)
    if partitions <= (before := len(found.partitions)):
        raise ArgumentError(
            f"{topic} has {counted(before, 'partition')}, and that number can only be increased"
        )
    moved = "new records may be in another partition than old ones with the same key"
    lines: list[Line] = [("partitions", str(before), str(partitions)), ("keys", None, moved)]
    result = _result(given, lines, (found.topic_id, lines))
    await client.admin.grow_topic(
        topic, partitions, validate_only=not given.has("execute"), timeout=TIMEOUT
    )
    return result


async def empty_topic(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """Delete the records that existed at the preview, whose ``ends`` the browser sends back."""
    topic = given.text("topic")
    topic_id = (await client.admin.describe_topic(topic, timeout=TIMEOUT)).topic_id
    found = await trim.partitions_to_trim(client, topic, None, TIMEOUT)
    ends = {p.partition: p.end_offset or 0 for p in found}
    if given.has("ends"):
        previewed = given.offsets("ends")
        ends = {n: min(end, previewed[n]) for n, end in ends.items() if n in previewed}
    count = offset_count(found)
    deleted = sum(max(0, ends.get(p.partition, 0) - (p.start_offset or 0)) for p in found)
    text = ",".join(f"{number}:{end}" for number, end in ends.items())
    result = _result(given, [(_RECORDS, f"{count:,}", f"{count - deleted:,}")], topic_id, ends=text)
    if given.has("execute"):
        targets = {TopicPartition(topic, number): end for number, end in ends.items()}
        await trim.delete_records(client, topic, targets, TIMEOUT)
    else:
        await trim.check_policy(client, topic, TIMEOUT)
    return result


async def delete_topic(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    topic = await client.admin.describe_topic(given.text("topic"), offsets=True, timeout=TIMEOUT)
    found = topic.partitions
    lines: list[Line] = [("topic", topic.name, None), (_RECORDS, f"{offset_count(found):,}", None)]
    if uncounted := ", ".join(str(p.partition) for p in found if p.leader < 0):
        lines.append(
            ("partitions without a leader, whose records are not counted", uncounted, None)
        )
    result = _result(given, lines, (topic.topic_id, [p.end_offset for p in found]))
    if given.has("execute"):
        await client.admin.delete_topic(topic.name, timeout=TIMEOUT)
    else:
        topic_changes.check_deletable(topic)
        await topic_changes.check_deletions_enabled(client, TIMEOUT)
    return result


async def delete_group(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """The group must not have members."""
    group = given.text("group")
    if members := (await client.admin.describe_group(group, timeout=TIMEOUT)).members:
        raise ArgumentError(f"group {group} has {counted(len(members), 'member')}: stop them first")
    known = await client.admin.group_offsets(group, missing_ok=True, timeout=TIMEOUT)
    lines: list[Line] = [("group", group, None), ("offsets", f"{len(known):,}", None)]
    result = _result(given, lines, sorted((tp, at.offset) for tp, at in known.items()))
    if given.has("execute"):
        await client.admin.delete_group(group, timeout=TIMEOUT)
    return result


async def forget_topic(client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """Delete a group's offsets in a topic that it does not read any more."""
    group, topic = given.text("group"), given.text("topic")
    known = await client.admin.group_offsets(group, missing_ok=True, timeout=TIMEOUT)
    chosen = {tp: found.offset for tp, found in sorted(known.items()) if tp.topic == topic}
    if not chosen:
        raise ArgumentError(f"group {group} has no offsets in {topic}")
    described = await client.admin.describe_group(group, timeout=TIMEOUT)
    if described.type == "share":
        text = f"{group} is a share group: its offsets can be reset here, but not deleted"
        raise ArgumentError(text)
    if any(tp.topic == topic for member in described.members for tp in member.partitions):
        raise ArgumentError(f"members of group {group} read {topic}: stop them first")
    lines: list[Line] = [(str(tp), f"{offset:,}", None) for tp, offset in chosen.items()]
    result = _result(given, lines, lines)
    if given.has("execute"):
        await client.admin.delete_group_offsets(group, list(chosen), timeout=TIMEOUT)
    return result


async def rights(client: AsyncClient, _given: Arguments) -> Mapping[str, object]:
    """All rules of the authorizer, in words; null if the brokers have no authorizer."""
    try:
        found = await client.admin.rules(timeout=TIMEOUT)
    except BrokerError as error:
        if error.code is not ErrorCode.SECURITY_DISABLED:
            raise
        return {"rules": None}
    return {"rules": await completed(listed(map(wording.sentence, found)))}
