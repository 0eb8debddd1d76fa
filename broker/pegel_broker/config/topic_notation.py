"""Reads the topics that a node is started with: ``--topic``, or the setting ``create.topics``.

A topic is ``NAME[:PARTITIONS[:REPLICAS]][:KEY=VALUE]…``, and commas or white space separate topics.
A number that is empty or left out is the cluster's default. ``compact`` is short for
``cleanup.policy=compact``. A value with commas is written in brackets, as for ``kafka-configs``::

    orders:6:3, prices:1:compact, audit::2:retention.ms=-1:cleanup.policy=[compact,delete]
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import lru_cache
from types import MappingProxyType

from pegel.text.parsing.settings import without_unit
from pegel_controller.config import TOPIC_CONFIGS, InvalidConfigError, validate_topic_configs
from pegel_controller.config.changes import meant_topic_setting
from pegel_controller.control.options import ControllerOptions
from pegel_controller.control.topics import TopicError, check_name, folded
from pegel_controller.metadata.image import INTERNAL_TOPICS
from pegel_controller.rpc.messages import CreatableTopic

TOPICS_KEY = "create.topics"
DEFAULT = -1  # as in CreateTopics

_PARTITIONS_MAX = ControllerOptions().partitions_per_request_max
_REPLICAS_MAX = 2**15 - 1
_POLICY = "cleanup.policy"
_POLICIES = ("compact", "delete")
_EXAMPLE = "write NAME:PARTITIONS:REPLICAS:KEY=VALUE, such as orders:6:3:retention.ms=3600000"
# Separators count only outside of brackets, that is, unless the next bracket is a closing one.
_BETWEEN_TOPICS = re.compile(r"[,\s](?![^\[\]]*\])")
_BETWEEN_FIELDS = re.compile(r":(?![^\[\]]*\])")


class NotationError(ValueError):
    """A declaration is wrong; the message quotes it, and says what to write."""


@lru_cache(maxsize=8)
def parse_topics(text: str) -> Mapping[str, CreatableTopic]:
    """The declared topics by name, in their order. Raises NotationError."""
    topics: dict[str, CreatableTopic] = {}  # by folded name
    previous = None
    for entry in filter(None, _BETWEEN_TOPICS.split(text)):
        try:
            if entry in _POLICIES and previous and _POLICY in dict(previous.configs):
                raise NotationError(f"write both policies in brackets: {_POLICY}=[compact,delete]")
            topic = previous = _topic(entry)
            _check_unique(topic, topics.setdefault(folded(topic.name), topic))
        except (NotationError, TopicError, InvalidConfigError) as error:
            raise NotationError(f"topic {entry!r:.120}: {error}") from None
    return MappingProxyType({topic.name: topic for topic in topics.values()})


def _topic(entry: str) -> CreatableTopic:
    name, *fields = _BETWEEN_FIELDS.split(entry)
    if "=" in name:
        raise NotationError(f"a setting follows its topic after a colon; {_EXAMPLE}")
    check_name(name)
    if name in INTERNAL_TOPICS:
        raise NotationError("the brokers create this topic themselves; leave it out")
    numbers = []
    for what, maximum in ("partitions", _PARTITIONS_MAX), ("replicas", _REPLICAS_MAX):
        is_given = fields and not _is_setting(fields[0])
        numbers.append(_number(fields.pop(0), what, maximum) if is_given else DEFAULT)
    configs: dict[str, str] = {}
    for key, value in map(_setting, filter(None, fields)):
        if configs.setdefault(key, value) != value:
            raise NotationError(f"{key} is set twice")
    validate_topic_configs(configs)
    partitions, replicas = numbers
    return CreatableTopic(name, partitions, replicas, configs=tuple(sorted(configs.items())))


def _is_setting(field: str) -> bool:
    return "=" in field or field in _POLICIES


def _number(field: str, what: str, maximum: int) -> int:
    if not field:
        return DEFAULT
    if not (re.fullmatch(r"[0-9]{1,9}", field) and 1 <= int(field) <= maximum):
        raise NotationError(f"{what} must be a number from 1 to {maximum}; {_EXAMPLE}")
    return int(field)


def _setting(field: str) -> tuple[str, str]:
    if field in _POLICIES:
        return _POLICY, field
    key, separator, value = field.partition("=")
    if not separator:
        raise NotationError(f"{field!r:.80} is not a setting; {_EXAMPLE}")
    if key not in TOPIC_CONFIGS:
        raise NotationError(f"unknown topic setting {key!r:.80}{meant_topic_setting(key)}")
    if (number := without_unit(key, value)) is not None:
        return key, str(number)
    if value.startswith("[") and value.endswith("]"):
        value = value[1:-1]
    return key, value


def _check_unique(topic: CreatableTopic, first: CreatableTopic) -> None:
    if first.name != topic.name:
        raise NotationError(
            f"the name collides with {first.name}, as '.' and '_' count as the same"
        )
    if first != topic:
        raise NotationError("the topic is declared twice, with different settings")
