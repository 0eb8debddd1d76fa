"""PauseCommits: delays the commits of transactions, while a backup reads the ends of all logs."""

from __future__ import annotations

from pegel.protocol.messages.pause_commits import (
    PAUSE_MS_MAX,
    PauseCommitsRequest,
    PauseCommitsResponse,
)
from pegel_addons.backups.broker.commit_gate import CommitGate
from pegel_broker.coordinator.transaction.states import State
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request


@handles(PauseCommitsRequest)
async def pause_commits(request: Request[PauseCommitsRequest]) -> PauseCommitsResponse:
    message, broker = request.message, request.broker
    gate, runtime = broker.service(CommitGate), broker.coordinators.transactions
    gate.pause(message.pause_id, min(max(message.duration_ms, 0), PAUSE_MS_MAX) / 1000)
    tables = (runtime.machine(n).known for n in runtime.partitions() if not runtime.check(n))
    prepared = sum(
        known.state is State.PREPARE_COMMIT
        for table in tables
        for name in table.unfinished()
        if (known := table.get(name)) is not None
    )
    return PauseCommitsResponse(committing=gate.passing + prepared)
