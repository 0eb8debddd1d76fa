from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import pegel
from pegel.testing import ProxiedCluster
from pegel.testing.network import FaultyNetwork
from tests.grafana.load import TOPIC
from tests.grafana.runbook.trial import TRIES, Trial
from tests.grafana.theatre import SETTINGS, Scene, scene

# Slow syncs of the disk: the effect of a slow disk on a node, without having one.
_SLOW_SYNC = """
import os, pathlib, time
_asked = pathlib.Path(__file__).with_name("seconds")
_sync = os.fdatasync
def fdatasync(fd):
    time.sleep(float(_asked.read_text()))
    _sync(fd)
os.fdatasync = fdatasync
"""


@pytest.fixture(scope="package")
def sync_seconds(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """A file with the minimum time of every sync on every node of ``theatre``."""
    directory = tmp_path_factory.mktemp("slow-sync")
    (directory / "seconds").write_text("0")
    (directory / "sitecustomize.py").write_text(_SLOW_SYNC)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(directory))
        yield directory / "seconds"


@pytest.fixture(scope="package")
def theatre(tmp_path_factory: pytest.TempPathFactory, sync_seconds: Path) -> Iterator[Scene]:
    """The cluster for all trials that do not need their own."""
    with scene(tmp_path_factory.mktemp("runbook"), alertmanager=False) as made:
        yield made


@pytest.fixture
def slow_sync(sync_seconds: Path) -> Iterator[Callable[[float], None]]:
    """Call it with seconds: from then on every sync takes this long, until the test ends."""
    yield lambda seconds: _put(sync_seconds, str(seconds))
    _put(sync_seconds, "0")


def _put(path: Path, text: str) -> None:
    """Readers see either the old or the new text."""
    beside = path.with_suffix(".new")
    beside.write_text(text)
    beside.replace(path)


@pytest.fixture
def stage(theatre: Scene) -> Iterator[Scene]:
    yield theatre
    theatre.heal()
    theatre.ask(_remove_topics)


@pytest.fixture(scope="package")
def proxied(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Scene]:
    """A cluster whose links can be cut."""
    cluster = ProxiedCluster(3, settings=SETTINGS)
    with scene(tmp_path_factory.mktemp("cut"), cluster=cluster, alertmanager=False) as made:
        yield made


@pytest.fixture
def cuttable(proxied: Scene) -> Iterator[Scene]:
    yield proxied
    network(proxied).heal()
    proxied.heal()


def network(scene: Scene) -> FaultyNetwork:
    assert isinstance(scene.cluster, ProxiedCluster)
    return scene.cluster.network


async def _remove_topics(client: pegel.AsyncClient) -> None:
    """Topics with two replicas each: the next trial may kill the last replica of another one's
    topic."""
    for topic in await client.admin.list_topics():
        if topic.name != TOPIC:
            await client.admin.delete_topic(topic.name)


@pytest.fixture
def trial(request: pytest.FixtureRequest) -> Trial:
    return Trial(TRIES[request.function.__name__])
