"""One request to several brokers: the first response silently ends the others."""

from __future__ import annotations

import asyncio
import gc

import pytest

from pegel.cluster.network.hedge import ask_hedged
from pegel.cluster.network.pool import Endpoint
from pegel.errors import ClosedError, ConnectionFailedError, EncryptionError


def test_an_abandoned_request_may_fail_silently() -> None:
    """Otherwise a command with a wrong password prints a traceback when its client closes."""
    told: list[object] = []

    async def ask(endpoint: Endpoint) -> int:
        if endpoint.node_id == 2:
            return 2
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            raise ClosedError("the client is closed") from None
        raise AssertionError

    async def main() -> None:
        asyncio.get_running_loop().set_exception_handler(
            lambda _loop, context: told.append(context)
        )
        candidates = [Endpoint(1, "a", 1), Endpoint(2, "b", 2)]
        assert await ask_hedged(candidates, ask) == 2
        await asyncio.sleep(0)
        gc.collect()

    asyncio.run(main())
    gc.collect()
    assert told == []


async def test_a_failed_broker_is_retried_while_another_one_hangs() -> None:
    """It may just have been starting."""
    asked: list[int] = []

    async def ask(endpoint: Endpoint) -> int:
        asked.append(endpoint.node_id)
        if endpoint.node_id == 1:
            await asyncio.Event().wait()
        if len(asked) < 4:
            raise ConnectionFailedError("refused")
        return endpoint.node_id

    async with asyncio.timeout(120):
        assert await ask_hedged([Endpoint(1, "a", 1), Endpoint(2, "b", 2)], ask) == 2
    assert asked == [1, 2, 2, 2]


async def test_it_fails_once_all_brokers_have_failed() -> None:
    async def ask(endpoint: Endpoint) -> int:
        await asyncio.sleep(0.4 if endpoint.node_id == 1 else 0)
        raise ConnectionFailedError("refused")

    async with asyncio.timeout(120):
        with pytest.raises(ConnectionFailedError, match="no broker answers"):
            await ask_hedged([Endpoint(1, "a", 1), Endpoint(2, "b", 2)], ask)


@pytest.mark.parametrize("wrong", [1, 2])
@pytest.mark.parametrize("responds", [True, False])
async def test_a_wrong_certificate_counts_only_if_nobody_responds(wrong, responds) -> None:
    async def ask(endpoint: Endpoint) -> int:
        if endpoint.node_id == wrong:
            raise EncryptionError("the certificate is not accepted")
        await asyncio.sleep(0.4)
        if not responds:
            raise ConnectionFailedError("refused")
        return endpoint.node_id

    asking = ask_hedged([Endpoint(1, "a", 1), Endpoint(2, "b", 2)], ask)
    if responds:
        assert await asking == 3 - wrong
    else:
        with pytest.raises(EncryptionError):
            await asking
