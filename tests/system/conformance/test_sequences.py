"""Generating, comparing and shrinking sequences, without a server."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from dev.conformance.compare import Difference, differences, explained, reasons
from dev.conformance.script import NEWEST, Conversation, Step
from dev.conformance.sequences.draw import STORIES, draw, lots, stories
from dev.conformance.sequences.excuses import EXCUSES, without_excuse
from dev.conformance.sequences.pair import Compared
from dev.conformance.sequences.search import Found, search
from dev.conformance.sequences.shrink import shrunk
from dev.conformance.sequences.simulated import hold


def difference(conversation: Conversation, step: int, kafka: Any = 1, pegel: Any = 2) -> Difference:
    request = conversation.steps[step - 1].label
    return Difference(conversation.name, NEWEST, step, request, "x", "x", kafka, pegel)


class FaultyPair:
    """Differs in the response to each ``EndTxn`` after the producer's ``Produce`` to ``$a``."""

    def __init__(self, *, once: bool = False) -> None:
        self.held = 0
        self._once = once

    async def compare(self, conversations: Sequence[Conversation]) -> list[Compared]:
        self.held += len(conversations)
        first = self.held == len(conversations)
        return [
            Compared(c, [], self._unlike(c) if first or not self._once else [])
            for c in conversations
        ]

    def _unlike(self, conversation: Conversation) -> list[Difference]:
        apis = [step.api for step in conversation.steps]
        if "Produce" not in apis:
            return []
        first = apis.index("Produce")
        return [
            difference(conversation, number)
            for number, api in enumerate(apis, 1)
            if api == "EndTxn" and number > first
        ]


@pytest.mark.parametrize("story", STORIES)
def test_a_seed_gives_a_sequence_that_uses_only_what_it_knows(story: str) -> None:
    for seed in range(50):
        one = draw(seed, [story])
        assert one == draw(seed, [story])
        waiting: list[str] = []
        for step in one.steps:
            if step.api == "answer":
                waiting.remove(step.who)
            elif step.later:
                waiting.append(step.who)
        assert not waiting, "each is answered"


async def test_a_difference_is_shrunk_to_the_necessary_steps() -> None:
    found = Found()
    await search(FaultyPair(), range(40), stories("producers"), found, lambda: None)  # type: ignore[arg-type]
    assert found.sequences == 40
    (compared,) = found.differences
    apis = [step.api for step in compared.conversation.steps]
    assert apis[-3:] == ["Produce", "EndTxn", "DescribeTransactions"]
    assert set(apis[:-3]) <= {"InitProducerId", "DescribeTransactions"}, "who it is, at most"


async def test_differences_that_do_not_occur_again_are_counted_separately() -> None:
    pair, found = FaultyPair(once=True), Found()
    await search(pair, range(40), stories("producers"), found, lambda: None)  # type: ignore[arg-type]
    assert not found.differences
    assert found.passing


async def test_a_delayed_request_is_removed_together_with_its_response() -> None:
    steps = (
        Step("JoinGroup", {}, 9, who="ann", later=True),
        Step("Produce", {}, 9),
        Step("answer", None, who="ann"),
        Step("EndTxn", {}, 5),
    )
    conversation = Conversation("sequences", "groups", "seed 0", steps, (NEWEST,))

    pair = FaultyPair()
    (compared,) = await shrunk(pair, await pair.compare([conversation]))  # type: ignore[arg-type]
    assert compared.conversation.steps == (steps[1], steps[3])


def test_each_exception_has_a_reason_in_the_manual() -> None:
    assert {excuse.title for excuse in EXCUSES} <= {reason.title for reason in reasons()}


@pytest.mark.parametrize("epochs", [("$e1+1", "$e1"), ("$e1", "$e1-1")])
def test_consequences_of_an_accepted_difference_are_accepted(epochs) -> None:
    steps = (
        *(
            Step("Produce", {"producer_epoch": epoch, "transactional": True}, 12)
            for epoch in epochs
        ),
        Step("Fetch", {}, 12),
        Step("DescribeTransactions", {}, 0),
    )
    conversation = Conversation("sequences", "producers", "seed 0", steps, (NEWEST,))
    refused = difference(conversation, 2, "OUT_OF_ORDER_SEQUENCE_NUMBER", "—")
    log, other = difference(conversation, 3), difference(conversation, 4)
    assert without_excuse(steps, [refused, log, other]) == [other], "no log decides that"
    assert without_excuse(steps, [log]) == [log]


def test_an_exception_sees_the_steps_up_to_the_different_response() -> None:
    """The response to a delayed request is in a later step."""
    steps = (
        Step("JoinGroup", {}, 9, who="bob", later=True),
        Step("OffsetDelete", {}, 0),
        Step("answer", None, who="bob"),
    )
    conversation = Conversation("sequences", "groups", "seed 0", steps, (NEWEST,))
    refused = difference(conversation, 1, "—", "GROUP_SUBSCRIBED_TO_TOPIC")
    assert without_excuse(steps, [refused]) == []


def test_only_a_leader_that_wrote_nothing_may_forget_a_rejected_batch() -> None:
    batch = Step("Produce", {"transactional": True}, 12)
    steps = (batch, Step("failover", None), batch)
    conversation = Conversation("sequences", "failovers", "seed 0", steps, (NEWEST,))
    path = "responses.$a.partition_responses.0.error_code"
    accepted = replace(difference(conversation, 3, "OUT_OF_ORDER_SEQUENCE_NUMBER", "—"), path=path)
    for before, left in (({"error_code": "INVALID_TXN_STATE"}, []), ({}, [accepted])):
        told = {"responses": {"$a": {"partition_responses": {0: before}}}}
        answers = [{"Produce v12": told}, {"failover": "done"}]
        assert without_excuse(steps, [accepted], answers) == left


@pytest.mark.parametrize(("joined", "accepted"), [(["JoinGroup"], True), (["SyncGroup"], False)])
def test_only_a_group_without_an_assignment_may_be_forgotten(
    joined: list[str], *, accepted: bool
) -> None:
    apis = ["OffsetCommit", *joined, "OffsetDelete", "crash", "DescribeGroups"]
    steps = tuple(Step(api, {}, 0) for api in apis)
    conversation = Conversation("sequences", "crashes", "seed 0", steps, (NEWEST,))
    forgotten = difference(conversation, 5, "Empty", "Dead")
    assert without_excuse(steps, [forgotten]) == ([] if accepted else [forgotten])
    assert without_excuse((*steps[:3], *steps[4:]), [replace(forgotten, step=4)]), "none crashed"


@pytest.mark.ci
def test_clients_notice_no_leader_change() -> None:
    """Three brokers whose leader is killed respond like a single one."""
    told = [draw(seed, ["failovers"]) for seed in range(12)]
    one, three = hold(told, "cf0000", 0, nodes=1), hold(told, "cf0000", 0)
    for conversation, before, after in zip(told, one, three, strict=True):
        found = differences(conversation.name, NEWEST, before, after)
        assert explained(found, reasons())[1] == []


def test_brokers_remember_their_responses_after_a_crash() -> None:
    told = [draw(seed, ["crashes"]) for seed in range(4)]
    for conversation, answers in zip(told, hold(told, "cf0000", 0), strict=True):
        assert len(answers) == sum(not step.later for step in conversation.steps)
        assert {"crash": "done"} in answers


def test_seeds_that_break_the_cluster_run_together() -> None:
    for lot in lots(range(100, 9_000)):
        kinds = {STORIES[draw(seed, list(STORIES)).section].together for seed in lot[:9]}
        assert len(kinds) == 1
        assert len({seed // 250 for seed in lot}) == 1
