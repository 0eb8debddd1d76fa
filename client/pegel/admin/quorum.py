"""Admin calls for the controller quorum: describe it, add and remove voters (KIP-595, KIP-853)."""

from __future__ import annotations

from pegel.admin.base import AdminBase, brokers_share_ms
from pegel.admin.types import QuorumDescription, QuorumReplica
from pegel.cluster.network.pool import Endpoint
from pegel.cluster.unanswered import needing_controller
from pegel.errors import (
    NoControllerError,
    PegelError,
    RequestTimeoutError,
    broker_error,
    check_result,
)
from pegel.protocol.messages.add_raft_voter import (
    AddRaftVoterRequest,
    AddRaftVoterResponse,
    Listener,
)
from pegel.protocol.messages.describe_quorum import (
    DescribeQuorumRequest,
    DescribeQuorumResponse,
    PartitionData,
    ReplicaState,
    TopicData,
)
from pegel.protocol.messages.remove_raft_voter import (
    RemoveRaftVoterRequest,
    RemoveRaftVoterResponse,
)
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.parsing.addresses import write_address

METADATA_TOPIC = "__cluster_metadata"
CONTROLLER_LISTENER = "CONTROLLER"


class QuorumAdmin(AdminBase):
    """The part of ``Admin`` for controllers."""

    async def describe_quorum(self, *, timeout: float | None = None) -> QuorumDescription:
        """The controllers, their progress in the metadata log, and which one leads.

        Raises:
            NoControllerError: no controller is known to lead.
        """
        request = DescribeQuorumRequest(
            topics=[
                TopicData(topic_name=METADATA_TOPIC, partitions=[PartitionData(partition_index=0)])
            ]
        )
        wait = self._timeout(timeout)
        response = await self._first_response(request, wait)
        if response.error_code and response.topics:  # a broker that is cut off cannot know
            response = await self._who_knows_better(request, response, wait / 3)
        found = [p for t in response.topics for p in t.partitions]
        code = response.error_code or (found[0].error_code if found else 0)
        addresses = {
            node.node_id: write_address(listener.host, listener.port)
            for node in response.nodes
            for listener in node.listeners[:1]
        }
        if code and found and found[0].current_voters:
            voters = found[0].current_voters
            silent = [v.replica_id for v in voters if v.last_fetch_timestamp < 0]
            raise NoControllerError({i: addresses.get(i, "?") for i in silent}, len(voters))
        if code or not found:
            raise broker_error(code, "quorum", response.error_message, needs="describe")

        def shown(replica: ReplicaState) -> QuorumReplica:
            return QuorumReplica(
                replica.replica_id,
                addresses.get(replica.replica_id),
                replica.log_end_offset,
                replica.last_fetch_timestamp,
                replica.last_caught_up_timestamp,
                replica.replica_directory_id if replica.replica_directory_id.int else None,
            )

        p = found[0]
        return QuorumDescription(
            p.leader_id,
            p.leader_epoch,
            p.high_watermark,
            tuple(shown(v) for v in p.current_voters),
            tuple(shown(o) for o in p.observers),
        )

    async def _first_response(
        self, request: DescribeQuorumRequest, timeout: float
    ) -> DescribeQuorumResponse:
        """Return the first response from any broker, so that a hung broker does not block this."""

        async def ask(broker: Endpoint) -> DescribeQuorumResponse:
            return await self._cluster.pool.ask(
                broker, request, DescribeQuorumResponse, timeout=timeout
            )

        try:
            async with time_limit(timeout):
                return await self._cluster.metadata.ask_hedged(ask)
        except TimeoutError:
            raise RequestTimeoutError(f"no broker answered within {timeout:g} s") from None

    async def _who_knows_better(
        self, request: DescribeQuorumRequest, told: DescribeQuorumResponse, timeout: float
    ) -> DescribeQuorumResponse:
        """The response of a broker that is in contact with a leader, or else ``told``.

        For a while afterwards, the other brokers are asked last, because they may have stale
        metadata.
        """
        metadata = self._cluster.metadata

        async def ask(broker: Endpoint) -> tuple[Endpoint, DescribeQuorumResponse]:
            answer = await self._cluster.pool.ask(
                broker, request, DescribeQuorumResponse, timeout=timeout
            )
            check_result(answer, "quorum", needs="describe")
            return broker, answer

        try:
            async with time_limit(timeout):
                if not metadata.view.brokers:  # only the cut-off broker may be known
                    await metadata.refresh(timeout=timeout)
                informed, answer = await metadata.ask_hedged(ask)
        except (PegelError, TimeoutError):
            return told
        for broker in metadata.endpoints():
            if (broker.host, broker.port) != (informed.host, informed.port):
                metadata.suspect(broker)
        return answer

    async def add_controller(
        self, node_id: int, host: str, port: int, *, timeout: float | None = None
    ) -> None:
        """Make a running controller a voter; it listens for other controllers at ``host:port``.

        Returns when the change is committed.

        Raises:
            BrokerError: the controller is already a voter, or did not catch up with the others in
                time.
        """
        wait = self._timeout(timeout)
        request = AddRaftVoterRequest(
            timeout_ms=brokers_share_ms(wait),
            voter_id=node_id,
            listeners=[Listener(name=CONTROLLER_LISTENER, host=host, port=port)],
        )
        with needing_controller(self._cluster):
            response = await self._cluster.ask_any(request, AddRaftVoterResponse, timeout=wait)
        check_result(response, f"controller {node_id}", needs="alter")

    async def remove_controller(self, node_id: int, *, timeout: float | None = None) -> None:
        """Remove a controller from the voters, unless it is the last or too few would remain.

        Raises:
            BrokerError: the removal was refused; the message says what is possible instead.
        """
        with needing_controller(self._cluster):
            response = await self._cluster.ask_any(
                RemoveRaftVoterRequest(voter_id=node_id),
                RemoveRaftVoterResponse,
                timeout=self._timeout(timeout),
            )
        check_result(response, f"controller {node_id}", needs="alter")
