"""The preStop hook of a pod: delays the stop of a node until the cluster can spare it.

Kubernetes stops the pod whatever the hook returns, so the hook only waits while that may help.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from pegel.runtime.scheduling.timeouts import time_limit
from pegel_tools.health.collecting.examination import Examination

_PAUSE = 1.0


async def wait_until_spared(
    node: int, examine: Callable[[], Awaitable[Examination]], seconds: float
) -> str:
    """Wait for at most ``seconds``. Return why the node is still needed, or "" if it is not.

    Raises:
        PegelError: no broker responds, or the login is refused.
    """
    why = "the check of the cluster's health did not end"
    with suppress(TimeoutError):
        async with time_limit(seconds):
            while True:
                found = await examine()
                answer = next((one for one in found.spare or () if one.node == node), None)
                if found.spare is None:  # as during an election, which may need this node's vote
                    why = "; ".join(problem.text for problem in found.problems)
                    why = why or "the cluster's state is unknown"
                elif answer is None or answer.can_spare:
                    return ""
                elif answer.remedy:
                    return f"{answer.why}; {answer.remedy}"
                else:
                    why = answer.why
                await asyncio.sleep(_PAUSE)
    return why
