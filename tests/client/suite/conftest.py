"""The clusters for the tests of our client: Pegel, and Apache Kafka with the marker ``java``.

``PEGEL_TEST_BOOTSTRAP=host:port,…`` names a running cluster of Apache Kafka, or of any other system
with its protocol. Without it, one broker of Apache Kafka is started.
"""

from __future__ import annotations

import os
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

import pytest

from dev.compatibility.releases import BOOTSTRAP_VARIABLE, RELEASES, Served, running
from dev.support.processes import PATIENT
from dev.support.tiers import marked
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster
from tests.client.suite.flavours import FLAVOURS, connect

SYSTEMS = ["pegel", pytest.param("kafka", marks=pytest.mark.java)]


def pytest_itemcollected(item: pytest.Item) -> None:
    """Against Apache Kafka, CI runs only the asyncio client.

    A marker on one parameter cannot say this, because it depends on both system and flavour.
    """
    if item.get_closest_marker("java") and "kafka-asyncio" not in item.name:
        item.add_marker("nightly")


@dataclass(frozen=True)
class System:
    """The cluster that a test uses."""

    name: str
    bootstrap: str

    @property
    def replication(self) -> int:
        return min(3, len(self.bootstrap.split(",")))


@pytest.fixture(scope="session")
def apache_kafka() -> Iterator[Served]:
    with running(RELEASES[0]) as served:
        yield served


@pytest.fixture(scope="package", params=SYSTEMS)
def system(request: pytest.FixtureRequest) -> Iterator[System]:
    if request.param == "kafka":
        named = os.environ.get(BOOTSTRAP_VARIABLE)
        yield System("kafka", named or request.getfixturevalue("apache_kafka").bootstrap)
        return
    settings = {"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "4"}
    settings |= PATIENT
    with LocalCluster(brokers=3, settings=settings) as cluster:
        yield System("pegel", cluster.bootstrap)


@pytest.fixture(params=marked(FLAVOURS, pytest.mark.ci, except_for=["asyncio"]))
def client(request: pytest.FixtureRequest, system: System) -> Iterator[Any]:
    with connect(request.param, system.bootstrap) as client:
        yield client


@pytest.fixture
def flavour(request: pytest.FixtureRequest) -> str:
    return str(request.node.callspec.params["client"])


@pytest.fixture
def new_topic(client: Any, system: System) -> Callable[..., str]:
    """Creates topics with unique names."""

    def make(partitions: int = 1, **config: str | int) -> str:
        name = f"suite-{uuid.uuid4().hex[:12]}"
        client.create_topic(
            name,
            partitions=partitions,
            replication=system.replication,
            config={key.replace("_", "."): value for key, value in config.items()},
        )
        # Brokers of Apache Kafka learn of a change one after another, after the response.
        wait_until(lambda: name in [t.name for t in client.admin.list_topics()], pause=0.02)
        return name

    return make


@pytest.fixture
def group() -> str:
    return f"group-{uuid.uuid4().hex[:12]}"
