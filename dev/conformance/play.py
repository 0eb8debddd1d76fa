"""Runs one conversation with a server, frame by frame, and returns the responses."""

from __future__ import annotations

import asyncio
import struct
from collections.abc import Mapping, Sequence
from typing import Any, Protocol

from dev.conformance.connection import Address, Connection, Connections
from dev.conformance.names import Names
from dev.conformance.schema_data import build, show
from dev.conformance.script import API_KEYS, DEEDS, Conversation, Step
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.codec import decode_response
from pegel.protocol.messages import REQUESTS, RESPONSES
from pegel.protocol.messages.api_versions import ApiVersionsRequest
from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.schema import Message

CLOSED, SILENT, LATE = "the connection is closed", "no answer", "no answer in 20 seconds"
# A coordinator that is starting or busy: a retry a moment later succeeds. So does one about a
# transaction whose markers are still being written.
_SOON = {
    "COORDINATOR_LOAD_IN_PROGRESS", "COORDINATOR_NOT_AVAILABLE", "NOT_COORDINATOR",
    "CONCURRENT_TRANSACTIONS", "NOT_ENOUGH_REPLICAS",
    "PrepareCommit", "PrepareAbort", "PrepareEpochFence",
}  # fmt: skip
# After a change of leader, it may be that the one before has more.
_SOON_AFTER_FAILOVER = _SOON | {"NOT_LEADER_OR_FOLLOWER"}
PATIENCE = 15.0
# For a client that has waited in vain before.
_LITTLE_PATIENCE = 0.5
# After these requests, the metadata first has to reach the brokers.
_CHANGES_METADATA = {
    "CreateTopics", "DeleteTopics", "CreatePartitions", "AlterConfigs", "IncrementalAlterConfigs",
    "ElectLeaders", "AlterPartitionReassignments", "AlterUserScramCredentials", "UnregisterBroker",
    "AlterClientQuotas", "CreateAcls", "DeleteAcls", "UpdateFeatures",
}  # fmt: skip


class Server(Protocol):
    """A cluster to test; ``settled`` waits until its brokers know all changes."""

    addresses: list[Address]
    connections: Connections

    async def settled(self) -> None: ...

    async def kill(self, place: int) -> None: ...

    async def restart(self, place: int) -> None: ...

    async def crash(self) -> None: ...

    async def failover(self) -> None: ...


class _Partner:
    """One connection, opened on first use and again after it was closed."""

    def __init__(self, address: Address, connections: Connections, client_id: str) -> None:
        self._address = address
        self._client_id = client_id
        self._connections = connections
        self._connection: Connection | None = None
        self._asked: list[tuple[type[Message] | None, int]] = []

    async def send(self, message: Message, version: int) -> None:
        (await self._connected()).send(message, version, self._client_id)
        self._asked.append((RESPONSES[message.api_key], version))

    async def write(self, data: bytes, answer: tuple[type[Message], int]) -> None:
        (await self._connected()).write(data)
        self._asked.append(answer)

    async def _connected(self) -> Connection:
        if self._connection is None:
            self._connection = await self._connections.take(self._address)
        return self._connection

    async def receive(self) -> tuple[Message | str, int]:
        """The next response and its version; a text if there is none."""
        if not self._asked:  # the connection has been closed
            return CLOSED, 0
        kind, version = self._asked.pop(0)
        assert self._connection is not None
        try:
            frame = await self._connection.frame()
        except ConnectionError:
            self.close()
            return CLOSED, version
        except TimeoutError:
            self.close()
            return LATE, version
        if kind is None:
            return SILENT, version
        if kind.api_key == ApiKey.API_VERSIONS and int.from_bytes(frame[4:6], "big") == 35:
            version = 0  # KIP-511: whatever was requested
        return decode_response(kind, version, frame), version

    async def see_silence(self) -> None:
        """Expects no response to the last request: the next one shows whether the connection
        works."""
        self._asked.pop()
        await self.send(ApiVersionsRequest(), 0)
        self._asked[-1] = None, 0

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
        self._connection = None
        self._asked.clear()

    def leave(self) -> None:
        """The conversation is over; others may use the connection if no response is missing."""
        if self._connection is not None and not self._asked:
            self._connections.give_back(self._address, self._connection)
            self._connection = None
        self.close()


class _Asked:
    """How long one request has been retried."""

    def __init__(self, patience: float) -> None:
        self._deadline = asyncio.get_running_loop().time() + patience
        self._pause = 0.01
        self.in_vain = False

    async def again(self) -> bool:
        """Waits briefly; returns False if the time is up."""
        self.in_vain = asyncio.get_running_loop().time() > self._deadline
        if not self.in_vain:
            await asyncio.sleep(self._pause)
            self._pause = min(2 * self._pause, 0.2)
        return not self.in_vain


async def play(
    conversation: Conversation,
    version: int | str,
    server: Server,
    names: Names,
    patience: float = PATIENCE,
) -> list[Any]:
    """The result of each step as data: ``{"Metadata": {...}}``, or a description of what happened.

    ``patience``: how many seconds to retry for a response that should come soon.
    """
    partners: dict[tuple[str, int], _Partner] = {}
    answers: list[Any] = []
    # One with quotas has its own client id.
    fails_over = any(step.api == "failover" for step in conversation.steps)
    soon = _SOON_AFTER_FAILOVER if fails_over else _SOON
    limited = any(step.api == "AlterClientQuotas" for step in conversation.steps)
    client_id = names.real("$client") if limited else "raw"
    try:
        for step in conversation.steps:
            if step.api in {"crash", "failover"}:
                for partner in partners.values():
                    partner.close()
            whom = step.who, step.at
            if whom not in partners:
                partners[whom] = _Partner(
                    server.addresses[step.at - 1], server.connections, client_id
                )
            partner, asked = partners[whom], _Asked(patience)
            answer = await _step(conversation, step, version, partner, server, names, asked, soon)
            if asked.in_vain:
                patience = min(patience, _LITTLE_PATIENCE)
            if not step.later:
                answers.append({step.label: answer})
    finally:
        for partner in partners.values():
            partner.leave()
    return answers


async def _step(
    conversation: Conversation,
    step: Step,
    version: int | str,
    partner: _Partner,
    server: Server,
    names: Names,
    asked: _Asked,
    soon: set[str],
) -> Any:
    if step.api == "wait":
        await asyncio.sleep(step.data / 1000)
        return "done"
    if step.api in DEEDS:
        partner.close()
        if step.api == "kill":
            await server.kill(step.at - 1)
        elif step.api == "restart":
            await server.restart(step.at - 1)
        elif step.api == "crash":
            await server.crash()
        elif step.api == "failover":
            await server.failover()
        return "done"
    while True:
        if step.api != "answer":
            await _ask(conversation, step, version, partner, names)
        if step.later:
            return None
        message, spoken = await partner.receive()
        shown = message if isinstance(message, str) else show(message, spoken, names)
        if (_has(shown, step.until) and not _says(shown, soon)) or not await asked.again():
            break
    if step.api in _CHANGES_METADATA:
        await server.settled()
    if step.keep and not isinstance(message, str):
        for name, path in step.keep.items():
            names.keep(name, path.rpartition(".")[2], _at(message, path))
        shown = show(message, spoken, names)  # with its new names
    if step.given and not _fails(shown):
        return "fine"
    return _without(shown, step.without)


async def _ask(
    conversation: Conversation, step: Step, version: int | str, partner: _Partner, names: Names
) -> None:
    if step.api == "frame":
        await partner.write(*_frame(step.data))
        return
    spoken = step.version
    if spoken is None:
        spoken = conversation.version_of(step.api, version)
    cls = REQUESTS[API_KEYS[step.api]]
    try:
        message = cls() if step.data == "nothing" else build(cls, step.data or {}, spoken, names)
    except (TypeError, ValueError) as error:
        raise ValueError(f"{conversation.name}: {step.api} cannot say {step.data}") from error
    await partner.send(message, spoken)
    if isinstance(message, ProduceRequest) and message.acks == 0:
        await partner.see_silence()


def _frame(data: Mapping[str, Any]) -> tuple[bytes, tuple[type[Message], int]]:
    """A raw request: ``api_key``, ``version``, ``body`` in hex, ``answer`` to expect."""
    head = struct.pack(">hhih", data["api_key"], data["version"], 1, -1)
    frame = head + bytes.fromhex(data.get("body", ""))
    api, _, version = data.get("answer", "ApiVersions v0").partition(" v")
    size = data.get("size", len(frame))
    return struct.pack(">i", size) + frame, (RESPONSES[API_KEYS[api]], int(version))


def _says(shown: Any, words: set[str]) -> bool:
    if isinstance(shown, str):
        return shown in words
    if isinstance(shown, dict):
        shown = shown.values()
    elif not isinstance(shown, list):
        return False
    for each in shown:  # noqa: SIM110 (``any`` takes twice as long)
        if _says(each, words):
            return True
    return False


def _fails(shown: Any) -> bool:
    if isinstance(shown, Mapping):
        return any(str(key).endswith("error_code") or _fails(shown[key]) for key in shown)
    return shown in (CLOSED, LATE)


def _has(shown: Any, wanted: Any) -> bool:
    """Whether a response contains everything that is wanted, whatever else it contains."""
    if isinstance(wanted, Mapping):
        return all(isinstance(shown, Mapping) and _has(shown.get(k), v) for k, v in wanted.items())
    return bool(shown == wanted)


def _without(shown: Any, left_out: Sequence[str]) -> Any:
    if isinstance(shown, Mapping):
        return {k: _without(v, left_out) for k, v in shown.items() if k not in left_out}
    if isinstance(shown, list) and left_out:
        return [_without(each, left_out) for each in shown]
    return shown


def _at(message: Any, path: str) -> Any:
    for part in path.split("."):
        message = message[int(part)] if part.isdigit() else getattr(message, part)
    return message
