"""etcd's JSON interface as its documentation shows it, over plain HTTP."""

from __future__ import annotations

import asyncio
import base64
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from dev.support.node import NodeUnderTest, running_node
from pegel.metrics import http
from pegel.protocol.messages.state_transaction import (
    StateOperation,
    StateTransactionRequest,
    StateTransactionResponse,
)
from pegel.protocol.shared_state import OperationKind, SessionRequestKind
from pegel_addons.locks.broker.etcd import queue
from pegel_addons.locks.broker.etcd.caller import Caller
from pegel_addons.locks.broker.etcd.errors import Code, EtcdError
from pegel_addons.locks.broker.etcd.writing import written
from tests.broker.network.quota_requests import limit


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def text(data: str) -> str:
    return base64.b64decode(data).decode()


class Call:
    """One request; ``line`` is the next document of its response."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer
        self.status = 0
        self._chunked = False
        self._length = 0

    async def head(self) -> int:
        head = (await self._reader.readuntil(b"\r\n\r\n")).decode().lower()
        self.status = int(head.split()[1])
        self._chunked = "transfer-encoding: chunked" in head
        for line in head.splitlines():
            if line.startswith("content-length:"):
                self._length = int(line.partition(":")[2])
        return self.status

    async def line(self) -> Any:
        if not self.status:
            await self.head()
        if not self._chunked:
            return json.loads(await self._reader.readexactly(self._length))
        size = int(await self._reader.readline(), 16)
        return json.loads((await self._reader.readexactly(size + 2))[:size]) if size else None

    def hang_up(self) -> None:
        self._writer.close()


class Etcd:
    def __init__(self, node: NodeUnderTest) -> None:
        assert node.node.addresses.http is not None
        self._address = node.node.addresses.http
        self.node = node

    async def begin(self, path: str, more: str = "", **body: object) -> Call:
        reader, writer = await asyncio.open_connection(*self._address)
        data = json.dumps(body).encode()
        writer.write(
            f"POST /v3/{path} HTTP/1.1\r\nhost: x\r\n{more}"
            f"content-length: {len(data)}\r\n\r\n".encode()
            + data
        )
        return Call(reader, writer)

    async def ask(self, path: str, more: str = "", **body: object) -> Any:
        call = await self.begin(path, more, **body)
        found = await call.line()
        call.hang_up()
        return found

    async def lease(self, seconds: int = 600) -> str:
        granted = await self.ask("lease/grant", TTL=str(seconds))
        assert granted["TTL"] == str(seconds)
        found: str = granted["ID"]
        return found

    async def keys(self, prefix: str) -> list[str]:
        end = prefix[:-1] + chr(ord(prefix[-1]) + 1)
        found = await self.ask("kv/range", key=b64(prefix), range_end=b64(end), keysOnly=True)
        return [text(kv["key"]) for kv in found.get("kvs", ())]

    async def until_waiting(self, prefix: str, count: int) -> None:
        while len(await self.keys(prefix)) != count:
            await asyncio.sleep(0)


@asynccontextmanager
async def running_gateway(**settings: object) -> AsyncIterator[Etcd]:
    async with running_node(pages=True, **settings) as node:
        async with asyncio.timeout(60):
            yield Etcd(node)


async def test_a_lock_goes_to_whoever_waits_longest_and_is_still_there() -> None:
    async with running_gateway() as etcd:
        first, second, third = [await etcd.lease() for _ in range(3)]
        held = await etcd.ask("lock/lock", name=b64("a/b"), lease=first)
        again = await etcd.ask("lock/lock", name=b64("a/b"), lease=first)
        assert again["key"] == held["key"]
        impatient = await etcd.begin("lock/lock", name=b64("a/b"), lease=second)
        await etcd.until_waiting("locks/", 2)
        patient = await etcd.begin("lock/lock", name=b64("a/b"), lease=third)
        await etcd.until_waiting("locks/", 3)
        impatient.hang_up()
        await etcd.until_waiting("locks/", 2)
        await etcd.ask("lock/unlock", key=held["key"])
        own = (await patient.line())["key"]
        assert [own] == [b64(key) for key in await etcd.keys("locks/")]
        (entry,) = (await etcd.ask("kv/range", key=own))["kvs"]
        assert entry["lease"] == third


async def test_a_client_that_is_gone_before_it_has_joined_leaves_the_queue(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    transact = Caller.transact

    async def without_response(self: Caller, *asked: StateOperation, **more: object) -> Any:
        response = await transact(self, *asked, **more)
        if any(each.kind == OperationKind.PUT for each in asked):
            await asyncio.Event().wait()
        return response

    monkeypatch.setattr(Caller, "transact", without_response)

    async with running_gateway() as etcd:
        call = await etcd.begin("lock/lock", name=b64("a"), lease=await etcd.lease())
        await etcd.until_waiting("locks/", 1)
        call.hang_up()
        await etcd.until_waiting("locks/", 0)


async def test_who_waits_without_a_lease_stays_in_the_queue_while_controllers_do_not_answer(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    session, refused = Caller.session, asyncio.Event()

    async def without_renewals(self: Caller, kind: int, **more: object) -> Any:
        if kind == SessionRequestKind.RENEW:
            refused.set()
            raise EtcdError(Code.UNAVAILABLE, "no leader")
        return await session(self, kind, **more)

    monkeypatch.setattr(Caller, "session", without_renewals)
    monkeypatch.setattr(queue, "_WAIT_MS", 1)

    async with running_gateway() as etcd:
        held = await etcd.ask("lock/lock", name=b64("a"), lease=await etcd.lease())
        waiting = await etcd.begin("lock/lock", name=b64("a"))
        await refused.wait()
        await etcd.ask("lock/unlock", key=held["key"])
        assert [(await waiting.line())["key"]] == [b64(key) for key in await etcd.keys("locks/")]


async def test_a_lease_that_ends_while_its_owner_waits() -> None:
    async with running_gateway() as etcd:
        first, second = await etcd.lease(), await etcd.lease()
        await etcd.ask("lock/lock", name=b64("a"), lease=first)
        waiting = await etcd.begin("lock/lock", name=b64("a"), lease=second)
        await etcd.until_waiting("locks/", 2)
        await etcd.ask("lease/revoke", ID=second)
        error = await waiting.line()
        assert (waiting.status, error["code"]) == (404, 5)
        assert error["message"] == "etcdserver: requested lease not found"


async def test_a_lock_without_a_lease_is_held_for_a_minute() -> None:
    async with running_gateway() as etcd:
        held = await etcd.ask("lock/lock", name=b64("a"))
        (entry,) = (await etcd.ask("kv/range", key=held["key"]))["kvs"]
        found = await etcd.ask("lease/timetolive", ID=entry["lease"], keys=True)
        assert (found["grantedTTL"], found["keys"]) == ("60", [held["key"]])


async def test_elections() -> None:
    async with running_gateway() as etcd:
        name = b64("scheduler")
        missing = await etcd.ask("election/leader", name=name)
        assert missing["message"] == "election: no leader"
        news = await etcd.begin("election/observe", name=name)
        await news.head()
        first, second = await etcd.lease(), await etcd.lease()
        won = await etcd.ask("election/campaign", name=name, lease=first, value=b64("one"))
        leader = won["leader"]
        assert (leader["name"], leader["lease"]) == (name, first)
        assert (await news.line())["result"]["kv"]["value"] == b64("one")
        successor = await etcd.begin("election/campaign", name=name, lease=second, value=b64("two"))
        await etcd.until_waiting("elections/", 2)
        await etcd.ask("election/proclaim", leader=leader, value=b64("uno"))
        assert (await news.line())["result"]["kv"]["value"] == b64("uno")
        await etcd.ask("election/resign", leader=leader)
        assert int((await successor.line())["leader"]["rev"]) > int(leader["rev"])
        assert (await news.line())["result"]["kv"]["value"] == b64("two")
        assert (await etcd.ask("election/leader", name=name))["kv"]["value"] == b64("two")
        late = await etcd.ask("election/proclaim", leader=leader, value=b64("late"))
        assert late["message"] == "election: not leader"


async def test_reads_of_a_revision_return_that_one_or_nothing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with running_gateway() as etcd:
        put = {"key": b64("a"), "value": b64("1")}
        revision = (await etcd.ask("kv/put", **put))["header"]["revision"]
        found = await etcd.ask("kv/range", key=b64("a"), revision=revision)
        assert found["kvs"][0]["value"] == b64("1")
        transact = Caller.transact

        async def after_another(self: Caller, *asked: StateOperation, **more: object) -> Any:
            monkeypatch.undo()
            await etcd.ask("kv/put", key=b64("a"), value=b64("2"))
            return await transact(self, *asked, **more)

        monkeypatch.setattr(Caller, "transact", after_another)
        late = await etcd.ask("kv/range", key=b64("a"), revision=revision)
        assert "has been compacted" in late["message"]


async def test_a_stream_survives_silent_controllers_and_ends_with_other_errors(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    transact = Caller.transact
    errors: list[Exception] = []

    async def failing(self: Caller, *asked: StateOperation, **more: object) -> Any:
        if errors:
            raise errors.pop()
        return await transact(self, *asked, **more)

    monkeypatch.setattr(Caller, "transact", failing)

    async with running_gateway() as etcd:
        name = b64("scheduler")
        news = await etcd.begin("election/observe", name=name)
        await news.head()
        won = await etcd.ask("election/campaign", name=name, value=b64("one"))
        assert (await news.line())["result"]["kv"]["value"] == b64("one")
        key = text(won["leader"]["key"])
        put = StateOperation(kind=OperationKind.PUT, key=key, value=b"two")
        change = StateTransactionRequest(success=[put])
        client = await etcd.node.connect()
        errors.append(EtcdError(Code.UNAVAILABLE, "no leader"))
        await client.ask(change, 0, StateTransactionResponse)
        assert (await news.line())["result"]["kv"]["value"] == b64("two")
        errors.append(RuntimeError("a fault"))
        await client.ask(change, 0, StateTransactionResponse)
        assert await news.line() is None


async def test_watches_start_anywhere_and_leave_out_what_is_not_wanted() -> None:
    async with running_gateway() as etcd:
        first = (await etcd.ask("kv/put", key=b64("a"), value=b64("1")))["header"]["revision"]
        await etcd.ask("kv/put", key=b64("a"), value=b64("2"))
        await etcd.ask("kv/deleterange", key=b64("a"))
        wanted = {"key": b64("a"), "start_revision": first, "filters": ["NOPUT"], "prev_kv": True}
        call = await etcd.begin("watch", create_request=wanted)
        assert (await call.line())["result"]["created"] is True
        (event,) = (await call.line())["result"]["events"]
        assert (event["type"], event["prev_kv"]["value"]) == ("DELETE", b64("2"))
        early = await etcd.begin("watch", create_request={"key": b64("a"), "start_revision": 1})
        assert (await early.line())["result"]["created"] is True
        assert (await early.line())["result"]["events"]


@pytest.mark.parametrize(
    ("path", "body", "status", "message"),
    [
        ("kv/range", {}, 400, "etcdserver: key is not provided"),
        ("kv/range", {"key": "?"}, 400, "key is not base64"),
        ("kv/range", {"key": "/w=="}, 400, "has to be text in UTF-8, sent in base64"),
        ("kv/range", {"key": b64("a"), "limit": "x"}, 400, "limit is not a number"),
        ("kv/range", {"key": b64("a"), "revision": 2**53}, 400, "is a future revision"),
        ("kv/put", {"key": b64("a"), "ignore_value": True}, 501, "ignore_value is not supported"),
        ("kv/put", {"key": b64("a"), "lease": 5}, 404, "requested lease not found"),
        ("kv/txn", {"success": [{"request_txn": {"success": []}}]}, 501, "success.request_txn"),
        ("kv/txn", {"success": [{}]}, 400, "is empty"),
        ("kv/compaction", {"revision": 1}, 501, "there is no POST /v3/kv/compaction"),
        ("kv/txn", {"compare": [{"key": b64("a")}] * 129}, 400, "compare has more than 128 items"),
        ("kv/txn", {f"a{n}": 0 for n in range(129)}, 400, "the body has more than 128 fields"),
        ("kv/put", {"key": b64("a"), "value": "A" * 2**17}, 400, "at most 131,072 bytes"),
        ("lease/grant", {"TTL": 10**6}, 400, "the TTL of a lease must be at most 86,400 s"),
        ("lease/revoke", {"ID": 5}, 404, "requested lease not found"),
    ],
)
async def test_refusals(path: str, body: dict[str, object], status: int, message: str) -> None:
    async with running_gateway() as etcd:
        call = await etcd.begin(path, **body)
        error = await call.line()
        assert call.status == status, error
        assert message in error["message"]
        assert error["error"] == error["message"]


async def test_leases_with_unusual_ids_and_times_are_treated_as_in_etcd() -> None:
    async with running_gateway() as etcd:
        await etcd.ask("lease/grant", ID=7, TTL=600)
        await etcd.ask("kv/put", key=b64("a"), lease=7)
        none = await etcd.ask("lease/timetolive", ID=0, keys=True)
        assert (none.keys(), none["TTL"]) == ({"header", "TTL"}, "-1")
        again = await etcd.ask("lease/grant", ID=7, TTL=600)
        assert (again["code"], again["error"]) == (9, "etcdserver: lease already exists")
        assert (await etcd.ask("lease/grant", TTL=0))["TTL"] == "1"


async def test_a_zero_in_quotes_means_the_same_as_no_field() -> None:
    async with running_gateway() as etcd:
        found = await etcd.ask(
            "kv/txn",
            compare=[{"key": b64("a"), "target": "CREATE", "version": "0"}],
            success=[{"request_range": {"key": b64("a"), "revision": "0"}}],
        )
        assert found["succeeded"]
        assert list(found["responses"][0]) == ["response_range"]


async def test_each_response_of_a_transaction_has_its_revision() -> None:
    async with running_gateway() as etcd:
        found = await etcd.ask("kv/txn", success=[{"request_put": {"key": b64("a")}}])
        header = {"revision": found["header"]["revision"]}
        assert found["responses"] == [{"response_put": {"header": header}}]


async def test_the_requests_with_which_patroni_starts() -> None:
    async with running_gateway() as etcd:
        assert etcd.node.node.addresses.http is not None
        reader, writer = await asyncio.open_connection(*etcd.node.node.addresses.http)
        writer.write(b"GET /version HTTP/1.1\r\nhost: x\r\ncontent-length: 2\r\n\r\n{}")
        assert "etcdcluster" in await Call(reader, writer).line()
        writer.close()
        (member,) = (await etcd.ask("cluster/member/list"))["members"]
        assert member["clientURLs"] == ["http://x"]


async def test_web_sites_cannot_use_it() -> None:
    async with running_gateway() as etcd:
        error = await etcd.ask("kv/put", "origin: http://x\r\n", key=b64("a"), value="")
        assert "not for pages in a browser" in error["message"]


@pytest.mark.parametrize(
    "settings", [{"page_access": "read"}, {"users": "alice:a", "http_authentication": "none"}]
)
async def test_strangers_may_do_no_more_than_on_the_page(settings: dict[str, str]) -> None:
    async with running_gateway(**settings) as etcd:
        call = await etcd.begin("kv/put", key=b64("a"))
        error = await call.line()
        assert call.status == 403
        assert "http.authentication" in error["message"]
        call = await etcd.begin("kv/range", key=b64("a"))
        assert await call.head() == (403 if "users" in settings else 200)


async def test_those_who_wait_are_not_in_the_way(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(http, "MAX_CONNECTIONS", 3)
    monkeypatch.setattr(http, "MAX_API_REQUESTS", 8)

    async with running_gateway() as etcd:
        watches = [await etcd.begin("watch", create_request={"key": b64("a")}) for _ in range(8)]
        for call in watches:
            assert (await call.line())["result"]["created"]
        refused = await etcd.begin("kv/put", key=b64("a"))
        assert await refused.head() == 503
        watches.pop().hang_up()
        status = 0
        while status != 200:
            call = await etcd.begin("kv/range", key=b64("a"))
            status = await call.head()
            call.hang_up()


async def test_many_may_connect_before_any_of_them_asks_but_few_send_long_requests(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(http, "MAX_CONNECTIONS", 2)
    head = b"POST /v3/kv/range HTTP/1.1\r\nhost: localhost\r\ncontent-length: %d\r\n\r\n"

    async with running_gateway() as etcd:
        streams = [await asyncio.open_connection(*etcd._address) for _ in range(20)]
        body = json.dumps({"key": b64("a")}).encode()
        for _, writer in streams:
            writer.write(head % len(body) + body)
        calls = [Call(*stream) for stream in streams]
        for call in calls:
            await call.line()
        assert {call.status for call in calls} == {200}
        for _, writer in streams[:3]:
            writer.write(head % 100_000 + b" " * 20_000)
        heads = [asyncio.create_task(call.head()) for call in calls[:3]]
        done, waiting = await asyncio.wait(heads, return_when=asyncio.FIRST_COMPLETED)
        assert [task.result() for task in done] == [503]
        for task in waiting:
            task.cancel()
        for call in calls:
            call.hang_up()


async def test_quotas_delay_responses() -> None:
    async with running_node(pages=True) as node:
        await limit(node, "request_percentage", 1e-9, client_id="http")
        assert node.node.broker is not None
        counters = node.node.broker.quotas.counters["request_percentage"]
        assert counters.requests == 0
        await Etcd(node).ask("kv/put", key=b64("a"))
        assert counters.requests > 0


async def test_large_responses_are_the_same_and_give_others_a_turn() -> None:
    turns = 0
    entries = [{"key": f"k{n}", "value": None, "more": {"a": [n, "x"]}} for n in range(500)]
    document = {"header": {}, "kvs": entries, "none": [], "more": True}
    writing = asyncio.create_task(written({**document, "kvs": iter(entries)}))
    while not writing.done():
        turns += 1
        await asyncio.sleep(0)
    assert json.loads(await writing) == document
    assert turns > 10


async def test_a_response_that_is_too_large_is_not_worth_a_retry(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("pegel_addons.locks.broker.etcd.kv.RESPONSE_MAX", 100)
    async with running_gateway() as etcd:
        await etcd.ask("kv/put", key=b64("a"), value=b64("x" * 100))
        call = await etcd.begin("kv/range", key=b64("a"))
        assert await call.head() == 400
        assert "set limit or keys_only" in (await call.line())["message"]
        call.hang_up()
