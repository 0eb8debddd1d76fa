"""Requests about the controllers' quorum, which the active controller answers.

DescribeQuorum (KIP-595), AddRaftVoter and RemoveRaftVoter (KIP-853), UnregisterController
(KIP-1312).
"""

from __future__ import annotations

import uuid

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.add_raft_voter import AddRaftVoterRequest, AddRaftVoterResponse
from pegel.protocol.messages.describe_quorum import (
    DescribeQuorumRequest,
    DescribeQuorumResponse,
    Listener,
    Node,
    QuorumPartitionData,
    QuorumTopicData,
    ReplicaState,
)
from pegel.protocol.messages.remove_raft_voter import (
    RemoveRaftVoterRequest,
    RemoveRaftVoterResponse,
)
from pegel.protocol.messages.unregister_controller import (
    UnregisterControllerRequest,
    UnregisterControllerResponse,
)
from pegel.protocol.schema import Message
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.forwarding import ELECTION_SECONDS, ask
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.quorum_messages import (
    AddVoterRequest,
    ChangeVoterResponse,
    RemoveVoterRequest,
)

METADATA_TOPIC = "__cluster_metadata"
LISTENER = "CONTROLLER"
# Together with the search for a leader, less than the 10 s that `pegel cluster quorum` waits.
DESCRIBE_TIMEOUT_MS = 5_000
REMOVE_TIMEOUT_MS = 30_000
_NO_ID = uuid.UUID(int=0)


@handles(DescribeQuorumRequest)
async def describe_quorum(request: Request[DescribeQuorumRequest]) -> DescribeQuorumResponse:
    """Describes the only partition of the metadata log; any other is unknown.

    While no controller leads, returns an error together with what this broker knows: which
    controllers respond.
    """
    message = request.message
    if not await request.broker.controllers.finds_leader(ELECTION_SECONDS):
        return _leaderless(request.broker)
    status = await _status(request)
    if isinstance(status, ErrorCode):
        if not await request.broker.controllers.finds_leader(0):  # it is gone meanwhile
            return _leaderless(request.broker)
        return DescribeQuorumResponse(error_code=status, error_message=status.message)
    wall_ms = request.broker.world.clock.wall_ms()
    wanted: dict[str, dict[int, None]] = {}  # each only once
    for topic in message.topics:
        indexes = (p.partition_index for p in topic.partitions)
        wanted.setdefault(topic.topic_name, {}).update(dict.fromkeys(indexes))
    topics = []
    for name, named in wanted.items():
        partitions = [
            _partition(status, index, wall_ms)
            if (name, index) == (METADATA_TOPIC, 0)
            else QuorumPartitionData(
                partition_index=index,
                error_code=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
                error_message=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION.message,
            )
            for index in named
        ]
        topics.append(QuorumTopicData(topic_name=name, partitions=partitions))
    if not any(not p.error_code for topic in topics for p in topic.partitions):
        return DescribeQuorumResponse(error_message="", topics=topics)
    return DescribeQuorumResponse(
        error_message="",
        topics=topics,
        nodes=_nodes(status),
    )


async def _status(request: Request[Message]) -> m.StatusResponse | ErrorCode:
    return await ask(request, "status", m.StatusRequest(), DESCRIBE_TIMEOUT_MS, m.StatusResponse)


def _nodes(status: m.StatusResponse) -> list[Node]:
    return [
        Node(node_id=v.node_id, listeners=[Listener(name=LISTENER, host=v.host, port=v.port)])
        for v in status.voters
        if v.port >= 0
    ]


def _leaderless(broker: Broker) -> DescribeQuorumResponse:
    status = m.StatusResponse(
        commit_index=broker.image.index,
        voters=tuple(
            m.VoterStatus(node_id, host, port, last_heard_ms=0 if answers else -1)
            for node_id, ((host, port), answers) in broker.controllers.controllers().items()
        ),
    )
    partition = _partition(status, 0, broker.world.clock.wall_ms())
    return DescribeQuorumResponse(
        error_code=ErrorCode.REQUEST_TIMED_OUT,
        error_message="there is no active controller",
        topics=[QuorumTopicData(topic_name=METADATA_TOPIC, partitions=[partition])],
        nodes=_nodes(status),
    )


def _partition(status: m.StatusResponse, number: int, wall_ms: int) -> QuorumPartitionData:
    # Kafka's offsets are those of the next entry, while our indexes are those of the last one.
    return QuorumPartitionData(
        partition_index=number,
        error_message="",
        leader_id=status.leader_id,
        leader_epoch=status.term,
        high_watermark=status.commit_index + 1,
        current_voters=[_replica(v, status.leader_id, wall_ms) for v in status.voters],
        observers=[_replica(v, status.leader_id, wall_ms) for v in status.observers],
    )


def _replica(voter: m.VoterStatus, leader_id: int, wall_ms: int) -> ReplicaState:
    fetched, caught_up = (
        -1 if ago < 0 else wall_ms - ago for ago in (voter.last_heard_ms, voter.last_caught_up_ms)
    )
    return ReplicaState(
        replica_id=voter.node_id,
        replica_directory_id=uuid.UUID(bytes=voter.directory) if voter.directory else _NO_ID,
        log_end_offset=-1 if voter.log_end_index < 0 else voter.log_end_index + 1,
        last_fetch_timestamp=caught_up if voter.node_id == leader_id else fetched,
        last_caught_up_timestamp=caught_up,
    )


def _wanted(directory: uuid.UUID) -> bytes:
    """Empty if any directory is acceptable."""
    return b"" if directory == _NO_ID else directory.bytes


@handles(AddRaftVoterRequest)
async def add_raft_voter(request: Request[AddRaftVoterRequest]) -> AddRaftVoterResponse:
    """Always responds after the change is committed, whatever ``ack_when_committed`` says.

    Without a directory id, which Apache Kafka rejects, the directory that the controller currently
    uses gets the vote.
    """
    message = request.message
    if message.voter_id < 0 or not message.listeners:
        code = ErrorCode.INVALID_REQUEST
        why = "A controller needs an id and the address of a listener."
        return AddRaftVoterResponse(error_code=code, error_message=why)
    listener = message.listeners[0]
    asked = AddVoterRequest(
        message.voter_id,
        listener.host,
        listener.port,
        message.cluster_id,
        message.timeout_ms,
        directory=_wanted(message.voter_directory_id),
    )
    answer = await ask(request, "add_voter", asked, message.timeout_ms, ChangeVoterResponse)
    if isinstance(answer, ErrorCode):
        return AddRaftVoterResponse(error_code=answer, error_message=answer.message)
    return AddRaftVoterResponse(error_code=answer.error, error_message=answer.message or None)


@handles(RemoveRaftVoterRequest)
async def remove_raft_voter(request: Request[RemoveRaftVoterRequest]) -> RemoveRaftVoterResponse:
    message = request.message
    asked = RemoveVoterRequest(
        message.voter_id,
        message.cluster_id,
        REMOVE_TIMEOUT_MS,
        directory=_wanted(message.voter_directory_id),
    )
    answer = await ask(request, "remove_voter", asked, REMOVE_TIMEOUT_MS, ChangeVoterResponse)
    if isinstance(answer, ErrorCode):
        return RemoveRaftVoterResponse(error_code=answer, error_message=answer.message)
    return RemoveRaftVoterResponse(error_code=answer.error, error_message=answer.message or None)


@handles(UnregisterControllerRequest)
async def unregister_controller(
    request: Request[UnregisterControllerRequest],
) -> UnregisterControllerResponse:
    """Confirms that the cluster has forgotten the controller.

    Kafka keeps a registration beside the vote, and its tools remove one after the other. Here the
    vote is all there is, so RemoveRaftVoter has left nothing to do.
    """
    message = request.message
    status = await _status(request)
    if isinstance(status, ErrorCode):
        return UnregisterControllerResponse(error_code=status, error_message=status.message)
    if any(voter.node_id == message.controller_id for voter in status.voters):
        why = f"Controller {message.controller_id} is a voter: remove it from the quorum first."
        return UnregisterControllerResponse(error_code=ErrorCode.INVALID_REQUEST, error_message=why)
    return UnregisterControllerResponse()
