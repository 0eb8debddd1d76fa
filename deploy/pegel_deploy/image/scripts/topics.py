"""Kafka's scripts with which init containers create topics, configure them and fill them."""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Callable, Mapping, Sequence
from functools import partial

import pegel
from pegel.admin.types import ConfigSource, PartitionDescription, TopicDescription
from pegel_deploy.image.scripts.connecting import (
    Once,
    Say,
    ScriptError,
    attempts,
    client_for,
    key_and_value,
    parser_of,
)

_INT32, _INT16 = 2**31 - 1, 2**15 - 1
_GATHERING_TIMEOUT = 15.0  # seconds
_FILTERS: dict[str, Callable[[PartitionDescription], bool]] = {
    "--unavailable-partitions": lambda partition: partition.leader < 0,
    "--under-replicated-partitions": lambda partition: len(partition.isr) < len(partition.replicas),
}
# The actions with which each option has an effect.
_TOPICS_OPTIONS = {
    "--partitions": ("--create", "--alter"),
    "--replication-factor": ("--create",),
    "--config": ("--create", "--alter"),
    "--if-not-exists": ("--create",),
    "--if-exists": ("--alter", "--delete", "--describe", "--list"),
    "--exclude-internal": ("--alter", "--delete", "--describe", "--list"),
    **dict.fromkeys(_FILTERS, ("--describe",)),
}
_CONFIGS_OPTIONS = {
    "--add-config": ("--alter",),
    "--delete-config": ("--alter",),
    "--all": ("--describe",),
}
# One of a list with commas, which do not count within brackets.
_ITEM = re.compile(r"(?:\[[^\]]*\]|[^,])+")


def topics(name: str, arguments: list[str], say: Say) -> None:
    parser = parser_of(name)
    action = parser.add_mutually_exclusive_group(required=True)
    for option in "--list", "--create", "--describe", "--alter", "--delete":
        action.add_argument(option, action="store_true")
    parser.add_argument("--topic", action=Once)
    parser.add_argument("--partitions", type=partial(_number, _INT32), default=-1)
    parser.add_argument("--replication-factor", type=partial(_number, _INT16), default=-1)
    parser.add_argument("--config", action="append", default=[], metavar="KEY=VALUE")
    for option in "--if-not-exists", "--if-exists", "--exclude-internal", *_FILTERS:
        parser.add_argument(option, action="store_true")
    chosen = parser.parse_args(arguments)
    if chosen.topic is None and (chosen.create or chosen.alter or chosen.delete):
        parser.error("--topic is missing")
    _refuse_misplaced(parser, chosen, _TOPICS_OPTIONS)
    changes_only_config = chosen.config and chosen.partitions == -1
    if chosen.alter and chosen.partitions < 1 and not changes_only_config:
        raise ScriptError("--alter needs --partitions with a positive number, or --config")
    chosen.config = _pairs(chosen.config)
    with client_for(chosen) as client:
        if chosen.create:
            _create(client, chosen, say)
            return
        for topic in _matching(client, chosen):
            if chosen.delete:
                client.delete_topic(topic.name)
            elif chosen.alter:
                _alter(client, chosen, topic.name)
            elif chosen.list:
                say(topic.name)
            elif lines := _described(topic, chosen):
                say("\n".join(lines))


def _refuse_misplaced(
    parser: argparse.ArgumentParser, chosen: argparse.Namespace, table: Mapping[str, Sequence[str]]
) -> None:
    """``table``: the actions with which each option has an effect."""
    actions = ("--list", "--create", "--describe", "--alter", "--delete")
    action = next(one for one in actions if vars(chosen).get(_field(one)))
    for option, allowed in table.items():
        is_given = vars(chosen)[_field(option)] != parser.get_default(_field(option))
        if is_given and action not in allowed:
            raise ScriptError(f"{option} cannot be used with {action}")


def _field(option: str) -> str:
    return option.removeprefix("--").replace("-", "_")


def _number(most: int, text: str) -> int:
    """Larger numbers could not be sent."""
    number = int(text)
    if number > most:
        raise argparse.ArgumentTypeError(f"{text:.40} is more than {most}")
    return number


def _create(client: pegel.Client, chosen: argparse.Namespace, say: Say) -> None:
    # Java takes seconds to start, in which the other brokers of a new cluster usually arrive.
    for _ in attempts(_GATHERING_TIMEOUT if chosen.replication_factor > 1 else 0):
        brokers = client.admin.describe_cluster().brokers
        if sum(not broker.fenced for broker in brokers) >= chosen.replication_factor:
            break
    try:
        client.admin.create_topic(
            chosen.topic,
            partitions=chosen.partitions,
            replication=chosen.replication_factor,
            config=chosen.config,
        )
    except pegel.TopicExistsError:
        if not chosen.if_not_exists:
            raise
    else:
        say(f"Created topic {chosen.topic}.")


def _pairs(texts: list[str]) -> dict[str, str]:
    """Of ``key=value``; a value with commas may be in brackets."""
    try:
        return {key: value.strip(" []") for key, value in map(key_and_value, texts)}
    except argparse.ArgumentTypeError as error:
        raise ScriptError(str(error)) from None


def _alter(client: pegel.Client, chosen: argparse.Namespace, topic: str) -> None:
    if chosen.partitions > 0:
        client.admin.grow_topic(topic, chosen.partitions)
    if chosen.config:
        client.admin.alter_config("topic", topic, chosen.config)


def _matching(client: pegel.Client, chosen: argparse.Namespace) -> list[TopicDescription]:
    """Like Kafka's, ``--topic`` is a regular expression, and commas separate alternatives."""
    found = client.admin.list_topics(internal=not chosen.exclude_internal)
    if chosen.topic is None:
        return found
    try:
        pattern = re.compile(chosen.topic.replace(",", "|"))
    except re.error as error:
        raise ScriptError(f"--topic {chosen.topic}: {error}") from None
    found = [topic for topic in found if pattern.fullmatch(topic.name)]
    if not found and not chosen.list and not chosen.if_exists:
        raise ScriptError(f"topic {chosen.topic!r} does not exist")
    return found


def _described(topic: TopicDescription, chosen: argparse.Namespace) -> list[str]:
    """With a filter, only the partitions that match: health checks look for an empty result."""
    count, replication = len(topic.partitions), topic.replication
    title = f"Topic: {topic.name}\tPartitionCount: {count}\tReplicationFactor: {replication}"
    wanted = [matches for option, matches in _FILTERS.items() if vars(chosen)[_field(option)]]
    lines = [] if wanted else [title]
    for p in topic.partitions:
        if wanted and not any(matches(p) for matches in wanted):
            continue
        leader = "none" if p.leader < 0 else p.leader
        replicas, isr = (",".join(map(str, ids)) for ids in (p.replicas, p.isr))
        lines.append(
            f"\tTopic: {topic.name}\tPartition: {p.partition}\tLeader: {leader}"
            f"\tReplicas: {replicas}\tIsr: {isr}"
        )
    return lines


def configs(name: str, arguments: list[str], say: Say) -> None:
    """For topics only."""
    parser = parser_of(name)
    action = parser.add_mutually_exclusive_group(required=True)
    for option in "--describe", "--alter":
        action.add_argument(option, action="store_true")
    parser.add_argument("--entity-type", default="topics")
    parser.add_argument("--entity-name", "--topic", action="append", default=[])
    parser.add_argument("--add-config", action="append", default=[])
    parser.add_argument("--delete-config", action="append", default=[])
    parser.add_argument("--all", action="store_true")
    chosen, unknown = parser.parse_known_args(arguments)
    if unknown or chosen.entity_type != "topics" or len(chosen.entity_name) != 1:
        raise ScriptError(
            f"{name}.sh of this image handles one topic, given with --entity-name: for anything "
            "else, use `pegel cluster configs`, `pegel groups configs` or `pegel users`"
        )
    if chosen.alter and not (chosen.add_config or chosen.delete_config):
        raise ScriptError("--alter needs --add-config or --delete-config")
    _refuse_misplaced(parser, chosen, _CONFIGS_OPTIONS)
    (topic,) = chosen.entity_name
    changes: dict[str, str | None] = dict.fromkeys(_ITEM.findall(",".join(chosen.delete_config)))
    changes.update(_pairs(_ITEM.findall(",".join(chosen.add_config))))
    with client_for(chosen) as client:
        if chosen.alter:
            client.admin.alter_config("topic", topic, changes)
            say(f"Completed updating config for topic {topic}.")
            return
        say(f"{'All' if chosen.all else 'Dynamic'} configs for topic {topic} are:")
        for entry in client.admin.describe_config("topic", topic):
            if chosen.all or entry.source is ConfigSource.TOPIC:
                say(f"  {entry.name}={entry.value}")


def console_producer(name: str, arguments: list[str], _say: Say) -> None:
    """Writes each line of the input as a record."""
    parser = parser_of(name)
    parser.add_argument("--topic", required=True, action=Once)
    parser.add_argument(
        "--property", "--reader-property", action="append", default=[], type=key_and_value
    )
    chosen = parser.parse_args(arguments)
    properties = dict(chosen.property)
    if unknown := sorted(properties.keys() - {"parse.key", "key.separator"}):
        raise ScriptError(f"{name}.sh of this image lacks {unknown[0]}: use `pegel produce`")
    has_keys = properties.get("parse.key", "").lower() == "true"
    separator = properties.get("key.separator", "\t").encode()
    with client_for(chosen) as client:
        for number, line in enumerate(sys.stdin.buffer, 1):
            key, value = None, line.rstrip(b"\r\n")
            if has_keys:
                if separator not in value:
                    raise ScriptError(f"line {number} has no key separator")
                key, _, value = value.partition(separator)
            client.send(chosen.topic, value, key=key)
