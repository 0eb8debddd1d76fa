"""The queue of a lock, as the controllers would answer: who is next, and with which token."""

from __future__ import annotations

import random

from pegel.locks import places
from pegel.locks.places import Kind, Place
from pegel.protocol.messages.state_transaction import (
    StateEntryData,
    StateResult,
    StateTransactionRequest,
    StateTransactionResponse,
)
from pegel_addons.locks.controller.shared_state import SharedState
from pegel_addons.locks.controller.transaction import StateCompare, StateOperation, evaluate


def _data(key, value, created, changed, version, session_id):
    return StateEntryData(
        key=key,
        value=value,
        create_revision=created,
        mod_revision=changed,
        version=version,
        session_id=session_id,
    )


class Controllers:
    """Carries out transactions as the controllers do, without anything around it."""

    def __init__(self) -> None:
        self.state = SharedState(revision=100)

    def transact(self, request: StateTransactionRequest) -> StateTransactionResponse:
        compares = request.compares
        outcome = evaluate(
            self.state,
            [StateCompare(c.key, c.target, c.operator, c.number, c.value) for c in compares],
            [
                StateOperation(
                    o.kind,
                    o.key,
                    o.range_end,
                    o.value,
                    o.session_id,
                    o.limit,
                    o.keys_only,
                    o.order,
                    o.created_before,
                )
                for o in request.success
            ],
            [],
            self.state.revision + 1,
        )
        if outcome.changes:
            self.state = self.state.change(self.state.revision + 1, outcome.changes)
        return StateTransactionResponse(
            succeeded=outcome.succeeded,
            revision=self.state.revision,
            results=[
                StateResult(count=result.count, entries=[_data(*entry) for entry in result.entries])
                for result in outcome.results
            ],
        )

    def join(self, name: str, session: int) -> Place:
        key = places.place_key(Kind.LOCK, name, session, 1_700_000_000_000)
        place = places.after_joining(
            key, self.transact(places.join(Kind.LOCK, name, key, b"", session))
        )
        assert place is not None
        return place

    def look(self, name: str, place: Place) -> Place | None:
        request = StateTransactionRequest(success=places.look(Kind.LOCK, name, place))
        return places.after_looking(place, self.transact(request))


def test_each_waits_for_the_one_before_and_becomes_the_owner_when_all_have_left() -> None:
    controllers = Controllers()
    first, second, third = (controllers.join("a/b", session) for session in (9, 5, 7))
    assert (first.before, second.before, third.before) == ("", first.key, second.key)
    controllers.join("a", 1)
    controllers.transact(places.leave(second.key))  # gives up waiting
    assert controllers.look("a/b", second) is None
    looked = controllers.look("a/b", third)
    assert looked is not None
    assert looked.before == first.key
    controllers.transact(places.leave(first.key))
    looked = controllers.look("a/b", third)
    assert looked is not None
    assert looked.before == ""
    assert looked.revision == third.revision > first.revision


def test_there_is_one_owner_and_tokens_grow() -> None:
    for seed in range(30):
        rng, controllers = random.Random(seed), Controllers()
        queue: list[Place] = []
        tokens: list[int] = []
        for session in range(1, 60):
            if queue and rng.random() < 0.5:
                controllers.transact(places.leave(queue.pop(rng.randrange(len(queue))).key))
            else:
                queue.append(controllers.join("x", session))
            seen = [controllers.look("x", place) for place in queue]
            owners = [place for place in seen if place is not None and not place.before]
            assert [owner.key for owner in owners] == [place.key for place in queue[:1]]
            tokens += [owner.revision for owner in owners]
        assert tokens == sorted(tokens)


def test_since_when_is_told_only_by_the_owner_that_is_still_there() -> None:
    controllers = Controllers()
    place = controllers.join("x", 1)
    assert controllers.transact(places.record_owner_since(place, 1, 5)).succeeded
    controllers.transact(places.leave(place.key))
    assert not controllers.transact(places.record_owner_since(place, 1, 5)).succeeded
    assert not controllers.state.entries


def test_keys_say_since_when_somebody_waits() -> None:
    key = places.place_key(Kind.ELECTION, "a/b", 255, 1_700_000_000_000)
    assert key == "elections/a%2Fb/ff-18bcfe56800"
    assert places.since_ms(key, b"5") == 1_700_000_000_000
    assert places.since_ms("locks/x/ff-18bcfe56800", b"5") == 5
    assert places.since_ms("locks/x/ff", b"") is None
    assert places.since_ms("locks/x/ff-x", b"") is None
