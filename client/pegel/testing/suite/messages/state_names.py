"""Translates a test's keys of shared state, and its names of locks, to the cluster's.

A lock has to stay below ``locks/``, where brokers look for the owner of a fenced topic's lock. And
keys have to keep their order, because requests ask for ranges of them. So all keys of a test go
there, in three adjacent parts. With the prefix ``t1-``:

    billing/currency    locks/t1,billing/currency    keys that sort before those of locks
    locks/nightly/7     locks/t1-nightly/7
    report/done         locks/t1.report/done         and after them
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from pegel.protocol.messages.alter_configs import AlterConfigsRequest
from pegel.protocol.messages.create_topics import CreateTopicsRequest, CreateTopicsResponse
from pegel.protocol.messages.describe_configs import DescribeConfigsResponse
from pegel.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsRequest
from pegel.protocol.messages.state_session import StateSessionResponse
from pegel.protocol.messages.state_transaction import (
    StateEntryData,
    StateOperation,
    StateResult,
    StateTransactionRequest,
    StateTransactionResponse,
)
from pegel.protocol.messages.watch_state import StateRange, WatchStateRequest, WatchStateResponse
from pegel.protocol.schema import Message
from pegel.protocol.shared_state import EVERYTHING, LOCKS, prefix_end

FENCING_LOCK = "fencing.lock"


class StateNames:
    """The keys of the test with this prefix. Messages are modified in place.

    Attributes:
        first, end: the range of all its keys in the cluster.
    """

    def __init__(self, prefix: str) -> None:
        self._prefix = prefix
        self._before, self._locks, self._after = (
            f"{LOCKS}{prefix[:-1]}{chr(ord(prefix[-1]) + step)}" for step in (-1, 0, 1)
        )
        self.first, self.end = self._before, prefix_end(self._after)

    def key(self, own: str) -> str:
        """The cluster's key for one of the test."""
        if own.startswith(LOCKS):
            return self._locks + own.removeprefix(LOCKS)
        return (self._before if own < LOCKS else self._after) + own

    def stripped(self, text: str) -> str:
        """A key of the cluster, or a message that names some, as the test knows it."""
        for part, own in (self._before, ""), (self._locks, LOCKS), (self._after, ""):
            text = text.replace(part, own)
        return text

    def inward(self, request: Message) -> None:
        match request:
            case StateTransactionRequest():
                for compare in request.compares:
                    compare.key = compare.key and self.key(compare.key)
                self._enter_ranges((*request.success, *request.failure))
            case WatchStateRequest():
                self._enter_ranges((*request.ranges, *request.reads))
            case CreateTopicsRequest():
                self._enter_locks(request.topics)
            case AlterConfigsRequest() | IncrementalAlterConfigsRequest():
                self._enter_locks(request.resources)

    def _enter_ranges(self, ranges: Iterable[StateOperation | StateRange]) -> None:
        for one in ranges:
            if one.range_end is None:
                one.key = one.key and self.key(one.key)  # brokers refuse an empty one
            else:
                one.key = self.key(one.key)
                one.range_end = self.end if one.range_end == EVERYTHING else self.key(one.range_end)

    def _enter_locks(self, resources: Iterable[Any]) -> None:
        for setting in _fencing_locks(resources):
            setting.value = self._prefix + setting.value.strip()

    def outward(self, response: Message) -> None:
        match response:
            case StateTransactionResponse():
                self._leave_results(response.results)
            case WatchStateResponse():
                self._leave_results(response.results)
                for event in response.events:
                    event.key = self.stripped(event.key)
                    self._leave_entries((event.entry, event.previous))
            case StateSessionResponse():
                response.sessions = [
                    session
                    for session in response.sessions
                    if all(self.first <= key < self.end for key in session.keys)
                ]
                for session in response.sessions:
                    session.keys = [self.stripped(key) for key in session.keys]
            case CreateTopicsResponse():
                self._leave_locks(response.topics)
            case DescribeConfigsResponse():
                self._leave_locks(response.results)

    def _leave_results(self, results: Iterable[StateResult]) -> None:
        self._leave_entries(entry for result in results for entry in result.entries)

    def _leave_entries(self, entries: Iterable[StateEntryData | None]) -> None:
        for entry in entries:
            if entry is not None:
                entry.key = self.stripped(entry.key)

    def _leave_locks(self, resources: Iterable[Any]) -> None:
        for setting in _fencing_locks(resources):
            setting.value = setting.value.removeprefix(self._prefix)


def _fencing_locks(resources: Iterable[Any]) -> list[Any]:
    """The settings that name a lock, of anything that has ``configs``."""
    settings = (setting for resource in resources for setting in resource.configs or ())
    return [one for one in settings if one.name == FENCING_LOCK and (one.value or "").strip()]
