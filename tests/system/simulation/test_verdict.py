"""The live page's first screen, compared with what clients see, for one failure after another.

From two seconds after a failure on, the headline says what producers have seen within the last two
seconds, and one of the first lines names the cause and what to do about it. The same holds for
groups whose consumers get nothing.
"""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import Callable
from functools import partial
from random import Random
from typing import Any

import pytest

from dev.simulation.cluster.cluster import Cluster, Shape
from dev.simulation.cluster.disk import Slowest
from dev.simulation.cluster.kernel import SimLoop
from dev.simulation.cluster.machine import Machine
from dev.simulation.cluster.story import Story, story
from dev.support.tiers import marked
from pegel import AsyncClient
from pegel.admin.admin import Admin
from pegel.config import ClientOptions
from pegel.errors import PegelError, RequestTimeoutError
from pegel_addons.page.site.live import Live
from pegel_tools.health.collecting.examination import examine
from pegel_tools.health.judging.checks import groups as checks
from pegel_tools.health.judging.checks.groups import REBALANCE_SECONDS

TRUE_AFTER = 2
# Lines that fit on the first screen of a phone (``test_page_in_browser.py``).
FIRST = 4


def _open_client(cluster: Cluster, machine: Machine, loop: SimLoop) -> AsyncClient:
    return AsyncClient(
        cluster.bootstrap,
        options=ClientOptions(client_id=machine.name),
        clock=machine.clock,
        network=cluster.network.for_process(loop, machine.name),
        rng=Random(machine.name),
    )


class Screen:
    """A browser: the latest verdict that it was sent."""

    is_behind = False

    def __init__(self, told: Story) -> None:
        self.verdict: dict[str, Any] = {}
        cluster = told.cluster
        machine = cluster.clients["page"] = cluster.new_machine("page")
        loop = machine.new_loop()

        open_client = partial(_open_client, cluster, machine, loop)

        async def watch() -> None:
            live = Live(open_client, machine.clock, shows_groups=True)
            viewer = live.stream()
            assert viewer is not None
            viewer.on_reader(self)

        told.cluster.complete(loop, watch(), 5.0)

    def send(self, data: bytes) -> None:
        if data.startswith(b"data: "):
            found = json.loads(data[6:])
            self.verdict = found.get("verdict") or self.verdict

    def end(self) -> None:
        pass

    @property
    def lines(self) -> list[str]:
        return [f"{p['text']}: {p['command']}" for p in self.verdict["problems"][:FIRST]]

    def says(self, text: str) -> bool:
        return any(re.search(text, line) for line in self.lines)


PARTITIONS = {"safe": (1, 4, 5), "pair": (4, 5), "sole": (5,)}
TOPICS = ("t", *PARTITIONS)


def _create(told: Story) -> None:
    async def create() -> None:
        for name, replicas in PARTITIONS.items():
            minimum = {"min.insync.replicas": 2 if name == "safe" else 1}
            await told.client.admin.create_topic(name, assignment={0: replicas}, config=minimum)

    told.cluster.complete(told.loop, create(), 30.0)


class Producers:
    """Write to each partition again and again, and remember what was acknowledged within 1 s."""

    def __init__(self, told: Story) -> None:
        self._told = told
        machine = told.cluster.new_machine("producers")
        self._loop = machine.new_loop()
        self._open = partial(_open_client, told.cluster, machine, self._loop)
        self.seen: list[tuple[float, dict[str, int]]] = []

    def look(self) -> None:
        self._loop.start(self._look())

    async def _look(self) -> None:
        began = self._told.cluster.now
        asked = [self._accepts(topic, acks) for topic in TOPICS for acks in (1, "all")]
        found = await asyncio.gather(*asked)
        pairs = list(zip(found[::2], found[1::2], strict=True))
        counts = {"nothing": pairs.count((False, False)), "without_all": pairs.count((True, False))}
        self.seen.append((began, counts))

    async def _accepts(self, topic: str, acks: Any) -> bool:
        """Each has its own connections, as responses come in order."""
        client = self._open()
        producer = client.producer(acks=acks, idempotent=False, delivery_timeout=1.0)
        try:
            await producer.send(topic, b"x", partition=0)
        except PegelError:
            return False
        return True


def nothing(_: Story) -> str:
    return ""


def one_dead_broker(told: Story) -> str:
    told.cluster.nodes[5].kill()
    return "broker 5 .* is down: .*start it again"


def two_dead_brokers(told: Story) -> str:
    for node in (4, 5):
        told.cluster.nodes[node].kill()
    return "min.insync.replicas.*brokers 4 and 5 are down"


def a_host_that_vanishes(told: Story) -> str:
    told.cluster.nodes[5].power_off()
    # The page learns of the fencing at its next look, which can be up to three seconds later.
    return "broker 5 .*(does not respond: check that it is running|is fenced.*: check its host)"


def a_full_disk(told: Story) -> str:
    told.cluster.nodes[5].disk.fill(50_000)  # of four million: 2 % are reserved
    return "disk with /data/log on broker 5 is full.*find out what else fills it"


def a_disk_that_hangs(told: Story) -> str:
    told.cluster.nodes[5].disk.slow = 1_000.0
    return "broker 5 .*disk that does not respond: check its disk"


def a_slow_disk(told: Story) -> str:
    disk = told.cluster.nodes[5].disk
    disk.slow, disk.random = 0.16, Slowest(0)
    return "broker 5 .*slow disk: check its disk"


def no_majority(told: Story) -> str:
    for node in (2, 3):
        told.cluster.nodes[node].kill()
    return "no controller leads.*start the controllers"


def a_cut_link(told: Story) -> str:
    for source, target in ((4, 5), (5, 4)):
        told.cluster.network.cut(f"n{source}", f"n{target}")
    # At first only replication tells; nodes report a link later, lest they report every delay.
    said = (
        "broker 5 responds, but copies nothing from broker 4|nodes 4 and 5 cannot reach each other"
    )
    return f"({said}): check the network"


def _claims(verdict: dict[str, Any]) -> dict[str, int]:
    """What the headline says, as ``Producers`` count it."""
    headline = verdict["headline"]
    if headline["kind"] in {"undecided", "one side"}:
        return {"nothing": len(TOPICS), "without_all": 0}
    return {kind: headline["about"][kind] for kind in ("nothing", "without_all")}


@pytest.mark.ci
@pytest.mark.parametrize(
    "failure",
    [
        pytest.param(nothing, marks=pytest.mark.long),
        pytest.param(one_dead_broker, marks=pytest.mark.nightly),
        two_dead_brokers,
        pytest.param(a_host_that_vanishes, marks=pytest.mark.nightly),
        pytest.param(a_full_disk, marks=pytest.mark.nightly),
        a_disk_that_hangs,
        pytest.param(a_slow_disk, marks=pytest.mark.nightly),
        no_majority,
        pytest.param(a_cut_link, marks=pytest.mark.nightly),
    ],
)
def test_the_first_screen_describes_failures_correctly(failure: Callable[[Story], str]) -> None:
    with story(shape=Shape(nodes=5)) as told:
        _create(told)
        screen, producers = Screen(told), Producers(told)
        told.pass_time(3.0)
        began = told.cluster.now
        cause = failure(told)
        shown: list[tuple[int, dict[str, int]]] = []
        for second in range(1, 5):
            producers.look()
            told.pass_time(1.0)
            if second >= TRUE_AFTER:
                shown.append((second, _claims(screen.verdict)))
                lines = [line for line in screen.lines if "sole has only one replica" not in line]
                assert screen.says(cause) if cause else not lines, (second, screen.lines)
        told.pass_time(1.5)
        for second, claims in shown:
            lately = [
                found
                for at, found in producers.seen
                if second - TRUE_AFTER <= at - began < second + 0.5
            ]
            assert claims in lately, second


@pytest.mark.parametrize(
    "failure",
    marked(
        [a_disk_that_hangs, a_full_disk, two_dead_brokers],
        pytest.mark.ci,
        except_for=[a_disk_that_hangs],
    ),
)
def test_the_command_and_the_page_agree(failure: Callable[[Story], str]) -> None:
    with story(shape=Shape(nodes=5)) as told:
        _create(told)
        screen = Screen(told)
        told.pass_time(1.0)
        failure(told)
        told.pass_time(3.0)
        found = told.run(examine(told.client, 3.0))
        assert found.problems
        assert [p.kind for p in found.problems] == [p["kind"] for p in screen.verdict["problems"]]
        assert found.verdict.headline.about == screen.verdict["headline"]["about"]


def test_the_page_is_healthy_only_while_every_check_is_answered(monkeypatch) -> None:
    async def late(*_, timeout):
        await asyncio.sleep(timeout)
        raise RequestTimeoutError("no answer")

    with story() as told:
        with monkeypatch.context() as patch:
            patch.setattr(Admin, "held_back", late)
            screen = Screen(told)
            told.pass_time(1.0)
            assert (screen.verdict["health"], screen.lines) == ("unknown", [])
            told.pass_time(2.0)
            assert screen.verdict["health"] == "unknown"
            assert screen.says("could not check the transactions: no answer")
        told.pass_time(6.0)
        assert (screen.verdict["health"], screen.lines) == ("healthy", [])


class Reader:
    """A consumer of the group "g"; while it ``hangs``, it does not finish the batch that it has."""

    def __init__(self, told: Story, name: str) -> None:
        self.hangs = False
        self.read = 0
        machine = told.cluster.clients[name] = told.cluster.new_machine(name)
        loop = machine.new_loop()
        loop.start(self._run(_open_client(told.cluster, machine, loop)))

    async def _run(self, client: AsyncClient) -> None:
        async with client.consumer(
            "t", group="g", offset_reset="earliest", assignors=("range",)
        ) as consumer:
            while True:
                batch = await consumer.next_batch(timeout=0.2)
                self.read += 0 if batch is None else len(batch)
                while batch is not None and self.hangs:
                    await asyncio.sleep(0.05)


@pytest.mark.ci
def test_a_group_that_waits_for_a_member_is_named_while_it_waits() -> None:
    with story() as told:
        screen, first = Screen(told), Reader(told, "first")
        first.hangs = True
        told.write(b"1")
        told.pass_time(5.0)
        assert first.read == 1
        second = Reader(told, "second")
        told.pass_time(REBALANCE_SECONDS + TRUE_AFTER)
        told.write(b"2")
        told.pass_time(1.0)
        assert (first.read, second.read) == (1, 0), "nobody gets anything"
        assert screen.says("group g is stuck in a rebalance.*: pegel explain --group g")
        first.hangs = False
        told.pass_time(TRUE_AFTER)
        assert first.read + second.read == 2
        assert not screen.lines


def test_a_group_that_does_not_read_is_named_until_it_does(monkeypatch) -> None:
    monkeypatch.setattr(checks, "UNREAD_SECONDS", 8.0)
    with story() as told:
        screen, reader = Screen(told), Reader(told, "reader")
        told.pass_time(4.0)
        reader.hangs = True

        async def send() -> None:
            await told.client.send("t", b"1")

        told.cluster.complete(told.loop, send(), 10.0)
        told.pass_time(1.0)
        assert not screen.lines, "it is not old enough"
        told.pass_time(7.0 + TRUE_AFTER)
        told.write(b"2")
        assert reader.read == 1
        # The group has never committed, so its coordinator does not know how long records wait.
        assert screen.says("group g has unread records in t.*stuck.*: pegel explain --group g")
        reader.hangs = False
        told.pass_time(TRUE_AFTER)
        assert reader.read == 2
        assert not screen.lines
