"""Requests that take several turns of the event loop while there are quotas."""

from __future__ import annotations

import asyncio

from dev.support.node import fetch_request, unhurried_node
from pegel.protocol.codec import decode_request, encode_request, read_request_header
from pegel.protocol.messages.offset_commit import OffsetCommitRequest, OffsetCommitResponse
from pegel.runtime.scheduling.steps import ELEMENTS_PER_TURN
from pegel_broker.handlers.fetch import fetch
from pegel_broker.handlers.fetch_items import FetchItems
from pegel_broker.handlers.request import Request
from pegel_broker.handlers.turns import stepwise
from pegel_broker.network.metering import Metering
from pegel_broker.replication.leader import consumer_fetch


async def test_every_turn_of_a_request_counts_towards_the_quota(monkeypatch) -> None:
    seconds, charged = 0, []

    @stepwise
    def handler(_request):
        nonlocal seconds
        for _ in range(5):
            seconds += 1
            yield ELEMENTS_PER_TURN
        return OffsetCommitResponse()

    async with unhurried_node() as node:
        broker = node.node.broker
        monkeypatch.setattr(broker.quotas, "charge", lambda *given: charged.append(given[-1]))
        metering = Metering(broker.quotas, node.node.listener.accounting, lambda: seconds)
        request = Request(broker, OffsetCommitRequest(), 8, "busy", "peer")
        await metering.answer(handler, request, 0, None)
        assert sum(charged) == 500


async def test_a_consumer_that_disconnects_during_a_pause_is_forgotten(monkeypatch) -> None:
    monkeypatch.setattr(consumer_fetch, "READS_PER_TURN", 1)
    frame = memoryview(b"".join(encode_request(fetch_request("t", 0, 0), 12, 1, "c")))[4:]
    message = decode_request(read_request_header(frame), frame, FetchItems().read)
    async with unhurried_node() as node:
        await node.create("t", 2)
        broker = node.node.broker
        metering = Metering(broker.quotas, node.node.listener.accounting, lambda: 0)
        answer = metering.answer(fetch, Request(broker, message, 12, "c", "peer"), 0, None)
        answer.cancel()
        broker.on_disconnected("peer")
        await asyncio.sleep(0)
        assert not broker.replicas.replica("t", 1).quiet_readers
