"""Pegel responds like Apache Kafka, except for the differences with a reason."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from dev.conformance import kept, page
from dev.conformance.compare import differences, explained, reasons
from dev.conformance.hold import hold
from dev.conformance.report import Told
from dev.conformance.script import Conversation, Step, conversations, soonest
from dev.conformance.servers import pegel
from dev.support.tiers import marked
from pegel.testing import ClusterError
from pegel_controller.config import BROKER_CONFIGS, TOPIC_CONFIGS

AREAS = sorted({conversation.area for conversation in conversations()})


@pytest.mark.parametrize(
    "area", marked(AREAS, pytest.mark.ci, except_for=["cluster", "transactions"])
)
async def test_responses_are_those_of_apache_kafka(area: str) -> None:
    """In the oldest and the newest version; ``make conformance`` also tests those in between."""
    wanted = soonest(conversations(f"{area}/*"))
    theirs = kept.read(wanted)

    authorizer = any(conversation.has_authorizer for conversation in wanted)
    async with pegel(authorizer=authorizer) as cluster:
        ours = await hold(wanted, cluster)
    known, told = reasons(), Told()
    found: list[str] = []
    for conversation in wanted:
        for version in conversation.versions:
            key = (conversation.name, version)
            if key in theirs:  # otherwise the version is new here
                unlike = differences(*key, theirs[key], ours[key])
                found += told.blocks(explained(unlike, known)[1])
    assert not found, "\n\n".join(found)


def test_conversations_that_change_broker_settings_run_alone() -> None:
    """Another conversation, or another version of this one, would be affected."""
    for conversation in conversations():
        changed = [
            resource
            for step in conversation.steps
            if step.api in {"AlterConfigs", "IncrementalAlterConfigs"} and step.data != "nothing"
            for resource in map(str, step.data["resources"])
            if resource == "broker " or resource.startswith(("broker $", "broker logger $"))
        ]
        assert conversation.alone or not changed, conversation.name


def _of_kafka(section: str, resource: str) -> dict[str, Any]:
    """The settings that Apache Kafka lists for a resource."""
    told = kept.read(conversations(f"settings/DescribeConfigs/{section}")).popitem()[1]
    found: dict[str, Any] = told[-1]["DescribeConfigs"]["results"][resource]["configs"]
    return found


def _dynamic_in_kafka() -> tuple[set[str], set[str]]:
    """The broker settings of Apache Kafka that are dynamic, and those that are read-only."""
    every = _of_kafka("all of a broker", "broker $broker1")
    fixed = {name for name, said in every.items() if said.get("read_only")}
    return every.keys() - fixed, fixed


def test_every_dynamic_broker_setting_of_kafka_has_a_conversation() -> None:
    held = {c.title for c in conversations("settings/Each setting of brokers/*")}
    assert _dynamic_in_kafka()[0] <= held, "add a line to conversations/settings.yaml"


def test_the_manual_names_settings_that_only_pegel_changes_without_a_restart() -> None:
    _, fixed = _dynamic_in_kafka()
    ours = {name for name, key in BROKER_CONFIGS.items() if key.dynamic}
    named = next(r.text for r in reasons() if r.title == "Settings that need no restart")
    assert {name for name in ours & fixed if f"`{name}`" not in named} == set()


def test_every_topic_setting_of_kafka_has_a_conversation() -> None:
    held = {c.title for c in conversations("settings/Each setting of a topic/*")}
    every = _of_kafka("all of a topic", "topic $a")
    assert TOPIC_CONFIGS.keys() & every.keys() <= held


def test_a_conversation_that_leaves_changed_broker_settings_is_rejected() -> None:
    """The following ones would get other responses than alone."""
    change = {"configs": {"log.retention.ms": 5}}
    step = Step("IncrementalAlterConfigs", {"resources": {"broker ": change}})
    left = Conversation("a", "b", "c", (step,), ("newest",), alone=True)

    async def ask() -> None:
        async with pegel() as cluster:
            await hold([left], cluster)

    with pytest.raises(ClusterError, match=r"a/b/c .*: log.retention.ms=5 of all brokers"):
        asyncio.run(ask())


def test_the_page_lists_the_remaining_differences() -> None:
    """``make docs`` generates it."""
    assert page.PATH.read_text() == page.text()
