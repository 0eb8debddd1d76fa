"""Refreshes the view of the cluster for all viewers together, and only while there are any.

Browsers poll: each response has the updates since the previous one, or the whole view if that was
too long ago. So any number of tabs and viewers share the same few updates, and no connection stays
open, of which browsers have only six for all tabs.

Programs can also get a stream of server-sent events. If they read too slowly, they miss changes and
then get the whole view again, so nothing is buffered for them.
"""

from __future__ import annotations

import asyncio
import json
import logging
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress

from pegel.client import AsyncClient
from pegel.errors import PegelError, UnsupportedFeatureError
from pegel.metrics.http_types import Page
from pegel.metrics.site import Reader
from pegel.runtime import Clock
from pegel.runtime.scheduling.timeouts import end_tasks, time_limit
from pegel.types import TopicPartition
from pegel_addons.page.site.checks import Checks
from pegel_addons.page.site.event_summaries import EventSummary, tell
from pegel_addons.page.site.poller import ClusterPoller
from pegel_addons.page.site.view import difference, document
from pegel_tools.health.judging.view import View

_log = logging.getLogger("pegel.page")

VIEWERS_MAX = 16
NEWS_KEPT = 100
# Seconds between refreshes, plus more for each partition, as they cause the work.
INTERVAL, INTERVAL_PER_PARTITION = 0.6, 0.0002
# A browser that receives nothing for a while assumes that the connection is lost.
TICK_INTERVAL = 2.0
# Interval of metadata refreshes without a history that reports changes, and with one.
_REFRESH, _REFRESH_WITH_EVENTS = 2.0, 30.0
# Brokers learn of a change a moment after the history does. Longer than a silent one delays a look.
_UNSETTLED = 3.0
_RETRY = 1.0
_HISTORY_WAIT = 10.0
_TIMEOUT = 5.0


# How long updates are kept for browsers that poll; one not seen for this long has left.
_KEPT_SECONDS = 6.0


def event(**parts: object) -> bytes:
    return b"data: " + json.dumps(parts, separators=(",", ":")).encode() + b"\n\n"


def _content(data: bytes) -> bytes:
    """The JSON of an event."""
    return data.removeprefix(b"data: ").rstrip()


class Live:
    """Viewers join with ``stream``; ``open_client`` is called when the first one connects.

    It raises PegelError while there is no broker to connect to. ``shows_groups``: viewers may know
    which consumer groups there are. ``is_outdated``: see ``Checks``. The partition ``apart`` gets
    news of its own.
    """

    def __init__(
        self,
        open_client: Callable[[], AsyncClient],
        clock: Clock,
        *,
        shows_groups: bool = False,
        is_outdated: Callable[[], bool] = lambda: False,
        apart: TopicPartition | None = None,
    ) -> None:
        self._apart = apart
        self._is_outdated = is_outdated
        self._open_client = open_client
        self._shows_groups = shows_groups
        self._clock = clock
        self._viewers: set[Viewer] = set()
        # Recent updates for browsers that poll: their times and contents. ``_last`` is the number
        # of the newest one; it starts anew with each process.
        self._updates: deque[tuple[float, bytes]] = deque()
        self._last = clock.wall_ms()
        self._polled_at = float("-inf")
        self._task: asyncio.Task[None] | None = None
        self._wake = asyncio.Event()
        self._view = View()
        self._seen_at = 0.0  # when ``_view`` was read; browsers compute rates from these times
        self._whole: bytes | None = None  # ``_view`` as an event, created on demand
        self._news: deque[EventSummary] = deque(maxlen=NEWS_KEPT)
        self._trouble = ""
        self._undecided = ""  # why there is no active controller, if there is none
        self._verdict: dict[str, object] = {}
        self._unsettled_until = 0.0  # until then, refresh leaders every time
        self._has_events = True  # whether the history reports changes

    @property
    def viewers(self) -> int:
        return len(self._viewers)

    @property
    def is_watched(self) -> bool:
        """Whether anybody has the page open."""
        polled = self._clock.monotonic() - self._polled_at < _KEPT_SECONDS
        return bool(self._viewers) or polled

    @property
    def news(self) -> Sequence[EventSummary]:
        """Recent events, oldest first, while there are viewers."""
        return tuple(self._news)

    @property
    def is_looking(self) -> bool:
        """Whether the cluster is currently being queried."""
        return self._task is not None and not self._task.done()

    def stream(self) -> Viewer | None:
        """A new viewer's stream; None if there are too many."""
        return None if len(self._viewers) >= VIEWERS_MAX else Viewer(self)

    def poll(self, after: int) -> bytes:
        """As JSON, the updates after the one with that number, and the number of the last one."""
        self._polled_at = self._clock.monotonic()
        self._start()
        missed = self._last - after
        if 0 <= missed <= len(self._updates):
            found = [data for _, data in list(self._updates)[len(self._updates) - missed :]]
        else:
            found = [_content(event(undecided=self._undecided, now=self._clock.wall_ms()))]
            if self._trouble:
                found.append(_content(event(trouble=self._trouble)))
            if self._view.brokers:
                found.insert(0, _content(self.whole()))
        return b'{"last":%d,"updates":[%b]}' % (self._last, b",".join(found))

    async def close(self) -> None:
        self._polled_at = float("-inf")
        for viewer in list(self._viewers):
            viewer.end()
        task, self._task = self._task, None
        if task is not None:
            await end_tasks([task])

    # -- viewers

    def join(self, viewer: Viewer) -> None:
        self._viewers.add(viewer)
        self._start()
        if self._view.brokers:
            viewer.send(self.whole())
        if self._trouble:
            viewer.send(event(trouble=self._trouble))
        viewer.send(event(undecided=self._undecided))

    def _start(self) -> None:
        """Query the cluster from now on, unless that is already being done."""
        if not self.is_looking:
            self._task = asyncio.get_running_loop().create_task(self._run(), name="live page")

    def leave(self, viewer: Viewer) -> None:
        self._viewers.discard(viewer)
        if not self._viewers:
            self._wake.set()

    def whole(self) -> bytes:
        if self._whole is None:
            self._whole = event(
                view=document(self._view),
                seen_at=self._seen_at,
                news=list(self._news),
                history=self._has_events,
                verdict=self._verdict or None,
            )
        return self._whole

    def _send(self, data: bytes) -> None:
        now = self._clock.monotonic()
        self._updates.append((now, _content(data)))
        self._last += 1
        while self._updates[0][0] < now - _KEPT_SECONDS:
            self._updates.popleft()
        for viewer in list(self._viewers):
            viewer.send(data)

    # -- refreshing

    async def _run(self) -> None:
        """Run until there are no viewers; one may have joined while the clients were closing."""
        while self.is_watched:
            await self._watch()
            # The next visitor may come hours later, and must not take this view for the present.
            self._view, self._whole, self._verdict = View(), None, {}
            self._news.clear()

    async def _watch(self) -> None:
        # A connection's responses come in order, so one waiting for events would delay the others.
        try:
            clients = [self._open_client() for _ in range(5)]
        except PegelError as error:
            self._tell_trouble(str(error))
            await asyncio.sleep(_RETRY)
            return
        client, listening, deciding, checking, probing = clients
        look = ClusterPoller(client)
        checks = Checks(
            look,
            self._clock,
            self._on_verdict,
            shows_groups=self._shows_groups,
            is_outdated=self._is_outdated,
        )
        loop = asyncio.get_running_loop()
        beside = [
            loop.create_task(self._follow(listening, checks), name="history"),
            loop.create_task(self._tick(), name="ticks"),
            loop.create_task(checks.watch(deciding, checking, probing), name="checks"),
        ]
        now = self._clock.monotonic
        self._unsettled_until, self._has_events = 0.0, True
        look_at = refresh_at = 0.0
        try:
            while self.is_watched:
                for task in beside:
                    if task.done():
                        task.result()  # raises what has ended it
                began = now()
                if began >= look_at or self._wake.is_set():
                    self._wake.clear()
                    whole = began >= refresh_at or began < self._unsettled_until
                    if whole:
                        refresh_at = began + (
                            _REFRESH_WITH_EVENTS if self._has_events else _REFRESH
                        )
                    if await self._look(look, whole=whole):
                        await checks.judge()
                    else:
                        refresh_at = 0.0
                    look_at = now() + self._pause(look.view)
                with suppress(TimeoutError):
                    async with time_limit(look_at - now()):
                        await self._wake.wait()
        except Exception:
            _log.exception("the live page has stopped updating")
            gone, self._viewers = self._viewers, set()
            for viewer in gone:
                viewer.end()  # they will reconnect
            await asyncio.sleep(_RETRY)
        finally:
            await end_tasks(beside)
            for opened in clients:
                with suppress(PegelError):
                    await opened.close()

    async def _look(self, look: ClusterPoller, *, whole: bool) -> bool:
        """Refresh and send the view; False if no broker responds."""
        try:
            await (look.at_cluster() if whole else look.at_levels())
        except PegelError as error:
            self._tell_trouble(str(error))
            return False
        await asyncio.sleep(0)  # both steps go through all partitions
        self._show(look.view)
        return True

    def _pause(self, view: View) -> float:
        return INTERVAL + INTERVAL_PER_PARTITION * sum(map(len, view.topics.values()))

    def _show(self, view: View) -> None:
        before, self._view = self._view, view
        self._seen_at = round(self._clock.monotonic(), 3)
        if self._trouble:
            self._trouble = ""
            self._send(event(trouble=""))
        if not before.brokers:
            self._whole = None
            self._send(self.whole())
        elif changes := difference(before, view):
            self._whole = None
            self._send(event(changes=changes, seen_at=self._seen_at))

    def _tell_trouble(self, text: str) -> None:
        if text != self._trouble:
            self._trouble = text
            self._send(event(trouble=text))

    async def _tick(self) -> None:
        """Show that this node is alive, even while brokers take long to respond."""
        while True:
            self._send(event(now=self._clock.wall_ms()))
            await asyncio.sleep(TICK_INTERVAL)

    def _on_verdict(self, verdict: dict[str, object], undecided: str) -> None:
        self._verdict, self._whole = verdict, None
        if undecided != self._undecided:
            self._undecided = undecided
            self._send(event(undecided=undecided))
        self._send(event(verdict=verdict))

    async def _follow(self, client: AsyncClient, checks: Checks) -> None:
        """Forward new events, and trigger a refresh of the metadata."""
        after, past = 0, True
        while True:
            try:
                page = await client.admin.events(
                    after=after, max_wait=0.0 if past else _HISTORY_WAIT, timeout=_TIMEOUT
                )
            except UnsupportedFeatureError:
                self._has_events, self._whole = False, None
                self._send(event(history=False))
                return
            except PegelError:
                self._unsettled_until = self._clock.monotonic() + 2 * _RETRY
                await asyncio.sleep(_RETRY)
                continue
            past = past and bool(page.events)
            after = page.last
            if not page.events:
                continue
            checks.on_events(page.events)
            news = tell(page.events, -1 if past else self._clock.wall_ms(), self._apart)
            self._news.extend(news)
            self._whole = None
            self._send(event(news=news[-NEWS_KEPT:]))
            if not past:
                self._unsettled_until = self._clock.monotonic() + _UNSETTLED
                self._wake.set()


class Viewer:
    """The stream of one browser."""

    def __init__(self, live: Live) -> None:
        self._live = live
        self._reader: Reader | None = None
        self._missed = False

    @property
    def head(self) -> Page:
        headers = (("cache-control", "no-store"),)
        return Page(200, "text/event-stream", b"retry: 1000\n\n", headers)

    def on_reader(self, reader: Reader) -> None:
        self._reader = reader
        self._live.join(self)

    def on_gone(self) -> None:
        self._live.leave(self)

    def send(self, data: bytes) -> None:
        assert self._reader is not None
        if self._reader.is_behind:
            self._missed = True
            return
        if self._missed:
            self._missed, data = False, self._live.whole()
        self._reader.send(data)

    def end(self) -> None:
        if self._reader is not None:
            self._reader.end()
