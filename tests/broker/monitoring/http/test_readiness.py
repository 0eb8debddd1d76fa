"""``/readyz`` of a node whose controller or replicas are not up to date."""

from __future__ import annotations

import json
from types import SimpleNamespace
from typing import Any

from pegel_broker.monitoring.http.views import health, readiness
from pegel_controller.metadata.image import PartitionState


def _ready(
    index: int,
    *,
    voters: tuple[int, ...] = (1, 2, 3),
    is_voter: bool = True,
    is_broker: bool = True,
) -> str:
    """The reason for a 503; "" for a 200."""
    status = SimpleNamespace(node_id=3, voters=voters, is_voter=is_voter)
    controller = SimpleNamespace(
        image=SimpleNamespace(index=index),
        status=lambda: status,
        raft=SimpleNamespace(running=True),
    )
    session = SimpleNamespace(
        caught_up=SimpleNamespace(is_set=lambda: True), fenced=False, settled_index=7
    )
    parts: Any = SimpleNamespace(
        stopping=False,
        ready=True,
        session=session if is_broker else None,
        controller=controller,
        replicas=None,
        logs=None,
        is_out_of_touch=False,
        obstacle="",
        authenticator=None,
    )
    page = readiness(parts)
    told = json.loads(page.body)
    assert (page.status == 200) is told["ready"] is ("reason" not in told)
    return str(told.get("reason", ""))


def test_a_controller_with_the_log_and_a_vote_is_ready() -> None:
    assert _ready(7) == _ready(9) == ""
    assert _ready(7, voters=(1, 2), is_voter=False) == "", "it was never meant to vote"


def test_a_controller_that_lags_or_does_not_vote_is_not_ready() -> None:
    assert _ready(0) == "its controller has not caught up with the metadata log"
    missing = "its controller has a new data directory and is not a voter yet"
    assert _ready(7, is_voter=False) == missing
    assert _ready(7, is_voter=False, is_broker=False) == missing
    assert _ready(7, is_broker=False) == ""


def test_lagging_replicas_count_only_if_requested() -> None:
    def told(*partitions: PartitionState, in_sync: bool = True) -> dict[str, object]:
        topics = {"orders": SimpleNamespace(partitions=partitions)}
        replicas = SimpleNamespace(
            image=SimpleNamespace(topics_by_name=topics), unsorted=list, offline={}
        )
        parts: Any = SimpleNamespace(
            stopping=False,
            ready=True,
            session=None,
            controller=None,
            replicas=replicas,
            logs=None,
            config=SimpleNamespace(node_id=3, topics={}),
            is_out_of_touch=False,
            obstacle="",
            authenticator=None,
        )
        page = readiness(parts, in_sync=in_sync)
        found: dict[str, object] = json.loads(page.body)
        assert (page.status == 200) is found["ready"]
        return found

    behind = PartitionState((1, 2, 3), (1, 2), 1)
    assert told(behind) == {"ready": False, "reason": "1 replica not in sync"}
    assert told(behind, in_sync=False) == {"ready": True}
    in_sync, elsewhere = PartitionState((1, 2, 3), (3,), 3), PartitionState((1, 2), (1,), 1)
    added = PartitionState((1, 2, 3), (1, 2), 1, adding=(3,))
    assert told(in_sync, elsewhere, added) == {"ready": True}


def test_probes_name_nothing_if_the_other_pages_need_a_login() -> None:
    for cause in {"obstacle": "broker-1"}, {"search": "broker-1"}:
        for is_guarded in False, True:
            login = SimpleNamespace(is_required=lambda: True) if is_guarded else None
            fields = {"obstacle": "", "search": "", "failure": "broker-1", "authenticator": login}
            parts: Any = SimpleNamespace(
                stopping=False, ready=False, session=None, logs=None, **fields | cause
            )
            for page in health(parts), readiness(parts, in_sync=True):
                assert (page.status, b"broker-1" in page.body) == (503, not is_guarded)
