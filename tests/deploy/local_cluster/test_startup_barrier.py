"""Brokers that start together know each other before they are ready."""

from __future__ import annotations

from types import SimpleNamespace

from pegel_deploy.local_cluster.startup_barrier import knows, wait_for_brokers


def image(**fenced):
    brokers = {
        int(name[1:]): SimpleNamespace(fenced=is_fenced) for name, is_fenced in fenced.items()
    }
    return SimpleNamespace(brokers=brokers)


def test_a_fenced_broker_does_not_count_as_started() -> None:
    assert knows(image(b1=False, b2=False), [1, 2])
    assert not knows(image(b1=False, b2=True), [1, 2])
    assert not knows(image(b1=False), [1, 2])


async def test_a_broker_waits_until_the_others_are_there() -> None:
    told = [image(b1=False), image(b1=False, b2=True), image(b1=False, b2=False)]
    assert await wait_for_brokers(lambda: told.pop(0), [1, 2])
    assert not told
