"""etcd3gw, an ordinary client of etcd's JSON gateway, unchanged and with a node instead of etcd."""

from __future__ import annotations

import asyncio
import base64
from collections.abc import Callable
from typing import Any

import pytest

import pegel
from dev.support.node import running_node
from pegel_controller.config.broker_keys import STANDARD_AUTHORIZER

etcd3gw = pytest.importorskip("etcd3gw")
ROOT = pegel.Scram512("root", "s")


def play(scene: Callable[[Any], None], *rights: tuple[str, str], **settings: object) -> None:
    """``scene`` gets a client, on a thread of its own. ``rights``: of alice, on names or keys."""

    async def main() -> None:
        async with running_node(pages=True, **settings) as node:
            assert node.node.addresses.http is not None
            assert node.node.addresses.client is not None
            if rights:
                bootstrap = "{}:{}".format(*node.node.addresses.client)
                async with pegel.AsyncClient(bootstrap, credentials=ROOT) as client:
                    for operation, name in rights:
                        await client.admin.allow("alice", operation, transaction=name)
            host, port = node.node.addresses.http
            await asyncio.to_thread(scene, etcd3gw.client(host=host, port=port, timeout=60))

    asyncio.run(main())


def test_values() -> None:
    def scene(client: Any) -> None:
        assert client.get("config/a") == []
        client.put("config/a", "1")
        client.put("config/b", "2")
        client.put("other", "3")
        assert client.get("config/a") == [b"1"]
        found = client.get_prefix("config/")
        assert [(value, about["key"]) for value, about in found] == [
            (b"1", b"config/a"),
            (b"2", b"config/b"),
        ]
        newest = client.get_all(sort_order="descend", sort_target="create")
        assert [value for value, _ in newest] == [b"3", b"2", b"1"]
        assert client.create("config/a", "4") is False
        assert client.create("config/c", "4") is True
        assert client.replace("config/a", "1", "5") is True
        assert client.replace("config/a", "1", "6") is False
        assert client.delete("config/a") is True
        assert client.delete("config/a") is False
        assert client.delete_prefix("config/") is True
        assert [value for value, _ in client.get_all()] == [b"3"]

    play(scene)


def test_locks_and_leases() -> None:
    def scene(client: Any) -> None:
        first, second = client.lock("nightly", ttl=60), client.lock("nightly", ttl=60)
        with first:
            assert first.is_acquired()
            assert second.acquire() is False
            assert first.refresh() == 60
        assert second.acquire() is True
        second.lease.revoke()
        assert not second.is_acquired()
        assert second.refresh() == -1
        lease = client.lease(ttl=100)
        client.put("host-1", "alive", lease=lease)
        assert 90 <= lease.ttl() <= 100
        assert lease.keys() == [b"host-1"]
        lease.revoke()
        assert client.get("host-1") == []
        assert lease.ttl() == -1

    play(scene)


def test_a_lock_that_other_clients_share() -> None:
    def scene(client: Any) -> None:
        lease = client.lease(ttl=30)
        name = base64.b64encode(b"nightly").decode()
        client.post(client.get_url("/lock/lock"), json={"name": name, "lease": lease.id})
        assert len(client.get_prefix("locks/nightly/")) == 1
        lease.revoke()
        assert not client.get_prefix("locks/nightly/")

    play(scene)


def test_watches() -> None:
    def scene(client: Any) -> None:
        client.put("config/a", "1")
        first = int(client.get("config/a", metadata=True)[0][1]["mod_revision"])
        events, cancel = client.watch_prefix("config/")
        client.put("other", "1")
        client.put("config/a", "2")
        client.delete("config/a")
        found = [next(events), next(events)]
        cancel()
        assert [e["kv"]["key"] for e in found] == [b"config/a"] * 2
        assert found[0]["kv"]["value"] == b"2"
        assert found[1]["type"] == "DELETE"
        again = client.watch_once("config/a", timeout=60, start_revision=first)
        assert again["kv"]["value"] == b"1"

    play(scene)


def test_users_have_their_own_rights() -> None:
    """Unlike for the other pages, they need not have the right to see the cluster."""

    def scene(client: Any) -> None:
        with pytest.raises(etcd3gw.exceptions.Etcd3Exception) as refused:
            client.put("orders/a", "1")
        assert "authentication is required" in refused.value.detail_text
        client.session.auth = ("alice", "secret")
        client.put("orders/a", "1")
        assert client.get("orders/a") == [b"1"]
        with pytest.raises(etcd3gw.exceptions.Etcd3Exception) as refused:
            client.put("other", "1")
        assert "lacks the right: Write on TransactionalId other" in refused.value.detail_text
        assert [value for value, _ in client.get_all()] == [b"1"]
        for path in ("leader", "observe"):
            with pytest.raises(etcd3gw.exceptions.Etcd3Exception) as refused:
                client.post(client.get_url(f"/election/{path}"), json={"name": "b3RoZXI="})
            assert "Describe on TransactionalId other" in refused.value.detail_text

    play(
        scene,
        ("write", "orders/*"),
        http_authentication="basic",
        users="alice:secret\nroot:s",
        super_users="User:root",
        authorizer_class_name=STANDARD_AUTHORIZER,
    )
