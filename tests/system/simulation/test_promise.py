"""If `pegel cluster health` says that a node may fail, and it fails, the cluster continues.

If it says that a node must not fail, and it fails, something does stop: warnings that are always
present would be useless.
"""

from __future__ import annotations

from collections.abc import Callable

import pytest

from dev.simulation.cluster.cluster import Shape
from dev.simulation.cluster.story import Story, story
from dev.support.tiers import marked
from pegel_tools.health.collecting.examination import Examination, examine
from pegel_tools.health.judging.problem import Health, worst

KNOWN_AFTER = 5.0  # seconds; anything earlier is reflected in the answer
GOES_ON_WITHIN = 6.0


def _ask(told: Story) -> Examination:
    found = told.cluster.complete(told.loop, examine(told.client, 10.0), 30.0)
    assert isinstance(found, Examination)
    return found


def _others(told: Story) -> list[int]:
    """All except the active controller."""
    return [n for n in told.cluster.nodes if n != told.cluster.active_controller()]


def _cut(told: Story, one: int, other: int) -> None:
    for source, target in ((one, other), (other, one)):
        told.cluster.network.cut(f"n{source}", f"n{target}")


def nothing(told: Story) -> str:
    return ""


def a_cut_link(told: Story) -> str:
    _cut(told, *_others(told))
    return "cannot reach each other"


def a_link_that_is_cut_one_way(told: Story) -> str:
    one, other = _others(told)
    told.cluster.network.cut(f"n{one}", f"n{other}")
    return "cannot reach each other"


def a_node_without_power(told: Story) -> str:
    told.cluster.nodes[_others(told)[0]].power_off()
    return "does not respond"


def a_wrong_clock(told: Story) -> str:
    told.cluster.nodes[_others(told)[0]].clock.wall_offset_ms += 600_000
    return "is 600 s ahead"


@pytest.mark.parametrize("node", marked([1, 2, 3], pytest.mark.ci, except_for=[1]))
@pytest.mark.parametrize(
    "trouble",
    marked(
        [nothing, a_cut_link, a_link_that_is_cut_one_way, a_node_without_power, a_wrong_clock],
        pytest.mark.ci,
        except_for=[nothing],
    ),
)
def test_predictions_of_the_health_check_come_true(
    trouble: Callable[[Story], str], node: int
) -> None:
    with story() as told:
        told.write(b"before")
        text = trouble(told)
        told.pass_time(KNOWN_AFTER)
        found = _ask(told)
        assert found.can_lose is not None
        assert (worst(found.problems) is Health.HEALTHY) is (not text)
        assert text in " ".join(problem.text for problem in found.problems)
        machine = told.cluster.nodes[node]
        if machine.node is None:
            assert node not in found.can_lose
        else:
            machine.power_off()
            _write(told, stands_still=node not in found.can_lose)
        for one in told.cluster.nodes:
            for other in told.cluster.nodes:
                told.cluster.network.mend(f"n{one}", f"n{other}")
        for each in told.cluster.nodes.values():
            if each.node is None:
                each.start()
        told.until_healthy()


@pytest.mark.parametrize("node", marked([1, 2, 3], pytest.mark.ci, except_for=[1]))
def test_predictions_right_after_a_new_disk_come_true(node: int) -> None:
    """An operator who replaces several disks in turn asks as soon as the node is back."""
    with story() as told:
        told.write(b"before")
        emptied = told.cluster.nodes[_others(told)[0]]
        emptied.power_off()
        told.pass_time(3.0)
        emptied.boot()
        emptied.disk.remove_tree("/data")
        emptied.start()
        end = told.cluster.now + 30.0
        while emptied.node is None or not emptied.node.ready.is_set():
            assert told.cluster.now < end, emptied.problems()
            told.pass_time(0.02)
        allowed = _ask(told).can_lose
        assert allowed is not None
        assert emptied.node.config.node_id in allowed, "it has only just come back"
        if node in allowed:
            told.cluster.nodes[node].power_off()
            _write(told, stands_still=False)
            told.cluster.nodes[node].start()
        told.until_healthy()
        end = told.cluster.now + 30.0
        while _ask(told).can_lose != [1, 2, 3]:  # it also votes again
            assert told.cluster.now < end
            told.pass_time(1.0)


def test_a_link_that_only_another_failure_would_need_is_checked() -> None:
    """Two followers of one leader, of which one does not vote, have no other reason to talk."""
    with story(shape=Shape(nodes=4)) as told:
        active = told.cluster.active_controller()
        assert active is not None
        voter = next(n for n in (1, 2, 3) if n != active)

        async def make() -> None:
            await told.client.delete_topic("t")
            await told.client.admin.create_topic(
                "led", assignment={0: [active, voter, 4]}, config={"min.insync.replicas": 2}
            )

        told.cluster.complete(told.loop, make(), 10.0)
        _cut(told, voter, 4)
        told.pass_time(KNOWN_AFTER)
        found = _ask(told)
        assert [p.text for p in found.problems] == [f"nodes {voter} and 4 cannot reach each other"]
        assert found.can_lose == [n for n in (1, 2, 3, 4) if n != active]


def _write(told: Story, *, stands_still: bool) -> None:
    began = told.cluster.now
    if stands_still:
        with pytest.raises(TimeoutError):
            told.write(b"nobody has a majority")
        return
    told.write(b"after")
    assert told.cluster.now - began < GOES_ON_WITHIN


def test_a_broker_that_is_cut_off_does_not_pass_off_its_old_metadata() -> None:
    """It does not vote, so the quorum is complete, and only the metadata shows what is wrong."""
    with story(shape=Shape(nodes=4)) as told:
        for voter in (1, 2, 3):
            _cut(told, voter, 4)
        told.pass_time(KNOWN_AFTER + 1)
        for number in range(8):  # each begins with a broker of its own choice
            loop, client, _ = told.cluster.client(f"operator-{number}")
            found = told.cluster.complete(loop, examine(client, 10.0), 30.0)
            assert [p.about["broker"] for p in found.problems if p.kind == "broker down"] == [4]


def test_a_follower_that_confirms_nothing_is_noticed_before_it_leaves_the_isr() -> None:
    with story(shape=Shape(lag_ms=30_000)) as told:
        told.write(b"before")
        follower = next(n for n in _others(told) if n != told.leader)
        told.cluster.nodes[follower].disk.slow = 100.0
        told.loop.create_task(told.client.send("t", b"waits", partition=0))
        told.pass_time(0.1)
        loop, client, _ = told.cluster.client("operator")
        found = told.cluster.complete(loop, examine(client, 3.0), 30.0)
        assert found.verdict.writes.without_all == 1
        (problem,) = (p for p in found.problems if p.kind == "acks=all waits")
        assert [*problem.cause.brokers().values()] == [[follower]]
        assert found.can_lose == [follower]


@pytest.mark.parametrize("has_topic", [True, pytest.param(False, marks=pytest.mark.ci)])
def test_a_disk_that_hangs_in_an_idle_cluster_leaves_no_other_node_to_lose(has_topic: bool) -> None:
    """Without a topic, the controllers still need that disk for their majority."""
    with story() as told:
        if not has_topic:
            told.run(told.client.delete_topic("t"))
        told.pass_time(KNOWN_AFTER)
        hung = _others(told)[0]
        told.cluster.nodes[hung].disk.slow = 1_000.0
        found = _ask(told)
        assert [p.about["broker"] for p in found.problems if p.kind == "disk stuck"] == [hung]
        assert found.can_lose == [hung]
