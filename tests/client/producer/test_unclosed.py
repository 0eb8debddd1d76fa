"""What becomes of records when a process ends with a producer that nobody closed."""

from __future__ import annotations

import asyncio
from typing import Any, cast
from unittest.mock import Mock

from pegel.producer import closing, unclosed


class _Sender:
    """A callback sends more records when the last ones are acknowledged, twice."""

    def __init__(self) -> None:
        self.flushes = self.handed_over = 0

    def arriving(self) -> int:
        return self.handed_over

    left = arriving

    async def flush(self) -> None:
        self.flushes += 1
        self.handed_over = 0
        if self.flushes < 3:
            asyncio.get_running_loop().call_soon(setattr, self, "handed_over", 5)


async def test_what_callbacks_send_at_the_end_is_flushed_as_well() -> None:
    sender = _Sender()
    await closing.flush_all(cast(Any, sender))
    assert (sender.flushes, sender.handed_over) == (3, 0)


def test_a_blocked_event_loop_does_not_keep_the_process_from_ending(monkeypatch) -> None:
    waits: list[float] = []

    def never(seconds: float) -> None:
        waits.append(seconds)
        assert sum(waits) < 1000, "it waits for ever"
        raise TimeoutError

    def submit(flush: Any, _loop: object) -> Mock:
        flush.close()
        return Mock(done=lambda: False, result=never)

    sender, report = Mock(longest_wait=100.0), Mock()
    monkeypatch.setattr(unclosed, "_of_this_process", lambda: [(sender, Mock())])
    monkeypatch.setattr(unclosed, "asyncio", Mock(run_coroutine_threadsafe=submit))
    monkeypatch.setattr(unclosed, "_report", report)
    unclosed.flush_or_report()
    assert sum(waits) >= sender.longest_wait
    report.assert_called_once_with(sender)
