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
from pegel.protocol.api_keys import ApiKey
from pegel.testing import ClusterError
from pegel_broker.handlers.registry import advertised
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


def _versions_of_kafka_3_9() -> dict[ApiKey, set[int]]:
    """For each API that Pegel has too, apart from those in the record formats before Kafka 0.11."""
    (answers,) = kept.read(conversations("old_versions/Versions/*")).values()
    lowest = {"PRODUCE": 3, "FETCH": 4}
    return {
        ApiKey[name]: set(
            range(lowest.get(name, said.get("min_version", 0)), said.get("max_version", 0) + 1)
        )
        for name, said in answers[0]["ApiVersions v0"]["api_keys"].items()
        if ApiKey[name] in advertised()
    }


def test_brokers_serve_every_version_that_kafka_3_9_serves() -> None:
    theirs = _versions_of_kafka_3_9()
    assert len(theirs) > 50
    for key, versions in theirs.items():
        ours = advertised()[key]
        assert versions <= set(range(ours.min_version, ours.max_version + 1)), ours.name


def test_every_old_version_has_a_recorded_answer() -> None:
    wanted = conversations("old_*")
    answers = kept.read(wanted)
    assert answers.keys() == {(c.name, version) for c in wanted for version in c.versions}
    recorded = {(c.section, version) for c in wanted for version in c.versions}
    for api in advertised().values():
        for version in range(api.min_version, api.current_from):
            assert (api.name, version) in recorded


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
