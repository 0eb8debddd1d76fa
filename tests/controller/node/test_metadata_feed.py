"""Waiting for the metadata log to grow."""

from __future__ import annotations

import asyncio

from dev.support.calls import counting_calls
from pegel_controller.node.metadata_feed import MAX_FETCHED, MAX_HISTORY, MetadataFeed
from pegel_controller.rpc.messages import MetadataEntry


def feed_of(count: int) -> MetadataFeed:
    feed = MetadataFeed()
    for index in range(1, count + 1):
        feed.append(MetadataEntry(index, 1, b"data"))
    return feed


def test_a_broker_that_starts_gets_a_snapshot_instead_of_a_long_history() -> None:
    assert feed_of(MAX_HISTORY).after(0, 1 << 20)
    assert feed_of(MAX_HISTORY + 1).after(0, 1 << 20) is None


def test_a_broker_that_is_behind_gets_every_entry_once_in_short_responses() -> None:
    feed, fetched = feed_of(2 * MAX_FETCHED + 2), [1]
    sizes = []
    while entries := feed.after(fetched[-1], 1 << 20):
        sizes.append(len(entries))
        fetched += [entry.index for entry in entries]
    assert sizes == [MAX_FETCHED, MAX_FETCHED, 1]
    assert fetched == list(range(1, feed.index + 1))
    assert [len(feed.after(1, size) or ()) for size in (1, 8)] == [1, 2]


def test_a_fetch_costs_the_same_however_far_behind_its_broker_is() -> None:
    def calls(count: int) -> int:
        feed = feed_of(count)
        with counting_calls() as counted:
            feed.after(1, 1 << 20)
        return counted.calls

    assert calls(5_000) < 1.1 * calls(500)


async def test_a_wait_that_times_out_as_an_entry_arrives_ends_without_an_error() -> None:
    feed = MetadataFeed()
    waiting = asyncio.ensure_future(feed.changed(0.0))
    for _ in range(2):
        await asyncio.sleep(0)  # the timeout has cancelled the wait, which has yet to run
    feed.append(MetadataEntry(1, 1, b""))
    await waiting


async def test_a_cancelled_wait_leaves_nothing_behind() -> None:
    feed = MetadataFeed()
    waiting = asyncio.ensure_future(feed.changed(10.0))
    await asyncio.sleep(0)
    waiting.cancel()
    await asyncio.gather(waiting, return_exceptions=True)
    assert not feed._wakeup._waiters
