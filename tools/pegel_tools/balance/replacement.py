"""Decides which node ``pegel cluster replace`` removes, and which gets its vote. Pure."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from pegel.admin.types import ClusterDescription, QuorumDescription
from pegel.text.parsing.addresses import write_address
from pegel.text.plurals import counted
from pegel_tools.balance.model import BrokerLoad, PartitionLoad, PlanError
from pegel_tools.balance.planner import beyond_repair
from pegel_tools.health.judging.sparing import name_topics


def lost_node(
    named: int | None,
    brokers: Sequence[BrokerLoad],
    voters: Collection[int],
    silent: Collection[int],
    running: Collection[int] = (),
) -> int:
    """Return the node that is ``named``, or else the only one that is down.

    ``silent``: the voters that do not respond. ``running``: nodes that are known to run, even if
    their broker is fenced.

    Raises:
        PlanError: that node is running or unknown, or there is not exactly one to choose.
    """
    live = {b.node_id for b in brokers if b.live}
    nodes = {*voters, *(b.node_id for b in brokers)}
    down = {*silent, *(b.node_id for b in brokers)} - live - set(running)
    if named is None:
        if not down:
            raise PlanError("no node is down, so there is nothing to replace")
        if len(down) > 1:
            raise PlanError(f"nodes {_listed(down)} are down: name the one that is lost for good")
        return down.pop()
    if named not in nodes:
        raise PlanError(f"there is no node {named}; the nodes are {_listed(nodes)}")
    if named not in down:
        others = f" (down: {_listed(down)})" if down else ""
        raise PlanError(f"node {named} is running; only a node that is down is replaced{others}")
    return named


def check_replaceable(
    lost: int, brokers: Sequence[BrokerLoad], partitions: Sequence[PartitionLoad]
) -> None:
    """Raise a PlanError with the topics whose replicas cannot be rebuilt, and with the choices."""
    stuck = beyond_repair(brokers, partitions, lost)
    if not stuck:
        return
    only = {p.partition.topic for p in partitions if set(p.replicas) - set(p.adding) == {lost}}
    others = [p for p in partitions if p.partition in stuck and p.partition.topic not in only]
    reasons = []
    if only:
        reasons.append(
            f"it has the only replica of partitions of {', '.join(sorted(only))}. To keep their "
            f"records, start node {lost} with its disk, on any host. To go on with those "
            "partitions empty, start it with a new disk. Or delete the topics (`pegel topics "
            "delete`), run this command again, and restore them if you have a backup (`pegel "
            "backup restore --topic`)"
        )
    if leaderless := [p.partition for p in others if not p.has_leader]:
        topic, number = min(leaderless)
        reasons.append(
            f"there is no leader to copy from for {counted(len(leaderless), 'partition')} of "
            f"{name_topics([*{one.topic for one in leaderless}])}: `pegel explain {topic} "
            f"{number}` says why"
        )
    if cramped := {p.partition.topic for p in others if p.has_leader}:
        reasons.append(
            f"there is no spare broker for {name_topics([*cramped])}: add a broker (in a local "
            "cluster with `pegel cluster add --controller`), or keep fewer replicas with "
            "`pegel topics alter TOPIC --replication N`"
        )
    raise PlanError(f"node {lost} cannot be replaced: {'. Also, '.join(reasons)}")


def next_voter(lost: int, voters: Collection[int], spares: Sequence[str]) -> str | None:
    """Return the one of ``spares`` (ID@HOST:PORT) that gets the vote, or None if none has to.

    If an odd number of voters remains, as after an interrupted replacement, one more would not make
    the quorum any safer.

    Raises:
        PlanError: a voter is needed, and there is not exactly one spare.
    """
    if lost not in voters or len(voters) % 2 == 0:
        return None
    if not spares:
        raise PlanError(
            f"node {lost} is a voter, so another controller has to take its vote: start one with "
            "`pegel cluster add --controller`, or name a running one with --voter ID@HOST:PORT"
        )
    if len(spares) > 1:
        raise PlanError(f"choose who gets the vote of node {lost}: --voter {' or '.join(spares)}")
    return spares[0]


def check_successor(
    node: int,
    host: str,
    port: int,
    lost: int,
    cluster: ClusterDescription,
    quorum: QuorumDescription,
) -> None:
    """Raise a PlanError if the cluster knows that this controller cannot get the vote of ``lost``.

    The controller may have the address of the lost node, but not its id.
    """
    address = write_address(host, port)
    if node in {voter.node_id for voter in quorum.voters}:
        raise PlanError(f"--voter: node {node} is a voter already; give the new controller's id")
    for voter in quorum.voters:
        if voter.address == address and voter.node_id != lost:
            raise PlanError(f"--voter: {address} is the address of voter {voter.node_id}")
    for broker in cluster.brokers:
        if (broker.host, broker.port) == (host, port) and broker.node_id != lost:
            raise PlanError(
                f"--voter: {address} is where clients reach broker {broker.node_id}; give the "
                "address of the new controller's controller.listener"
            )


def _listed(nodes: Collection[int]) -> str:
    return ", ".join(map(str, sorted(nodes)))
