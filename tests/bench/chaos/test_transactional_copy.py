"""The transactions of a round: their results, and reports of those that hang."""

from __future__ import annotations

import asyncio
import socket
import subprocess
import sys

import pytest

from dev.support.fake_broker import FakeCluster
from pegel.testing.atomicity import TransactionOutcome
from pegel_bench.chaos import transactional_copy as module
from pegel_bench.chaos.transactional_copy import TransactionalCopy, transactional_id


def test_each_producer_has_its_own_transactional_id() -> None:
    assert transactional_id("t") != transactional_id("t", 1)


async def test_lost_committed_records_are_detected() -> None:
    async with FakeCluster() as fake:
        copying = TransactionalCopy(fake.bootstrap, "t", 1, "0")
        fake.add_topic(copying.target)
        one = copying.ledger.begin("0/1/1")
        one.written, one.outcome = {b"x": (copying.target, 0)}, TransactionOutcome.COMMITTED
        kept, deleted = tuple(  # type: ignore[return-value]
            await asyncio.gather(
                *(
                    asyncio.to_thread(copying.findings, deletes_old=deletes_old)
                    for deletes_old in (False, True)
                )
            )
        )
    assert list(map(str, kept)) == ["transactions: lost: b'x' of 0/1/1, which was committed"]
    assert deleted == []


async def test_a_stalled_consumer_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "COPIED_WITHIN", 0.0)
    async with FakeCluster() as fake:
        copying = TransactionalCopy(fake.bootstrap, "t", 1, "0")
        async with module.pegel.AsyncClient(fake.bootstrap) as client:
            fake.add_topic("t")
            await client.send("t", b"never copied")
            await copying._until_copied(client)
        found = copying.failed
    assert "t-0 is copied to 0 of 1" in found


def test_abandoned_transactions_end() -> None:
    """During their first request, which gets no response."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        copying = TransactionalCopy(f"127.0.0.1:{server.getsockname()[1]}", "t", 1, "0")
        copying.start()
        server.accept()[0].close()
        copying.abandon()
    assert not copying._thread.is_alive()
    assert copying.failed == ""


@pytest.mark.nightly
def test_a_second_ctrl_c_leaves_no_process_behind() -> None:
    """It comes while the first one ends the clients, so some of them go on."""
    program = """
from pegel_bench.chaos.transactional_copy import TransactionalCopy
copying = TransactionalCopy("127.0.0.1:1", "t", 1, "0")
copying.start()
while not copying.ledger.transactions:
    pass
"""
    subprocess.run([sys.executable, "-c", program], check=True, timeout=120)
