"""Every campaign detects missed notifications in replication."""

from __future__ import annotations

from types import SimpleNamespace
from typing import cast

from pegel.testing import LocalCluster
from pegel_bench.chaos.wakeups import missed_wakeups


def test_a_missed_notification_is_reported_with_its_node() -> None:
    logs = {1: "INFO leads\n", 2: "INFO leads\nWARNING missed_wakeup partition=t-0 follower=3\n"}
    cluster = cast(LocalCluster, SimpleNamespace(nodes=logs, log_of=logs.__getitem__))
    assert list(map(str, missed_wakeups(cluster))) == [
        "late: node 2 has missed 1 wake-ups: WARNING missed_wakeup partition=t-0 follower=3"
    ]
