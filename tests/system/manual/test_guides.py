"""Every guide is true when a reader follows it from top to bottom."""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

from dev.compatibility.releases import RELEASES, running
from dev.support.manual import PAGES
from dev.support.page_steps import steps
from dev.support.prometheus import tool
from dev.support.tiers import marked
from dev.support.walkthrough import Reader, follow

GUIDES = sorted((PAGES / "guides").glob("*.md"))
BY_HAND = PAGES / "guides" / "cluster-by-hand.md"
MAIN_GUIDES = [
    PAGES / "guides" / f"{name}.md"
    for name in ("command-line", "consumer-groups", "python-client", "pytest")
]
FOR_ANY_CLUSTER = ["command-line", "consumer-groups", "queues", "topics", "transactions"]
_CREATED = re.compile(r'(?:^\$ pegel topics create |\.create_topic\(")([\w.-]+)', re.MULTILINE)


@pytest.mark.long
@pytest.mark.process
@pytest.mark.parametrize(
    "guide",
    marked(
        [guide for guide in GUIDES if guide != BY_HAND], pytest.mark.nightly, except_for=MAIN_GUIDES
    ),
    ids=lambda guide: guide.stem,
)
def test_guide(guide: Path) -> None:
    follow(guide)


@pytest.mark.prometheus
@pytest.mark.process
def test_the_cluster_that_is_built_by_hand(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(Path(tool("prometheus")).parent), prepend=os.pathsep)
    follow(BY_HAND)


@pytest.mark.long
@pytest.mark.process
def test_the_lesson_on_leaders_and_followers() -> None:
    follow(PAGES / "concepts" / "lesson.md")


def test_one_cluster_will_do_for_all_guides() -> None:
    """A reader who keeps the cluster of the quick start finds no topic that exists already."""
    created = Counter(
        topic for guide in GUIDES for topic in set(_CREATED.findall(guide.read_text()))
    )
    first_pages = [PAGES.parent / "README.md", *PAGES.glob("quick*.md")]
    created.update({topic for page in first_pages for topic in _CREATED.findall(page.read_text())})
    assert [topic for topic, pages in created.items() if pages > 1] == []


@pytest.fixture(scope="module")
def apache_kafka() -> Iterator[str]:
    with running(RELEASES[0]) as served:
        yield served.bootstrap


@pytest.mark.nightly
@pytest.mark.java
@pytest.mark.parametrize("name", FOR_ANY_CLUSTER)
def test_guide_with_apache_kafka(name: str, apache_kafka: str) -> None:
    page = (PAGES / "guides" / f"{name}.md").read_text()
    page = page.partition("## Declare topics")[0]  # that is an option of Pegel's brokers
    page = page.replace(" --replication 3 --set min.insync.replicas=2", "")  # on one broker
    page = re.sub(r"\$ pegel topics move .*\n", "", page)  # which needs other brokers
    page = re.sub(r"\$ pegel cluster events .*\n", "", page)  # Kafka keeps no history
    with Reader(apache_kafka) as reader:
        for step in steps(page):
            reader.take(step)
