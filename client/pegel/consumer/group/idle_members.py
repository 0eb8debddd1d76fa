"""Explains why a new member gets no partitions, if a forgotten consumer of this process has them.

That happens when a notebook's cell is run again while something still refers to its old consumer.
"""

from __future__ import annotations

import asyncio
import logging
import os
import weakref

from pegel.consumer.members.classic_heartbeats import PollTimer
from pegel.consumer.subscription import Subscription

_log = logging.getLogger("pegel.consumer")

# Seconds after which a member without partitions looks for the cause.
_LOOK_AFTER = 10.0

# The members of this process, in any thread. Unlike a WeakSet, a dict is copied in one step.
_members: dict[int, weakref.ref[LocalMember]] = {}
os.register_at_fork(after_in_child=_members.clear)


class LocalMember:
    """One member, from its start until ``end``; ``group`` is the cluster's id and the group's."""

    def __init__(
        self, group: tuple[str | None, str], subscription: Subscription, reader: PollTimer
    ) -> None:
        self._group, self._subscription, self._reader = group, subscription, reader
        self._timer = asyncio.get_running_loop().call_later(_LOOK_AFTER, self._look)
        key = id(self)
        _members[key] = weakref.ref(self, lambda _: _members.pop(key, None))

    def end(self) -> None:
        self._timer.cancel()
        _members.pop(id(self), None)

    def _holds_partitions_idly(self) -> bool:
        return bool(self._subscription.states) and self._reader.away_for() > _LOOK_AFTER / 2

    def _look(self) -> None:
        members = [reference() for reference in list(_members.values())]
        others = [one for one in members if one is not None and one._group == self._group]
        if not self._subscription.states and any(one._holds_partitions_idly() for one in others):
            _log.warning(
                "group %r: this consumer has no partitions, while another consumer in this process "
                "holds some and is not being read; if you no longer need that one, close it or its "
                "client",
                self._group[1],
            )
