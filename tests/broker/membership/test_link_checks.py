"""Links to brokers that nothing else needs at the moment."""

from __future__ import annotations

from pegel.errors import RequestTimeoutError
from pegel.protocol.messages.api_versions import ApiVersionsResponse
from pegel.protocol.schema import Message
from pegel.runtime.clock import RealClock
from pegel_broker.membership.link_checks import AT_ONCE, LinkChecks


async def test_a_broker_that_does_not_respond_is_named_until_it_does_or_is_gone() -> None:
    live, silent, asked = set(range(1, AT_ONCE + 3)), {2, 3}, list[int]()

    async def ask(broker: int, _message: Message, _timeout: float) -> Message:
        asked.append(broker)
        if broker in silent:
            raise RequestTimeoutError("no answer")
        return ApiVersionsResponse()

    checks = LinkChecks(ask, lambda: live, RealClock())
    await checks.check()
    assert asked == [*range(1, AT_ONCE + 1)], "the others have to wait for their turn"
    assert checks.unanswered == {2, 3}
    silent.remove(2)
    live.remove(3)
    await checks.check()
    assert asked[AT_ONCE : AT_ONCE + 4] == [AT_ONCE + 1, AT_ONCE + 2, 1, 2]
    assert checks.unanswered == set()
