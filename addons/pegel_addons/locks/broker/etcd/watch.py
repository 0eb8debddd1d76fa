"""etcd's Watch service: changes of a range of keys, from any revision that is still known."""

from __future__ import annotations

from collections.abc import AsyncGenerator

from pegel.protocol.messages.watch_state import StateEventData, StateRange, WatchStateRequest
from pegel_addons.locks.broker.access import StateAccess
from pegel_addons.locks.broker.etcd.caller import Caller
from pegel_addons.locks.broker.etcd.errors import Code, EtcdError
from pegel_addons.locks.broker.etcd.fields import Fields, Json
from pegel_addons.locks.broker.etcd.keys import range_of
from pegel_addons.locks.broker.etcd.kv import encoded, entry_json
from pegel_addons.locks.broker.etcd.streams import JsonStream
from pegel_addons.locks.controller.shared_state import state_of

# Of one request to the broker; it also bounds how often a client that asks for progress hears.
WAIT_MS = 30_000
_FILTERS = ("NOPUT", "NODELETE")


class Watch:
    """One watch; ``first`` is what the client hears at once."""

    def __init__(self, caller: Caller, asked: Fields) -> None:
        create = asked.part("create_request")
        asked.finish()
        key, end = range_of(create.data("key"), create.data("range_end"))
        self._caller = caller
        self._range = StateRange(key=key, range_end=end)
        self._from_revision = max(0, create.number("start_revision"))  # 0: from now on
        self._tells_progress = create.flag("progress_notify")
        self._with_previous = create.flag("prev_kv")
        filters = [Fields({"filter": f}, "filters") for f in create.items("filters")]
        self._left_out = {_FILTERS[each.choice("filter", _FILTERS)] for each in filters}
        watch_id = create.number("watch_id")
        self._id = {"watch_id": str(watch_id)} if watch_id else {}
        create.flag("fragment")  # each response has at most about 1 MB anyway
        create.finish()

    async def open(self) -> JsonStream:
        """Raises EtcdError if the client may not watch this."""
        now = 0
        if not self._from_revision:
            now = await self._caller.broker.service(StateAccess).revision_now()
            self._from_revision = now + 1
        await self._caller.changed(self._request(0))
        return JsonStream({**self._head(now), "created": True}, self._results())

    def _head(self, revision: int = 0) -> dict[str, object]:
        return {"header": self._caller.header(revision), **self._id}

    def _request(self, wait_ms: int) -> WatchStateRequest:
        return WatchStateRequest(
            ranges=[self._range], from_revision=self._from_revision, max_wait_ms=wait_ms
        )

    async def _results(self) -> AsyncGenerator[Json, None]:
        while True:
            try:
                found = await self._caller.watch(self._request(WAIT_MS))
            except EtcdError as error:
                if error.code != Code.OUT_OF_RANGE:
                    raise
                oldest = state_of(self._caller.broker.image).history_from
                yield {**self._head(), "canceled": True, "compact_revision": str(oldest)}
                return
            self._from_revision = found.revision + 1
            events = [event for event in found.events if self._wants(event)]
            if events:
                yield {**self._head(found.revision), "events": map(self._event, events)}
            elif self._tells_progress and not found.events:
                yield self._head(found.revision)

    def _wants(self, event: StateEventData) -> bool:
        return ("NODELETE" if event.entry is None else "NOPUT") not in self._left_out

    def _event(self, event: StateEventData) -> Json:
        previous = {}
        if self._with_previous and event.previous is not None:
            previous = {"prev_kv": entry_json(event.previous)}
        if event.entry is not None:
            return {"kv": entry_json(event.entry), **previous}
        kv = {"key": encoded(event.key), "mod_revision": str(event.revision)}
        return {"type": "DELETE", "kv": kv, **previous}
