"""The live page's requests to read and change things."""

from __future__ import annotations

import base64
import json
from base64 import b64encode
from pathlib import Path
from typing import Any
from unittest.mock import ANY
from uuid import UUID

import pytest

from dev.support.certificates import NODE
from dev.support.disk_queue import LoopDiskQueues
from dev.support.node import NodeUnderTest, produce, records, running_node
from dev.support.schema_registry import schema_registry
from pegel import AsyncClient, Plain
from pegel.metrics.access import Access
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.network import RealNetwork
from pegel_addons.page.site.serve import new_page_server
from pegel_broker.config.node_config import ListenerConfig
from pegel_controller.config.broker_keys import STANDARD_AUTHORIZER
from tests.addons.locks.broker.state_requests import enter
from tests.broker.monitoring.http.page_requests import OWN, ask, get
from tests.client.schemas.written import ADDRESS, avro


async def post(node: NodeUnderTest, what: str, **about: object) -> Any:
    _, body = await ask(node, f"/page/api/{what}", OWN, json.dumps(about).encode())
    return json.loads(body)


def _client(node: NodeUnderTest) -> AsyncClient:
    assert node.node.addresses.client is not None
    host, port = node.node.addresses.client
    return AsyncClient(f"{host}:{port}")


def _places(page: Any) -> list[tuple[int, int]]:
    return [(r["partition"], r["offset"]) for r in page["records"]]


async def test_records_are_paged_in_both_directions_without_duplicates() -> None:
    async with running_node(pages=True) as node:
        await node.create("t", partitions=2)
        client = await node.connect()
        for partition in (0, 1):
            await produce(
                client, "t", records(*(b"%d" % n for n in range(30))), partition=partition
            )
        for at, ascending in (("newest", False), ("oldest", True)):
            seen: list[tuple[int, int]] = []
            cursor = ""
            while True:
                page = await get(node, "records", topic="t", at=at, limit=25, cursor=cursor)
                seen += _places(page)
                cursor = ",".join(f"{p}:{offset}" for p, offset in page["cursor"].items())
                if page["at_end"]:
                    break
            assert sorted(seen) == [(p, n) for p in (0, 1) for n in range(30)]
            offsets = [offset for p, offset in seen if p == 0]
            assert offsets == sorted(offsets, reverse=not ascending)
        page = await get(node, "records", topic="t", at="offset", value=28, partition=1)
        assert _places(page) == [(1, 28), (1, 29)]
        for began in ("2001-01-01T00:00Z", "1000000000", "1000000000000"):
            page = await get(node, "records", topic="t", at="time", value=began, partition=1)
            assert _places(page)[0] == (1, 0)
        page = await get(node, "records", topic="t", at="time", value="2999-01-01", partition=1)
        assert _places(page) == []
        page = await get(node, "records", topic="t", at="time", value=-1)
        assert page["error"].startswith("'-1' is not a time")
        page = await get(node, "records", topic="t", text="17")
        assert sorted(_places(page)) == [(0, 17), (1, 17)]
        assert page["scanned"] == 60
        assert page["ends"] == {"0": 30, "1": 30}


@pytest.mark.skipif(not Path("/proc/net/if_inet6").exists(), reason="needs IPv6 on Linux")
async def test_the_page_of_a_broker_with_an_ipv6_address() -> None:
    async with running_node(pages=True, host="::1") as node:
        assert node.node.addresses.client is not None
        assert node.node.addresses.client[0] == "::1"
        assert "problems" in await get(node, "health")


@pytest.mark.ci
async def test_a_search_reports_progress_and_misses_nothing() -> None:
    async with running_node(pages=True) as node:
        await node.create("t", partitions=2)
        async with _client(node) as client:
            values = [b'{"n":%d,"who":{"id":"%d"}}' % (n, n % 1_000) for n in range(60_000)]
            await client.send_many("t", values, partition=1)
            await client.send("t", b"last", key=b"k", partition=0)
        for wanted, count in (
            ({"field": "n=41"}, 1),
            ({"field": "who.id=7"}, 60),
            ({"key": "k"}, 1),
            ({"text": "none"}, 0),
        ):
            for at in ("newest", "oldest"):
                cursor, seen, read = "", 0, 0
                while True:
                    page = await get(node, "records", topic="t", at=at, cursor=cursor, **wanted)
                    seen, read = seen + len(page["records"]), read + page["scanned"]
                    assert read + page["left"] == 60_001
                    cursor = ",".join(f"{p}:{offset}" for p, offset in page["cursor"].items())
                    if page["at_end"]:
                        break
                assert (seen, read) == (count, 60_001)
        assert "PATH=VALUE" in (await get(node, "records", topic="t", field="n"))["error"]


async def test_a_long_value_can_be_downloaded() -> None:
    async with running_node(pages=True) as node:
        await node.create("t")
        async with _client(node) as client:
            await client.send("t", b"x" * 100_000)
        (record,) = (await get(node, "records", topic="t"))["records"]
        assert record["value"]["cut"]
        head, body = await ask(node, "/page/api/content?topic=t&partition=0&offset=0")
        assert 'filename="t-0-0.value"' in head
        assert body == b"x" * 100_000
        head, _ = await ask(node, "/page/api/content?topic=t&partition=0&offset=1")
        assert " 400" in head


async def test_partitions_without_a_committed_offset_are_counted_and_reset_too() -> None:
    async with running_node(pages=True) as node:
        await node.create("t", partitions=3)
        async with _client(node) as client:
            for partition in range(3):
                await client.send_many("t", [b"x"] * 10, partition=partition)
            async with client.consumer("t", group="g") as member:  # so the group reads all of t
                await member.wait_for_assignment(60)
            await client.admin.delete_group_offsets("g", [("t", 1), ("t", 2)])
            await client.admin.alter_group_offsets("g", {("t", 0): 4})  # type: ignore[dict-item]
        (found,) = (await get(node, "groups"))["groups"]
        assert (found["lag"], found["topics"]) == (26, ["t"])
        assert [p["lag"] for p in (await get(node, "group", group="g"))["partitions"]] == [
            6,
            10,
            10,
        ]
        plan = await post(node, "reset", group="g", to="latest", execute=True)
        assert [(o["before"], o["after"]) for o in plan["offsets"]] == [
            (4, 10),
            (None, 10),
            (None, 10),
        ]
        assert (await get(node, "groups"))["groups"][0]["lag"] == 0


async def test_only_committed_records_are_shown_and_found() -> None:
    async with running_node(pages=True) as node, _client(node) as client:
        await node.create("t")
        async with client.producer(transactional_id="shop") as producer:
            await producer.begin_transaction()
            await producer.send("t", b"aborted order")
            await client.send("t", b"plain order")
            page = await get(node, "records", topic="t")
            assert (_places(page), page["held_back"]) == ([], [0])
            await producer.abort_transaction()
        while (page := await get(node, "records", topic="t"))["held_back"]:
            pass  # the marker is on its way
        assert _places(page) == [(0, 1)]
        assert _places(await get(node, "records", topic="t", text="order")) == [(0, 1)]


async def test_a_record_is_produced_and_shown_as_typed() -> None:
    markup = "<script>alert(1)</script>"
    async with running_node(pages=True) as node:
        await node.create("t")
        told = await post(node, "produce", topic="t", key="k", value=markup, headers=[["h", "1"]])
        assert (told["partition"], told["offset"]) == (0, 0)
        await post(node, "produce", topic="t", key="k", value=None)
        async with _client(node) as client:
            await client.send("t", b"\x00\x00\x00\x00\x07rest")
            named = [("__value_schema_id", b"\1" + bytes(16))]
            await client.send("t", b"{}", headers=named)
        page = await get(node, "records", topic="t", at="oldest")
        first, tombstone, by_schema, by_header = page["records"]
        assert first["value"] == {"size": len(markup), "kind": "text", "text": markup}
        assert first["headers"] == [["h", {"size": 1, "kind": "text", "text": "1"}]]
        assert tombstone["value"] is None
        assert (by_schema["value"]["schema"], by_schema["value"]["kind"]) == (7, "hex")
        assert (by_header["value"]["schema"], by_header["value"]["kind"]) == (
            str(UUID(int=0)),
            "json",
        )
        assert "missing" in (await post(node, "produce", topic="t"))["error"]


async def test_records_written_with_a_schema_registry_are_decoded() -> None:
    with schema_registry() as registry:
        data = avro(registry, ADDRESS, {"city": "Köln"})
        registry.proof = f"Basic {b64encode(b'pegel:a secret').decode()}"

        settings = {
            "schema_registry_url": registry.url,
            "schema_registry_basic_auth_user_info": "pegel:a secret",
        }
        async with running_node(pages=True, **settings) as node:
            await node.create("t")
            async with _client(node) as client:
                await client.send("t", data, key=b"\0\0\0\0\x09unknown")
            (record,) = (await get(node, "records", topic="t", at="oldest"))["records"]
            assert record["value"] == {
                "size": len(data),
                "schema": 1,
                "name": "shop.Address",
                "remark": "",
                "kind": "json",
                "text": '{"city": "Köln"}',
            }
            assert (record["key"]["schema"], record["key"]["kind"]) == (9, "hex")
            assert "no such schema" in record["key"]["remark"]


async def test_a_search_fails_if_it_cannot_decode_what_it_searches() -> None:
    with schema_registry() as registry:
        data = avro(registry, ADDRESS, {"city": "Bonn"})
        registry.is_away = True

        async with running_node(pages=True, schema_registry_url=registry.url) as node:
            await node.create("t")
            async with _client(node) as client:
                await client.send("t", data, key=b"k")
            page = await get(node, "records", topic="t", field="city=Bonn")
            assert page["error"].startswith("not everything can be searched: ")
            assert _places(await get(node, "records", topic="t", key="k")) == [(0, 0)]


async def test_records_of_internal_topics_are_not_decoded_with_schemas() -> None:
    async with running_node(pages=True) as node:
        await node.create("t")
        async with _client(node) as client:
            await client.admin.alter_group_offsets("g", {("t", 0): 0})  # type: ignore[dict-item]
        found = (await get(node, "records", topic="__consumer_offsets"))["records"]
        assert found
        assert all("schema" not in record["key"] for record in found)


async def test_an_offset_reset_has_a_preview() -> None:
    async with running_node(pages=True) as node:
        await node.create("t")
        async with _client(node) as client:
            await client.send_many("t", [b"x"] * 10)
            await client.admin.alter_group_offsets("g", {("t", 0): 4})  # type: ignore[dict-item]
            plan = await post(node, "reset", group="g", to="latest")
            assert plan["offsets"] == [{"topic": "t", "partition": 0, "before": 4, "after": 10}]
            assert (await get(node, "group", group="g"))["partitions"][0]["lag"] == 6
            assert (await post(node, "reset", group="g", to="shift", value=-3, execute=True))[
                "executed"
            ]
            (found,) = (await get(node, "group", group="g"))["partitions"]
            assert (found["committed"], found["lag"]) == (1, 9)
            confirmed = {"group": "g", "to": "shift", "value": 2, "execute": True}
            for _ in range(2):
                done = await post(node, "reset", **confirmed, offsets=[["t-0", "3"]])
                assert done["offsets"][0]["after"] == 3
            refused = await post(node, "reset", **confirmed, offsets=[["other-0", "3"]])
            assert "preview the reset again" in refused["error"]
        assert [g["group"] for g in (await get(node, "groups"))["groups"]] == ["g"]
        assert "no offsets" in (await post(node, "reset", group="other", to="latest"))["error"]


async def test_changes_have_a_preview() -> None:
    async with running_node(pages=True) as node:

        async def change(what: str, **about: object) -> list[Any]:
            """Returns the preview, which is the same as the result."""
            planned, done = [await post(node, what, **about, execute=do) for do in (False, True)]
            assert (planned["executed"], done["executed"]) == (False, True)
            assert planned["lines"] == done["lines"]
            return list(done["lines"])

        settings = [["retention.ms", "1000000"]]
        await change("create_topic", topic="t", partitions=2, replicas=1, settings=settings)
        assert (await change("alter_topic", topic="t", name="retention.ms", value="2000000")) == [
            ["retention.ms", "1000000", "2000000"],
            ["records are deleted after", None, "2000 s"],
            ["deletes", None, "no records"],
        ]
        refused = await post(node, "alter_topic", topic="t", name="retention.ms", value="2d")
        assert refused["error"] == "retention.ms takes a plain whole number: write 172800000"
        assert (await change("alter_broker", broker=1, name="log.retention.ms", value="9")) == [
            ["log.retention.ms", None, "9"],
            ["records are deleted after", None, "0.009 s"],
            ["deletes", None, "no records"],
        ]
        told = (await get(node, "broker_settings", broker=1))["settings"]
        (changed,) = [one for one in told if one["name"] == "log.retention.ms"]
        assert (changed["value"], changed["own"]) == ("9", True)
        unset = next(one for one in told if one["name"] == "log.retention.minutes")
        assert (unset["value"], unset["secret"], unset["read_only"]) == (None, False, True)
        assert not changed["read_only"]
        async with _client(node) as client:
            await client.send_many("t", [b"x"] * 10, partition=1)
            await client.admin.alter_group_offsets("g", {("t", 0): 3})  # type: ignore[dict-item]
            assert await change("forget_topic", group="g", topic="t") == [["t-0", "3", None]]
            await client.admin.alter_group_offsets("g", {("t", 0): 0})  # type: ignore[dict-item]
            assert await change("empty_topic", topic="t") == [[ANY, "10", "0"]]
            assert await change("delete_group", group="g") == [
                ["group", "g", None],
                ["offsets", "1", None],
            ]
            planned = await post(node, "grow_topic", topic="t", partitions=5)
            assert planned["lines"][0] == ["partitions", "2", "5"]
            assert (await post(node, "grow_topic", topic="t", partitions=5, execute=True))[
                "executed"
            ]
            refused = await post(node, "grow_topic", topic="t", partitions=5)
            assert refused["error"] == "t has 5 partitions, and that number can only be increased"
            await client.admin.set_quota({"producer_byte_rate": 1000.0}, user="alice")
            assert (await get(node, "quotas"))["quotas"][0]["user"] == "alice"
            assert await change("delete_topic", topic="t") == [
                ["topic", "t", None],
                [ANY, "0", None],
            ]
            assert "t" not in {topic.name for topic in await client.admin.list_topics()}


async def test_the_state_of_the_cluster() -> None:
    async with running_node(pages=True) as node:
        await node.create("t")
        assert (await get(node, "health"))["health"] == "healthy"
        found = await get(node, "cluster")
        assert [v["node_id"] for v in found["quorum"]["voters"]] == [1]
        assert found["moves"] == []
        assert found["disks"][0]["broker"] == 1
        settings = (await get(node, "settings", topic="t"))["settings"]
        assert {s["name"]: s["about"] for s in settings}["retention.ms"].startswith("How long")


async def test_visitors_with_read_only_access_change_nothing() -> None:
    async with running_node(pages=True, page_access="look") as node:
        await node.create("t")
        assert "page.access" in (await get(node, "records", topic="t"))["error"]
        assert "page.access" in (await post(node, "produce", topic="t", value="x"))["error"]
        assert (await get(node, "health"))["health"] == "healthy"


async def test_with_authentication_users_read_with_their_own_rights() -> None:
    async with running_node(users="alice:secret", http_authentication="basic") as node:
        shown = base64.b64encode(b"alice:secret").decode()
        headers = f"authorization: Basic {shown}\r\n"
        assert (await get(node, "groups", headers))["groups"] == []
        assert (await ask(node, "/page/api/groups"))[1] != b""
        assert " 401" in (await ask(node, "/page/api/groups"))[0]


async def test_reading_an_empty_topic_requires_read_rights() -> None:
    async with running_node(
        users="admin:s\nalice:s",
        http_authentication="basic",
        super_users="User:admin",
        authorizer_class_name=STANDARD_AUTHORIZER,
    ) as node:
        shown = base64.b64encode(b"alice:s").decode()
        headers = f"authorization: Basic {shown}\r\n"
        host, port = node.node.addresses.client or ("", 0)
        async with AsyncClient(f"{host}:{port}", credentials=Plain("admin", "s")) as admin:
            await admin.create_topic("t", partitions=1, replication=1)
            await admin.admin.allow("alice", "describe", cluster=True)
            await admin.admin.allow("alice", "describe", topic="t")
            error = (await get(node, "records", headers, topic="t"))["error"]
            assert 'this user lacks the right "read"' in error
            await admin.admin.allow("alice", "read", topic="t")
            assert (await get(node, "records", headers, topic="t"))["records"] == []


async def test_with_authentication_a_page_without_logins_says_how_to_enable_them() -> None:
    async with running_node(users="alice:secret", http_authentication="none") as node:
        assert "http.authentication" in (await get(node, "groups"))["error"]
        assert "error" not in await get(node, "health")


async def test_a_standalone_page_only_reads_and_only_at_its_secret_address() -> None:
    async with running_node() as node:
        await node.create("t")
        server, site = new_page_server(
            lambda: _client(node),
            Access.READ,
            RealClock(),
            RealNetwork(),
            LoopDiskQueues(),
            secret="key",
        )
        node.node.addresses.http = await server.start("127.0.0.1", 0)
        try:
            _, told = await ask(node, "/key/page/api/records?topic=t")
            assert json.loads(told)["records"] == []
            _, told = await ask(node, "/key/page/api/produce", OWN, b'{"topic":"t","value":"x"}')
            assert "page.access" in json.loads(told)["error"]
            assert "location: key/" in (await ask(node, "/key"))[0]
            for prefix in "", "/", "/ke", "/keys", "/%ff", "/page/../key":
                for path in "/", "/page/api/records?topic=t", "/page/api/live":
                    assert " 403" in (await ask(node, prefix + path))[0]
        finally:
            await site.close()
            await server.close()


async def test_the_page_does_not_bypass_client_certificates() -> None:
    async with running_node(
        further=(ListenerConfig("OUT", "SSL", ("127.0.0.1", 0)),),
        certificate=NODE,
        only_tls=False,
        http_authentication="none",
        listener_name_out_ssl_client_auth="required",
    ) as node:
        await node.create("t")
        head, told = await ask(node, "/page/api/records?topic=t")
        assert " 403" in head
        assert "requires authentication" in json.loads(told)["error"]


async def test_who_has_a_lock_and_who_waits() -> None:
    async with running_node(pages=True) as node:
        assert (await get(node, "locks"))["locks"] == []
        client = await node.connect()
        first, token = await enter(client, "a/b")
        await enter(client, "a/b")
        (lock,) = (await get(node, "locks"))["locks"]
        assert (lock["name"], lock["election"], lock["more"]) == ("a/b", False, 0)
        assert lock["owner"].pop("since_ms") > 0
        assert lock["owner"] == {"session": f"{first:x}", "name": "host-1", "token": str(token)}
        assert [place["name"] for place in lock["waiting"]] == ["host-1"]
