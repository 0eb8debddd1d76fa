"""The rule for closing as a table: what is pending, how the block ends, whether brokers answer."""

from __future__ import annotations

import asyncio
import logging
from contextlib import suppress
from contextvars import ContextVar
from pathlib import Path

import anyio
import pytest

from dev.support.tiers import marked
from tests.client.consumer.simulated import simulated

TABLE = Path(__file__).with_name("closing_rule.txt")
OUTAGE = 45.0


class Pending:
    """A program with unfinished work in ``part``. Its topic and its group are called ``name``."""

    def __init__(self, site, name, *, had_outage):
        self.site, self.name, self.client = site, name, site.new_client()
        self.had_outage, self.levels = had_outage, set()

    async def make_pending(self):
        """Runs once the brokers are gone, in the block."""

    def duration(self, seconds):
        return f"{seconds:.0f} s"

    async def membership(self):
        if self.had_outage:
            return ""  # its session may or may not have ended
        group = await self.site.client.admin.describe_group(self.name)
        return ", still a member" if group.members else ", has left"


class Record(Pending):
    value = b"last"

    async def prepare(self):
        self.part = self.client.producer(linger_ms=60_000, delivery_timeout=40.0)
        await self.client.send(self.name, b"first")

    async def make_pending(self):
        await self.part.send_soon(self.name, self.value)

    async def result(self):
        topic = await self.site.client.admin.describe_topic(self.name, offsets=True)
        return "stored" if topic.partitions[0].end_offset == 2 else "not stored"


class RefusedRecord(Record):
    value = bytes(5000)


class Transaction(Pending):
    async def prepare(self):
        self.part = self.client.producer(transactional_id=self.name, delivery_timeout=40.0)
        await self.part.begin_transaction()
        await self.part.send(self.name, b"first")

    async def result(self):
        await self.site.client.send(self.name, b"later")
        options = {"offset_reset": "earliest", "isolation": "read_committed"}
        async with self.site.client.consumer(self.name, **options) as consumer:
            batch = await consumer.next_batch(5.0)
        return "open" if batch is None else "committed" if b"first" in batch.values else "aborted"


class Commit(Pending):
    async def prepare(self):
        await self.client.send(self.name, b"first")
        self.part = self.client.consumer(self.name, group=self.name, offset_reset="earliest")
        assert await self.part.next_batch(30.0)

    async def make_pending(self):
        await self.part.next_batch(0)

    async def result(self):
        offsets = (await self.site.client.admin.group_offsets(self.name, missing_ok=True)).values()
        is_stored = any(committed.offset for committed in offsets)
        return ("stored" if is_stored else "not stored") + await self.membership()


class Job(Pending):
    async def prepare(self):
        self.part = self.client.queue(self.name, group=self.name)
        taking = asyncio.create_task(anext(self.part))
        await asyncio.sleep(10.0)
        await self.client.send(self.name, b"job")
        self.job = await taking

    async def make_pending(self):
        self.job.accept()

    def duration(self, seconds):
        """After it has given up on the job, a queue may try for 5 seconds to leave its group."""
        return "5-10 s" if 5 <= round(seconds) <= 10 else super().duration(seconds)

    async def result(self):
        membership = await self.membership()
        async with self.site.client.queue(self.name, group=self.name) as queue:
            with suppress(TimeoutError):
                await asyncio.wait_for(anext(queue), 40.0)
                return "comes again" + membership
        return "done" + membership


async def block(program, error=None):
    async with program.part:
        await program.make_pending()
        if error is not None:
            raise error


async def clients_block(program, error=None):
    async with program.client:
        await program.make_pending()
        if error is not None:
            raise error


async def close_in_except(program):
    await program.make_pending()
    try:
        raise LookupError
    except LookupError:
        await program.part.close()


async def close_in_finally(program):
    await program.make_pending()
    try:
        raise LookupError
    finally:
        await program.part.close()


async def client_with_timeout(program):
    await program.make_pending()
    await program.client.close(2.0)


async def cancelled(program, closed):
    async with closed:
        await program.make_pending()
        asyncio.current_task().cancel()
        await asyncio.Future()


async def cancelled_by_anyio(program, closed):
    with anyio.CancelScope() as scope:
        async with closed:
            await program.make_pending()
            scope.cancel()
            await asyncio.Future()
    assert scope.cancelled_caught


async def cancelled_while_closing(program):
    await program.make_pending()
    asyncio.get_running_loop().call_soon(asyncio.current_task().cancel)
    await program.part.close()


async def second(program, closed, *, cancels_first=False):
    """Close while another task is closing the part. The table has the outcome of this call."""
    await program.make_pending()
    first = asyncio.create_task(program.part.close())
    first.add_done_callback(lambda _: first.cancelled() or first.exception())
    await asyncio.sleep(0)
    if cancels_first:
        asyncio.get_running_loop().call_later(0.0001, first.cancel)
    await closed.close()


ENDS = {
    "block": block,
    "exit(0)": lambda one: block(one, SystemExit(0)),
    "exception": lambda one: block(one, LookupError()),
    "Ctrl-C": lambda one: block(one, KeyboardInterrupt()),
    "cancellation": lambda one: cancelled(one, one.part),
    "anyio": lambda one: cancelled_by_anyio(one, one.part),
    "close in except": close_in_except,
    "close in finally": close_in_finally,
    "cancelled while closing": cancelled_while_closing,
    "client: block": clients_block,
    "client: exception": lambda one: clients_block(one, LookupError()),
    "client: cancellation": lambda one: cancelled(one, one.client),
    "client: anyio": lambda one: cancelled_by_anyio(one, one.client),
    "client: timeout of 2 s": client_with_timeout,
    "second": lambda one: second(one, one.part),
    "second, first cancelled": lambda one: second(one, one.part, cancels_first=True),
    "client second": lambda one: second(one, one.client),
    "client second, first cancelled": lambda one: second(one, one.client, cancels_first=True),
}

current: ContextVar[Pending] = ContextVar("current")


@pytest.fixture
def _separate_logs(monkeypatch):
    class Handler(logging.Handler):
        def emit(self, record):
            if record.name != "pegel.cluster" and "closing waits" not in record.msg:
                with suppress(LookupError):
                    current.get().levels.add(record.levelname.lower())

    monkeypatch.setattr(logging.getLogger("pegel"), "handlers", [Handler(logging.WARNING)])


async def carry_out(program, end):
    """Return what was raised, what was logged, and how long that took."""
    current.set(program)
    now = asyncio.get_running_loop().time
    began, raised = now(), "-"
    try:
        await end(program)
    except BaseException as error:
        raised = type(error).__name__
    return raised, ", ".join(sorted(program.levels)) or "-", program.duration(now() - began)


@pytest.mark.usefixtures("_separate_logs")
@pytest.mark.parametrize("brokers", ["answer", "dead"])
@pytest.mark.parametrize(
    "kind",
    marked([Record, RefusedRecord, Transaction, Commit, Job], pytest.mark.ci, except_for=[Record]),
)
@simulated
async def test_what_is_raised_logged_and_stored(site, kind, brokers):
    programs = [
        kind(site, f"t{number}", had_outage=brokers == "dead") for number in range(len(ENDS))
    ]
    for program in programs:
        config = {"max.message.bytes": 1000}
        await site.client.create_topic(program.name, partitions=1, replication=3, config=config)
    await asyncio.gather(*(program.prepare() for program in programs))
    if brokers == "dead":
        for node_id, node in site.cluster.nodes.items():
            await site.kill(node_id)
            site.cluster.scheduler.after(OUTAGE, node.release)
    is_back = asyncio.create_task(asyncio.sleep(OUTAGE + 10 if brokers == "dead" else 1))
    endings = await asyncio.gather(*map(carry_out, programs, ENDS.values()))
    await is_back
    results = await asyncio.gather(*(program.result() for program in programs))
    for program in programs:
        await program.client.close()

    rows = [[cell.strip() for cell in line.split("|")] for line in TABLE.read_text().splitlines()]
    expected = [row[2:] for row in rows if row[:2] == [kind.__name__, brokers]]
    seen = [[end, *how, result] for end, how, result in zip(ENDS, endings, results, strict=True)]
    assert seen == expected
