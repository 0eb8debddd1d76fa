"""Messages and alert rules name pages of the manual, and those of older releases stay in use."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

pytestmark = pytest.mark.ci

ROOT = Path(__file__).resolve().parents[2]
_SHIPPED = ("client", "tools", "controller", "broker", "bench", "deploy", "grafana")
_ALERTS = """
BackupTooOld BrokerDown CertificateExpires ClockOff ControllerBehind CutLink DeadLettersStuck
DiskFillsIn4Hours DiskFull DiskNearlyFull DroppedSeries EventLoopSaturated FencedBrokers
FileDescriptors HangingTransaction HighWatermarkWentBack IsrFlapping LagGrowing LogCorruption
LogDirectoryOffline MetadataErrors MirrorBehind MirrorDown MirrorLoss MirrorRetention
NoActiveController OfflinePartitions PreferredLeaderImbalance RaftLeaderFlapping RaftWithoutLeader
RebalanceStorm RequestErrors SeveralActiveControllers SlowFsync SlowRaftCommit SlowRequests
StalledConsumer UncleanElection UnderMinIsr UnderReplicated
"""
# What a release has printed: each page, with the headings that were named.
RELEASED = {
    "docs/runbook.md": [f"## Pegel{alert}\n" for alert in _ALERTS.split()],
    "docs/settings.md": [],
    "docs/growing-and-healing.md": ["Most controllers are lost", "Two clusters with one id"],
}


@pytest.mark.parametrize("page", RELEASED)
def test_what_releases_have_printed_still_exists(page: str) -> None:
    text = (ROOT / page).read_text()
    assert not [heading for heading in RELEASED[page] if heading not in text]


def test_pages_that_the_source_names_exist() -> None:
    named = {
        page
        for folder in _SHIPPED
        for path in (ROOT / folder).rglob("*")
        if path.suffix in {".py", ".yml", ".json", ".sh", ".service", ".js"}
        for page in re.findall(r"\bdocs/[\w/-]+\.md", path.read_text())
    }
    assert "docs/runbook.md" in named
    assert not [page for page in sorted(named) if not (ROOT / page).is_file()]
