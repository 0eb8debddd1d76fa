"""A broker's reads, renewals and watches of shared state, with a controller that answers slowly."""

from __future__ import annotations

import asyncio
from random import Random

import pytest

from dev.support.broker_session import HandClock
from pegel.protocol.errors import ErrorCode
from pegel.protocol.shared_state import EVERYTHING
from pegel.runtime.clock import RealClock
from pegel_addons.locks.broker.access import (
    CHANGES_MAX,
    CROWD,
    StateAccess,
    StateAccessError,
)
from pegel_addons.locks.broker.watches import Ranges
from pegel_addons.locks.controller.messages import (
    ChangeStateRequest,
    ChangeStateResponse,
    ConfirmStateRequest,
    ConfirmStateResponse,
    RenewStateSessionsRequest,
    RenewStateSessionsResponse,
    StateSessionsRequest,
    StateSessionsResponse,
)
from pegel_addons.locks.controller.records import StateChangedRecord
from pegel_addons.locks.controller.shared_state import state_of
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.image import RESOURCE_TOPIC
from pegel_controller.metadata.records import ConfigRecord
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc.framing import RpcRefusedError


class Controllers:
    """Answers when it is told to; ``index`` is that of the newest committed entry."""

    def __init__(self) -> None:
        self.index = 0
        self.asked: list[Wire] = []
        self.may_answer = asyncio.Event()
        self.error: Exception | None = None

    async def call(
        self, method: str, request: Wire, timeout: float, *, response_type: type[Wire]
    ) -> Wire:
        self.asked.append(request)
        await self.may_answer.wait()
        if self.error is not None:
            raise self.error
        match request:
            case ConfirmStateRequest():
                return ConfirmStateResponse(index=self.index)
            case RenewStateSessionsRequest():
                alive = tuple((i, 5_000) for i, _ in request.sessions if i != 13)
                return RenewStateSessionsResponse(sessions=alive)
            case StateSessionsRequest():
                return StateSessionsResponse(sessions=((7, 5_000),))
        return ChangeStateResponse(revision=self.index)


async def settle() -> None:
    for _ in range(10):
        await asyncio.sleep(0)


def image(*keys: str) -> MetadataImage:
    """Each key was changed by one entry."""
    made = MetadataImage()
    for index, key in enumerate(keys, 1):
        made = made.apply([StateChangedRecord(index, ((key, b"v", 0),))], index)
    return made


async def test_a_read_waits_until_this_broker_has_what_was_committed_before() -> None:
    controllers = Controllers()
    access = StateAccess(controllers, RealClock())
    access.on_metadata(image("a"))
    controllers.index = 2
    controllers.may_answer.set()
    reading = asyncio.create_task(access.current())
    await settle()
    assert not reading.done()
    access.on_metadata(image("a", "b"))
    assert state_of(await reading).revision == 2
    await access.close()


async def test_a_new_owner_of_a_lock_is_known_to_all_brokers() -> None:
    """This broker may learn that the last one has left before the others do."""
    controllers = Controllers()
    access = StateAccess(controllers, RealClock())
    access.on_metadata(image("a"))
    controllers.index = 1
    looking = asyncio.create_task(access.current(["lock"]))
    await settle()
    access.on_metadata(image("a", "b"))
    controllers.may_answer.set()
    assert state_of(await looking).revision == 2
    assert controllers.asked == [ConfirmStateRequest(("lock",))] * 2
    await access.close()


async def test_the_controllers_are_asked_only_about_a_lock_that_a_topic_demands() -> None:
    controllers = Controllers()
    controllers.may_answer.set()
    access = StateAccess(controllers, RealClock())
    access.on_metadata(image("a"))
    joining = asyncio.create_task(access.wait_for_fencing(2, ["lock"]))
    await settle()
    assert not joining.done()
    access.on_metadata(image("a", "b"))
    await joining
    assert not controllers.asked
    demanded = ConfigRecord(RESOURCE_TOPIC, "t", "fencing.lock", "lock")
    access.on_metadata(image("a", "b").apply([demanded], 3))
    controllers.index = 3
    await access.wait_for_fencing(2, ["lock"])
    assert controllers.asked == [ConfirmStateRequest(("lock",))]
    await access.close()


async def test_what_many_clients_ask_at_the_same_time_shares_a_message() -> None:
    controllers = Controllers()
    access = StateAccess(controllers, RealClock())
    first = asyncio.create_task(access.current())
    await settle()
    # These begin later, so what the first one learns may be too old for them.
    others = [asyncio.create_task(access.current()) for _ in range(50)]
    renewals = [asyncio.create_task(access.renew(number, "")) for number in range(20)]
    lists = [asyncio.create_task(access.remaining()) for _ in range(20)]
    await settle()
    assert len(controllers.asked) == 3
    controllers.may_answer.set()
    await asyncio.gather(first, *others)
    renewed = await asyncio.gather(*renewals)
    assert [n for n, ttl_ms in enumerate(renewed) if ttl_ms is None] == [13]
    assert [await one for one in lists] == [{7: 5_000}] * 20
    assert len(controllers.asked) == 4
    controllers.error = RpcRefusedError(ErrorCode.UNSUPPORTED_VERSION, "an older release", -1)
    for asking in (access.current(), access.renew(1, "")):
        with pytest.raises(StateAccessError, match="older release"):
            await asking
    controllers.may_answer.clear()
    left = asyncio.create_task(access.current())
    await settle()
    await access.close()
    await asyncio.gather(left, return_exceptions=True)
    assert left.cancelled()


async def test_few_changes_of_a_broker_are_ahead_of_an_election() -> None:
    controllers = Controllers()
    access = StateAccess(controllers, RealClock())
    request = ChangeStateRequest((), (), ())
    changes = [
        asyncio.create_task(access.change("change_state", request, ChangeStateResponse))
        for _ in range(5 * CHANGES_MAX)
    ]
    await settle()
    assert len(controllers.asked) == CHANGES_MAX
    controllers.may_answer.set()
    await asyncio.gather(*changes)
    assert len(controllers.asked) == 5 * CHANGES_MAX
    await access.close()


async def test_changes_with_a_crowd_behind_them_would_rather_be_refused_than_wait() -> None:
    controllers = Controllers()
    access = StateAccess(controllers, RealClock())
    request = ChangeStateRequest((), (), ())
    changes = [
        asyncio.create_task(access.change("change_state", request, ChangeStateResponse))
        for _ in range(2 * CROWD)
    ]
    await settle()
    controllers.may_answer.set()
    await asyncio.gather(*changes)
    crowded = [asked.is_crowded for asked in controllers.asked]
    assert all(crowded[CHANGES_MAX : CROWD - CHANGES_MAX])
    assert not any(crowded[:CHANGES_MAX] + crowded[-CROWD:])
    await access.close()


def test_ranges_that_overlap_are_together_as_wide_as_each() -> None:
    random = Random(1)
    letters = "abcdefghij"
    for _ in range(300):
        ranges = [
            (random.choice(letters), random.choice([None, EVERYTHING, *letters]))
            for _ in range(random.randrange(5))
        ]
        expected = [
            key
            for key in letters
            if any(
                key == low if high is None else low <= key and (high == EVERYTHING or key < high)
                for low, high in ranges
            )
        ]
        assert [key for key in letters if key in Ranges(ranges)] == expected, ranges
        wide, keys = Ranges([r for r in ranges if r[1]]), sorted(random.sample(letters, 2))
        assert wide.spans_any(keys) == any(key in wide for key in keys), (ranges, keys)


async def test_a_change_wakes_only_those_whose_keys_it_concerns() -> None:
    watches = StateAccess(Controllers(), RealClock()).watches
    watches.on_state(state_of(image("a")))
    ranges = {
        "b": [("b", None)],
        "a": [("a", None)],
        "a to b": [("a", "b")],
        "from b": [("x", None), ("b", EVERYTHING)],
    }
    waiting = {
        name: asyncio.create_task(watches.changed(Ranges(where), 60))
        for name, where in ranges.items()
    }
    await settle()
    watches.on_state(state_of(image("a", "b")))
    await settle()
    assert [name for name, task in waiting.items() if task.done()] == ["b", "from b"]
    watches.on_state(state_of(image("a", "b")).cleared())  # nobody knows what has changed
    await asyncio.gather(*waiting.values())
    assert not watches._by_key
    assert not watches._by_range
    await watches.changed(Ranges([("a", None)]), 0.001)


async def test_a_watch_learns_up_to_where_nothing_concerned_it() -> None:
    """So it need not search what others have changed while it waited."""
    watches = StateAccess(Controllers(), RealClock()).watches
    states = [state_of(image(*"abc"[:count])) for count in (1, 2, 3)]
    watches.on_state(states[0])
    waiting = asyncio.create_task(watches.changed(Ranges([("c", "d")]), 60))
    await settle()
    watches.on_state(states[1])
    watches.on_state(states[2])
    assert await waiting == states[1].revision
    assert await watches.changed(Ranges([("c", None)]), 0) == states[2].revision


async def test_now_is_after_each_change_that_another_broker_has_confirmed(monkeypatch) -> None:
    monkeypatch.setattr("pegel_addons.locks.broker.access.NOW_TIMEOUT", 3_600)
    controllers = Controllers()
    controllers.may_answer.set()
    access = StateAccess(controllers, HandClock())
    access.on_metadata(image("a"))
    controllers.index = image("a", "b").index
    asking = asyncio.create_task(access.revision_now())
    await settle()
    assert not asking.done()
    access.on_metadata(image("a", "b"))
    assert await asking == 2
    await access.close()


async def test_without_controllers_now_is_what_this_broker_knows(monkeypatch) -> None:
    monkeypatch.setattr("pegel_addons.locks.broker.access.NOW_TIMEOUT", 0.001)
    access = StateAccess(Controllers(), HandClock())
    access.on_metadata(image("a"))
    assert await access.revision_now() == 1
    await access.close()


async def test_now_is_after_each_change_that_this_broker_has_confirmed() -> None:
    """A watch from now on must not begin with what its own client has written before."""
    controllers = Controllers()
    controllers.may_answer.set()
    access = StateAccess(controllers, RealClock())
    access.on_metadata(image("a", "b"))
    controllers.index = 3
    await access.transact(ChangeStateRequest((), (), ()))
    assert access.revision == 3
    access.on_metadata(image("a"))  # the metadata log was restored from an older copy
    assert access.revision == 1
