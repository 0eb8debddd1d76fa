"""Nodes authenticate with a secret that is never sent."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import cast

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dev.support.world import real_world
from pegel_controller.rpc.framing import RpcConnection, RpcError, RpcRefusedError
from pegel_controller.rpc.hello import (
    CALLER,
    HELLO,
    ROLE_BROKER,
    ROLE_CONTROLLER,
    HelloRequest,
    HelloResponse,
    RpcStrangerError,
    open_rpc,
)
from pegel_controller.rpc.proof import (
    PROVE,
    SECRET_LENGTH_MIN,
    NodeSecrets,
    ProveRequest,
    Question,
    parse_secrets,
)
from pegel_controller.rpc.server import RpcServer, RpcService
from tests.controller.node.secret_owner import Owner

OLD, NEW = b"the old secret of the nodes", b"the new secret of the nodes"


class Service:
    node_id = 3

    def __init__(self) -> None:
        self.raft: list[bytes] = []

    def greet(self, hello: HelloRequest) -> HelloResponse:
        return HelloResponse(self.node_id, "cluster", active=True)

    def on_raft_message(self, peer_id: int, payload: bytes, log_id: str) -> None:
        self.raft.append(payload)

    def on_peer_closed(self, *_: object) -> None: ...


def secrets(*known: bytes, required: bool = True) -> NodeSecrets | None:
    nonces = iter(range(1, 1000))
    return NodeSecrets(known, required, lambda: b"%032d" % next(nonces)) if known else None


@pytest.mark.parametrize(
    ("client", "server", "fails"),
    [
        (secrets(OLD), secrets(OLD), None),
        (secrets(), secrets(), None),
        # While one secret replaces another.
        (secrets(OLD), secrets(NEW, OLD), None),
        (secrets(NEW, OLD), secrets(OLD, NEW), None),
        # While not every node has one, or the same.
        (secrets(), secrets(OLD, required=False), None),
        (secrets(OLD, required=False), secrets(), None),
        (secrets(OLD, required=False), secrets(NEW, required=False), None),
        (secrets(OLD, required=False), secrets(OLD), None),
        (secrets(OLD), secrets(OLD, required=False), None),
        (secrets(), secrets(OLD), "has no secret: give it the node.secret.file"),
        (secrets(OLD), secrets(), "has no secret"),
        (secrets(OLD), secrets(NEW), "has another secret"),
        (secrets(OLD, required=False), secrets(NEW), "has no secret"),
    ],
)
async def test_which_secrets_are_accepted(
    client: NodeSecrets | None, server: NodeSecrets | None, fails: str | None
) -> None:
    world = real_world(1)
    listening = RpcServer(world, cast("RpcService", Service()), secrets=server)
    address = await listening.start("127.0.0.1", 0)
    hello = HelloRequest(1, ROLE_BROKER, "cluster")
    try:
        if fails is None:
            _, told = await open_rpc(world.network, Owner(), address, hello, client)
            assert told.active
            assert listening.connected_brokers() == {1}
            return
        with pytest.raises((RpcStrangerError, RpcRefusedError), match=fails):
            await open_rpc(world.network, Owner(), address, hello, client)
        assert server is None or not listening.connected_brokers()
    finally:
        await listening.close()


async def test_nothing_is_served_before_authentication() -> None:
    world, service = real_world(1), Service()
    server = RpcServer(world, cast("RpcService", service), secrets=secrets(OLD))
    address = await server.start("127.0.0.1", 0)
    connection = RpcConnection(Owner())
    await world.network.connect(lambda: connection, *address)

    async def ask(method: str, body: object) -> HelloResponse:
        return HelloResponse.from_wire(await connection.call(method, body))

    hello = HelloRequest(2, ROLE_CONTROLLER, "cluster", b"nonce")
    asked = await ask(HELLO, hello.to_wire())
    assert (asked.nonce != b"", asked.cluster_id) == (True, "")
    question = Question(2, ROLE_CONTROLLER, 3, b"nonce", asked.nonce)
    with pytest.raises(RpcRefusedError, match="the first message must be hello"):
        await connection.call("status", [])
    # The proof of the other end is not valid for us, nor is that of another node.
    for proof in (*asked.proofs, question.proof(NEW, CALLER), b""):
        with pytest.raises(RpcError, match="another secret"):
            await ask(PROVE, ProveRequest(proof).to_wire())
        asked = await ask(HELLO, hello.to_wire())
    question = replace(question, server_nonce=asked.nonce)
    right = ProveRequest(question.proof(OLD, CALLER)).to_wire()
    assert (await ask(PROVE, right)).active
    with pytest.raises(RpcRefusedError, match="not requested"):
        await ask(PROVE, right)
    connection.push("raft", [b"vote"])
    while not service.raft:
        await asyncio.sleep(0)
    connection.drop("done")
    stranger = RpcConnection(Owner())
    await world.network.connect(lambda: stranger, *address)
    stranger.push("raft", [b"command"])
    while not stranger.closed:
        await asyncio.sleep(0)
    assert service.raft == [b"vote"]
    await server.close()


async def test_connections_that_used_a_removed_secret_are_closed() -> None:
    world, known = real_world(1), secrets(NEW, OLD)
    assert known is not None
    server = RpcServer(world, cast("RpcService", Service()), secrets=known)
    address = await server.start("127.0.0.1", 0)
    hello = HelloRequest(1, ROLE_BROKER, "cluster")
    old, _ = await open_rpc(world.network, Owner(), address, hello, secrets(OLD))
    new, _ = await open_rpc(world.network, Owner(), address, hello, secrets(NEW))
    known.known = (NEW,)
    server.on_secrets_changed()
    while not old.closed:
        await asyncio.sleep(0)
    assert not new.closed
    await server.close()


async def test_a_node_hangs_up_on_a_controller_whose_secret_it_has_removed() -> None:
    world, known = real_world(1), secrets(NEW, OLD)
    assert known is not None
    servers = [
        RpcServer(world, cast("RpcService", Service()), secrets=secrets(one)) for one in (OLD, NEW)
    ]
    hello, opened = HelloRequest(1, ROLE_BROKER, "cluster"), []
    for server in servers:
        address = await server.start("127.0.0.1", 0)
        opened.append((await open_rpc(world.network, Owner(), address, hello, known))[0])
    known.replace((NEW,))
    while not opened[0].closed:
        await asyncio.sleep(0)
    assert not opened[1].closed
    for server in servers:
        await server.close()


def test_files_of_secrets() -> None:
    text = f"# the new one first\r\n  {'n' * 16}\n\n{'o' * 20}\r\n"
    assert parse_secrets(text) == (b"n" * 16, b"o" * 20)
    for wrong, words in (("", "contains no secret"), ("short", "line 1 has fewer than 16")):
        with pytest.raises(ValueError, match=words):
            parse_secrets(wrong)


@given(st.text())
def test_any_file_has_secrets_or_is_refused_without_telling_them(text: str) -> None:
    told, found = "", ()
    try:
        found = parse_secrets(text)
    except ValueError as error:
        told = str(error)
    assert bool(told) != bool(found)
    long = [line.strip() for line in text.splitlines() if len(line.strip()) >= SECRET_LENGTH_MIN]
    assert not any(line in told for line in long)
    assert all(len(secret) >= SECRET_LENGTH_MIN for secret in found)
