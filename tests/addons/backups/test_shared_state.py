"""Shared state in backups: values are restored, locks are not."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

import pegel
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import state_session as s
from pegel.protocol.messages import state_transaction as t
from pegel.protocol.messages.watch_state import WatchStateResponse
from pegel.protocol.shared_state import EVERYTHING, LAST_BACKUP, OperationKind, SessionRequestKind
from pegel_addons.backups import shared_state as backup
from pegel_addons.backups.restoring.restore import restore
from pegel_addons.backups.shared_state import restore_values, values_of
from pegel_addons.backups.storage.format import ValueBackup
from pegel_addons.backups.storage.stores import DirectoryStore
from tests.addons.backups.cluster import TIMEOUT, back_up, new_cluster


async def put(client: pegel.AsyncClient, values: dict[str, bytes], session_id: int = 0) -> None:
    puts = [
        t.StateOperation(kind=OperationKind.PUT, key=key, value=value, session_id=session_id)
        for key, value in values.items()
    ]
    for start in range(0, len(puts), 100):
        request = t.StateTransactionRequest(success=puts[start : start + 100])
        response = await client._cluster.ask_any(request, t.StateTransactionResponse)
        assert response.error_code == 0, response.error_message


async def everything(client: pegel.AsyncClient) -> dict[str, bytes]:
    get = t.StateOperation(kind=OperationKind.GET, key="", range_end=EVERYTHING)
    request = t.StateTransactionRequest(success=[get])
    response = await client._cluster.ask_any(request, t.StateTransactionResponse)
    return {entry.key: bytes(entry.value) for entry in response.results[0].entries}


async def test_a_cluster_that_has_just_started_gets_all_values(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with new_cluster() as client:
        cluster, refusals = client._cluster, [ErrorCode.UNSUPPORTED_VERSION]
        ask_any = cluster.ask_any

        async def not_offered_yet(*asked: Any, **more: Any) -> Any:
            if refusals:
                return t.StateTransactionResponse(error_code=refusals.pop())
            return await ask_any(*asked, **more)

        monkeypatch.setattr(cluster, "ask_any", not_offered_yet)
        assert await restore_values(client, [ValueBackup("a", "MQ==")], TIMEOUT) == 0
        assert await everything(client) == {"a": b"1"}


async def test_values_are_restored_and_locks_are_not(tmp_path: Path) -> None:
    values = {f"config/{number:03}": b"%d" % number for number in range(250)} | {"empty": b""}
    async with new_cluster() as client:
        await client.create_topic("reports", partitions=1, config={"fencing.lock": "nightly"})
        opening = s.StateSessionRequest(kind=SessionRequestKind.OPEN, ttl_ms=600_000, name="x")
        opened = await client._cluster.ask_any(opening, s.StateSessionResponse)
        await put(client, {"locks/nightly/1": b"host-1"}, opened.session_id)
        await put(client, values)
        await back_up(client, tmp_path)
    async with new_cluster() as client:
        store = DirectoryStore(str(tmp_path))
        done = await restore(client, store, timeout=TIMEOUT)
        assert done.values_left_out == 0
        found = await everything(client)
        del found[LAST_BACKUP]
        assert found == values


async def test_a_transaction_is_in_a_backup_as_a_whole(monkeypatch: pytest.MonkeyPatch) -> None:
    """Values are read in portions, and may change between two of them."""
    values = {f"{number:03}": b"old" for number in range(250)}

    async with new_cluster() as client:
        await put(client, values)
        read = backup._ask

        async def change_after_it(*asked: Any) -> t.StateTransactionResponse | None:
            response = await read(*asked)
            monkeypatch.setattr(backup, "_ask", read)
            await client.state.transaction(
                put={"000": b"new", "249": b"new"}, delete=["001", "248"]
            )
            return response

        monkeypatch.setattr(backup, "_ask", change_after_it)
        found = {one.key: one.value for one in await values_of(client, TIMEOUT)}
        assert found.keys() == values.keys() - {"001", "248"}
        assert found["000"] == found["249"] != found["002"]


async def test_a_restore_does_not_overwrite_the_time_of_a_later_backup() -> None:
    async with new_cluster() as client:
        await put(client, {"other": b""})
        for time_ms, only_first, noted in (1, True, b"1"), (3, False, b"3"), (2, True, b"3"):
            await backup.note_backup(client, time_ms, TIMEOUT, only_first=only_first)
            assert await everything(client) == {"other": b"", LAST_BACKUP: noted}


@pytest.mark.parametrize("limit", ["_WRITTEN_AT_ONCE", "_BYTES_AT_ONCE"])
async def test_values_are_written_in_portions(limit: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backup, limit, 2)
    monkeypatch.setattr(backup.StateRequests, "transact", transact := AsyncMock())
    client, values = AsyncMock(), [ValueBackup(key, "MQ==") for key in "abcde"]
    assert await restore_values(client, values, TIMEOUT) == 0
    requests, _, timeouts = zip(*(call.args for call in transact.await_args_list), strict=True)
    assert ["".join(put.key for put in one.success) for one in requests] == ["ab", "cd", "e"]
    assert set(timeouts) == {TIMEOUT}
    transact.side_effect = pegel.errors.broker_error(ErrorCode.UNSUPPORTED_VERSION, "state")
    assert await restore_values(client, values, TIMEOUT) == 5


async def test_values_are_read_again_if_their_changes_are_forgotten(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def page(revision: int, *keys: str) -> SimpleNamespace:
        entries = [t.StateEntryData(key=key, value=b"1") for key in keys]
        return SimpleNamespace(revision=revision, results=[SimpleNamespace(entries=entries)])

    transact = AsyncMock(side_effect=[page(1, "a", "deleted"), page(9), page(9, "a")] * 2)
    monkeypatch.setattr(backup.StateRequests, "transact", transact)
    monkeypatch.setattr(backup, "_READ_AT_ONCE", 2)
    client, codes = AsyncMock(), [ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.INVALID_REQUEST]
    client._cluster.ask_any.side_effect = [WatchStateResponse(error_code=code) for code in codes]
    assert await values_of(client, TIMEOUT) == (ValueBackup("a", "MQ=="),)
    assert {(call.args[0].success[0].limit, call.args[2]) for call in transact.await_args_list} == {
        (2, TIMEOUT)
    }
    watch = client._cluster.ask_any.await_args
    assert (watch.args[0].from_revision, watch.kwargs) == (2, {"timeout": TIMEOUT})
    with pytest.raises(pegel.PegelError):
        await values_of(client, TIMEOUT)
