"""CheckReplica: reads this broker's replica of a partition to find damage."""

from __future__ import annotations

from pegel.protocol.messages.check_replica import CheckReplicaRequest, CheckReplicaResponse
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request


@handles(CheckReplicaRequest)
def check_replica(request: Request[CheckReplicaRequest]) -> CheckReplicaResponse:
    message, replicas = request.message, request.broker.replicas
    replica = replicas.replica(message.topic, message.partition)
    if replica is None:
        error = replicas.missing_replica_error(message.topic, message.partition)
        return CheckReplicaResponse(error_code=error, error_message=error.message)
    log, repairs = replica.log, replicas.repairs
    if message.begin:
        repairs.checks.start(log)
    verdict, checked_bytes = repairs.checks.verdict(log)
    repair = repairs.describe((replica.topic_id, message.partition))
    return CheckReplicaResponse(
        verdict=verdict,
        finding=log.finding or (repair.finding if repair else ""),
        checked_bytes=checked_bytes,
        size_bytes=log.size_bytes,
        leader_epoch=replica.core.state.epoch,
        log_end_offset=log.log_end_offset,
        committed_offset=min(log.stored_offset, replica.core.high_watermark),
    )
