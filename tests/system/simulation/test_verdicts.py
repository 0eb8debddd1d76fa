"""What a node says about itself while it is cut off, has no quorum, or has just restarted."""

from __future__ import annotations

import json
from collections.abc import Callable
from random import Random

import pytest

import pegel
from dev.simulation.cluster.cluster import Shape
from dev.simulation.cluster.story import Story, story
from pegel_addons.page.site.live import Live
from pegel_broker.monitoring.http.views import node_view, readiness
from pegel_broker.node.run import service_status


def _is_in_sync(told: Story, node_id: int) -> bool:
    node = told.cluster.nodes[node_id].node
    return node is not None and readiness(node.components(), in_sync=True).status == 200


def _is_in_isr(told: Story, node_id: int) -> bool:
    state = told.cluster.image().partition("t", 0)
    assert state is not None
    return node_id in state.isr


def _admits_to_be_outdated(told: Story, node_id: int) -> bool:
    node = told.cluster.nodes[node_id].node
    assert node is not None
    ready, view = (json.loads(page(node.components()).body) for page in (readiness, node_view))
    assert ready["ready"], "clients can still read"
    assert ready.get("may_be_outdated", False) is view["may_be_outdated"]
    status = service_status(node)
    assert ("no active controller answers" in status) is view["may_be_outdated"]
    assert status.startswith("refusing writes") is ("refusing_writes" in ready)
    return bool(view["may_be_outdated"])


def _links(told: Story, node_id: int) -> list[tuple[str, str]]:
    own = told.cluster.nodes[node_id].name
    others = [machine.name for machine in told.cluster.nodes.values() if machine.name != own]
    return [link for other in others for link in ((own, other), (other, own))]


@pytest.mark.parametrize("is_active_controller", [False, pytest.param(True, marks=pytest.mark.ci)])
def test_a_node_that_is_cut_off_does_not_say_that_it_is_in_sync(is_active_controller: bool) -> None:
    with story() as told:
        told.write(b"before")
        active = told.cluster.active_controller()
        node_id = next(n for n in told.cluster.nodes if (n == active) is is_active_controller)
        assert _is_in_sync(told, node_id)
        assert not _admits_to_be_outdated(told, node_id)
        for link in _links(told, node_id):
            told.cluster.network.cut(*link)
        for _ in range(100):
            told.pass_time(0.05)
            assert _is_in_isr(told, node_id) or not _is_in_sync(told, node_id)
        assert not _is_in_isr(told, node_id)
        assert _admits_to_be_outdated(told, node_id)
        told.write(b"meanwhile")
        for link in _links(told, node_id):
            told.cluster.network.mend(*link)
        while not _is_in_sync(told, node_id):
            told.pass_time(0.005)
        assert _is_in_isr(told, node_id)
        assert not _admits_to_be_outdated(told, node_id)


def test_the_last_node_of_three_says_that_it_may_be_outdated() -> None:
    with story() as told:
        for node_id in (2, 3):
            told.cluster.nodes[node_id].down = 1
            told.cluster.nodes[node_id].kill()
        told.pass_time(3.0)
        assert not _is_in_sync(told, 1)
        assert _admits_to_be_outdated(told, 1)
        machine = told.cluster.nodes[1]
        machine.power_off()
        machine.start()
        told.pass_time(3.0)
        assert machine.node is not None
        assert service_status(machine.node).startswith("not ready: no active controller answers")


def test_a_restarted_node_is_in_sync_only_once_the_cluster_agrees() -> None:
    with story() as told:
        told.write(b"before")
        told.cluster.nodes[2].power_off()
        told.cluster.nodes[2].start()
        while not _is_in_sync(told, 2):
            told.pass_time(0.005)
        assert _is_in_isr(told, 2)


def _page_problems(told: Story, page: Live, seconds: float) -> set[tuple[str, object]]:
    """The kinds of problems, with their brokers, that a browser is shown during this time."""

    async def poll() -> bytes:
        return page.poll(-1)

    seen = set()
    for _ in range(round(seconds / 0.2)):
        for update in json.loads(told.cluster.complete(told.loop, poll(), 1.0))["updates"]:
            problems = (update.get("verdict") or {}).get("problems", ())
            seen |= {(problem["kind"], problem["about"].get("broker")) for problem in problems}
        told.pass_time(0.2)
    return seen


def _page(told: Story, is_outdated: Callable[[], bool] = lambda: False) -> Live:
    cluster = told.cluster
    clock = cluster.clients["client"].clock

    def open_client() -> pegel.AsyncClient:
        network = cluster.network.for_process(told.loop, "client")
        return pegel.AsyncClient(cluster.bootstrap, network=network, clock=clock, rng=Random(1))

    return Live(open_client, clock, is_outdated=is_outdated)


@pytest.mark.ci
@pytest.mark.parametrize("survivor", [1, 2, 3])
def test_the_page_does_not_blame_the_disk_of_the_last_broker(survivor: int) -> None:
    with story() as told:
        page = _page(told)
        assert not _page_problems(told, page, 1.0 + 0.2 * survivor)
        for node_id in told.cluster.nodes.keys() - {survivor}:
            told.cluster.nodes[node_id].down = 1
            told.cluster.nodes[node_id].kill()
        kinds = {kind for kind, _ in _page_problems(told, page, 5.0)}
        assert "undecided" in kinds
        assert not kinds & {"disk stuck", "disk slow"}


def test_the_page_names_a_disk_that_hangs() -> None:
    with story() as told:
        page = _page(told)
        assert not _page_problems(told, page, 1.0)
        node_id = next(n for n in told.cluster.nodes if n != told.cluster.active_controller())
        told.cluster.nodes[node_id].disk.slow = 100.0
        assert ("disk stuck", node_id) in _page_problems(told, page, 2.4)


@pytest.mark.ci
def test_the_page_of_a_node_that_is_cut_off_says_that_it_may_be_out_of_date() -> None:
    with story(shape=Shape(nodes=4)) as told:
        node = told.cluster.nodes[4].node
        assert node is not None
        page = _page(told, lambda: node.components().is_out_of_touch)
        assert not _page_problems(told, page, 1.0)
        for link in _links(told, 4):
            told.cluster.network.cut(*link)
        assert ("page outdated", None) in _page_problems(told, page, 4.0)
