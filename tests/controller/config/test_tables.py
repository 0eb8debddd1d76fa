"""Every supported setting is named by the code, has a valid default, and is in the manual."""

from __future__ import annotations

import ast
import dataclasses
from functools import cache
from pathlib import Path

import pytest

from pegel_broker.log.config import LogConfig
from pegel_controller.config import (
    BROKER_CONFIGS,
    GROUP_CONFIGS,
    TOPIC_CONFIGS,
    Effect,
    InvalidConfigError,
    broker_keys,
    default_value,
    parse,
    topic_keys,
)
from pegel_controller.config.document import document
from pegel_controller.config.group_keys import limits

ROOT = Path(__file__).resolve().parents[3]
SOURCES = [
    ROOT / "controller" / "pegel_controller",
    ROOT / "broker" / "pegel_broker",
    *ROOT.glob("addons/pegel_addons/*/broker"),
    *ROOT.glob("addons/pegel_addons/*/controller"),
]
TABLES = ROOT / "controller" / "pegel_controller" / "config"
# LogConfig is built from settings; a field that nothing reads has no effect.
LOG_CONFIG = ROOT / "broker" / "pegel_broker" / "log" / "config.py"


@cache
def _read() -> tuple[set[str], set[str]]:
    """The strings in all sources (of f-strings the end, as in
    ``f"{side}.replication.throttled.rate"``), and the attributes that code other than
    ``LogConfig`` reads."""
    strings, attributes = set(), set()
    for path in (path for root in SOURCES for path in root.rglob("*.py")):
        if TABLES in path.parents:
            continue
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Constant) and isinstance(node.value, str):
                strings.add(node.value)
            elif isinstance(node, ast.Name) and node.id.isupper():  # a constant for a name
                strings |= {str(getattr(keys, node.id, "")) for keys in (topic_keys, broker_keys)}
            elif isinstance(node, ast.Attribute) and path != LOG_CONFIG:
                attributes.add(node.attr)
    return strings, attributes


@pytest.mark.ci
def test_every_supported_setting_is_read() -> None:
    strings, _ = _read()
    ends = tuple(text for text in strings if text.startswith(".") and text.count(".") > 1)
    by_topic = {key.broker_synonym: key.name for key in TOPIC_CONFIGS.values()}
    by_topic |= {key.broker_synonym: key.name for key in GROUP_CONFIGS.values()}
    of_groups = {limit for name in GROUP_CONFIGS for limit in limits(name)}
    finer = {name: key.name for key in BROKER_CONFIGS.values() for name, _ in key.coarser}
    unread = []
    for key in [*TOPIC_CONFIGS.values(), *BROKER_CONFIGS.values()]:
        name = finer.get(key.name, key.name)
        name = by_topic.get(name, name)
        if key.name in of_groups:
            continue
        if key.effect is Effect.WORKS and name not in strings and not name.endswith(ends):
            unread.append(key.name)
    assert unread == []


@pytest.mark.ci
def test_logs_use_all_their_settings() -> None:
    _, attributes = _read()
    assert {field.name for field in dataclasses.fields(LogConfig)} - attributes == set()


def test_every_default_is_valid() -> None:
    for key in [*TOPIC_CONFIGS.values(), *BROKER_CONFIGS.values()]:
        default_value(key)
        assert key.doc.endswith("."), key.name
        assert key.effect is Effect.WORKS or key.why, key.name


def test_the_manual_lists_all_settings() -> None:
    """``make docs`` writes it."""
    page = (ROOT / "docs/reference/settings.md").read_text()
    assert page == document()
    for name in [*TOPIC_CONFIGS, *BROKER_CONFIGS]:
        assert f"`{name}`" in page


@pytest.mark.parametrize("name", sorted(n for n, k in TOPIC_CONFIGS.items() if k.broker_synonym))
def test_topic_defaults_match_those_of_the_broker_settings(name: str) -> None:
    key = TOPIC_CONFIGS[name]
    assert BROKER_CONFIGS[key.broker_synonym].type is key.type


def test_synonyms_of_kafka() -> None:
    assignors = "org.apache.kafka.coordinator.group.assignor.RangeAssignor,uniform"
    assert parse(BROKER_CONFIGS["group.consumer.assignors"], assignors) == ["range", "uniform"]
    assert parse(BROKER_CONFIGS["group.consumer.migration.policy"], "UPGRADE") == "upgrade"


def test_durations_that_overflow_are_rejected() -> None:
    with pytest.raises(InvalidConfigError, match="too long"):
        parse(GROUP_CONFIGS["share.auto.offset.reset"], f"by_duration:P{'9' * 400}D")


def test_only_the_replica_selector_that_pegel_follows_is_accepted() -> None:
    key = BROKER_CONFIGS["replica.selector.class"]
    by_rack = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
    assert parse(key, by_rack) == by_rack
    with pytest.raises(InvalidConfigError):
        parse(key, "com.example.OwnSelector")
