"""An overloaded broker answers requests that the load has abandoned, which is no error."""

from __future__ import annotations

from collections import deque
from types import SimpleNamespace
from typing import Any

from pegel_bench.load.raw_produce import RawProduce
from pegel_bench.load.spec import ProduceLoad


def test_responses_to_abandoned_requests_are_ignored() -> None:
    spec = ProduceLoad(bootstrap="127.0.0.1:1", topic="t")
    control: Any = SimpleNamespace(stopped=False)
    load = RawProduce(spec, control)
    late = SimpleNamespace(receive=lambda _socket: [memoryview(bytes(64))])
    link: Any = SimpleNamespace(receiver=late, socket=None, waiting=deque())
    load._receive(link)
    assert load.result.acknowledged == 0
