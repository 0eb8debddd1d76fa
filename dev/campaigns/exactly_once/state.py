"""What a run that has stalled says about the cluster, whose logs do not outlive the run."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Sequence

import pegel
from pegel_tools.health.collecting.examination import find_all_problems

_TIMEOUT = 10.0


def cluster_state(bootstrap: str, group: str, partitions: Sequence[tuple[str, int]]) -> list[str]:
    """Describe the cluster in a few lines. This uses a new client, as the run's may be stuck."""
    with pegel.Client(bootstrap) as client:
        admin = client.admin

        async def problems() -> list[str]:
            async with pegel.AsyncClient(bootstrap) as asking:
                return [one.text for one in await find_all_problems(asking, _TIMEOUT)]

        def transactions() -> Iterable[str]:
            for one in admin.list_transactions(timeout=_TIMEOUT):
                yield f"{one.transactional_id} is {one.state} on broker {one.coordinator}"

        def held_back() -> Iterable[str]:
            for place, one in admin.held_back(partitions, timeout=_TIMEOUT).items():
                yield f"{one.records} in {place}" + (" (hanging)" if one.hangs else "")

        def members() -> Iterable[str]:
            one = admin.describe_group(group, timeout=_TIMEOUT)
            yield f"{one.state} on broker {one.coordinator}, members: {len(one.members)}"

        def offsets() -> Iterable[str]:
            committed = admin.group_offsets(group, timeout=_TIMEOUT)
            ends = admin.list_offsets(dict.fromkeys(committed, -1), timeout=_TIMEOUT)
            for place, one in sorted(committed.items()):
                yield f"{one.offset} of {ends[place].offset} in {place}"

        def stable_ends() -> Iterable[str]:
            with client.consumer(partitions=partitions, isolation="read_committed") as consumer:
                for place, end in sorted(
                    consumer._portal.call(consumer._inner._readable_ends()).items()
                ):
                    yield f"{end} in {place}"

        return [
            _line("problems", lambda: asyncio.run(problems())),
            _line("transactions", transactions),
            _line("records that open transactions hold back", held_back),
            _line("last stable offsets", stable_ends),
            _line(f"group {group}", members),
            _line("its offsets", offsets),
        ]


def _line(question: str, answers: Callable[[], Iterable[str]]) -> str:
    try:
        return f"{question}: {'; '.join(answers()) or 'none'}"
    except (OSError, pegel.PegelError) as error:
        return f"{question}: unknown ({error})"
