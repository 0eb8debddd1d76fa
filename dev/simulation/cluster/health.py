"""What must hold after the faults have ended: a healthy cluster with identical replicas."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations

from dev.simulation.cluster.checks import Key
from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.machine import LOGS
from dev.simulation.cluster.workload import EXPIRING
from dev.support.compaction_history import records_of, table_of
from pegel_controller.metadata.image import PartitionState
from pegel_controller.metadata.quorum_recovery import recovery_of


def _damaged(cluster: Cluster) -> set[tuple[int, str, int]]:
    """Replicas that are offline because of damaged files, if a fault may have damaged them.

    Such a replica must neither become leader nor be repaired by truncating committed records.
    """
    return {
        (n, replica.core.topic, replica.core.partition)
        for n, replica in cluster.replica()
        if replica.log.offline is not None
        and "damaged" in replica.log.offline
        and cluster.nodes[n].disk.may_be_damaged
    }


def _out_of_reach(state: PartitionState, but_for: int | None) -> bool:
    """Whether only the broken node can become leader.

    That is so if it is the only member of ISR ∪ ELR or, if both are empty, the first of the last
    known ELR. If that one has lost its disk, any replica may be the only one with records.
    """
    if state.is_last_known_empty and but_for in state.replicas:
        return True
    may_lead = state.isr + state.elr or state.last_known_elr[:1]
    return but_for is not None and {*may_lead} == {but_for}


def out_of_reach(cluster: Cluster, but_for: int | None) -> set[tuple[str, int]]:
    """Partitions without any guarantees while the node ``but_for`` is permanently broken."""
    return {
        (name, number)
        for name, topic in cluster.image().topics_by_name.items()
        for number, state in enumerate(topic.partitions)
        if _out_of_reach(state, but_for)
    }


def rack_return_is_deferred(cluster: Cluster) -> bool:
    """Whether replicas share a rack while a broker that failed repeatedly may not get them yet."""
    states = (s for topic in cluster.image().topics_by_name.values() for s in topic.partitions)
    return any(state.stand_ins for state in states) and any(
        node.controller.controller.brokers.crash_loops.waiting(cluster.nodes[n].clock.monotonic())
        for n, node in cluster.running()
        if node.controller is not None and node.controller.active
    )


def unhealthy(
    cluster: Cluster, but_for: int | None = None, *, quiet: bool = True, racks: bool = True
) -> str | None:
    """Why the cluster is not healthy after the faults have ended; None if it is.

    ``quiet``: nobody is writing, so replicas must be identical.
    ``racks``: replicas must be back on separate racks.
    """
    active = cluster.active_controller()
    if active is None:
        return "no active controller"
    without_vote = set(cluster.controllers) - set(cluster.voters()) - {but_for}
    if without_vote:
        return f"controllers {sorted(without_vote)} do not vote"
    image = cluster.image()
    for n, machine in cluster.nodes.items():
        if n == but_for or n in cluster.retired or "broker" not in machine.config.roles:
            continue
        node = machine.node
        if node is None or not node.ready.is_set() or node.session is None:
            return f"node {n} is not ready"
        if node.session.fenced:
            return f"broker {n} is fenced"
        if node.session.image.index < image.index:
            return f"broker {n} lags behind in the metadata"
    damaged = _damaged(cluster)
    for name, topic in sorted(image.topics_by_name.items()):
        for number, state in enumerate(topic.partitions):
            wanted = {
                r for r in state.replicas if r != but_for and (r, name, number) not in damaged
            }
            if not wanted:
                continue
            if _out_of_reach(state, but_for):
                continue
            if (state.adding or state.removing) and but_for not in state.replicas:
                return f"{name}-{number} is still moved ({state.adding}, {state.removing})"
            if racks and state.stand_ins and but_for is None and not damaged:
                return f"{name}-{number} has two replicas on one rack: {state.replicas}"
            if state.leader < 0:
                return f"{name}-{number} has no leader (ISR {state.isr}, ELR {state.elr})"
            if not wanted <= set(state.keeping_up):
                return f"{name}-{number} has the ISR {state.isr} of {state.replicas}"
    return _unequal(cluster) if but_for is None and quiet else None


def _unequal(cluster: Cluster) -> str | None:
    ends: dict[Key, set[tuple[int, int]]] = {}
    for _, replica in cluster.replica():
        log = replica.log
        if log.offline is not None and _damaged(cluster):
            continue
        if log.offline is not None:
            return f"{log.topic}-{log.partition} is offline: {log.offline}"
        key = (replica.topic_id.int, replica.core.partition)
        ends.setdefault(key, set()).add((log.log_end_offset, replica.core.high_watermark))
        if len(ends[key]) > 1 or log.stored_offset != log.log_end_offset:
            return f"replicas of {log.topic}-{log.partition} differ: {sorted(ends[key])}"
        if replica.core.high_watermark != log.log_end_offset:
            return f"{log.topic}-{log.partition}: the high watermark is below the log end"
    return _left_over(cluster)


def _left_over(cluster: Cluster) -> str | None:
    """Files of a replica that its broker no longer has: a slow disk deletes them late.

    After a recovery of the quorum, records that would be truncated are set aside on purpose.
    So are committed records after an unclean election, and damaged files that may have records
    which no replica has.
    """
    replica = {(n, f"{h.core.topic}-{h.core.partition}") for n, h in cluster.replica()}
    for n, folder in sorted({(n, folder) for n, folder, _ in _segments(cluster)} - replica):
        is_excused = recovery_of(cluster.image()) or n in cluster.rotten
        if not (folder.endswith("-stray") and (is_excused or _was_unclean(cluster, folder))):
            return f"broker {n} still has the files of {folder}"
    return None


def _was_unclean(cluster: Cluster, stray_folder: str) -> bool:
    topic, _, number = stray_folder.rpartition(".")[0].rpartition("-")
    state = cluster.image().partition(topic, int(number))
    return state is not None and bool(state.unclean_epochs)


def _segments(cluster: Cluster) -> Iterator[tuple[int, str, str]]:
    """Node, partition and name of each segment file that no fault has damaged."""
    for n, machine in cluster.nodes.items():
        if machine.disk.may_be_damaged or n in cluster.retired:
            continue
        for path in machine.disk.files:
            folder, _, name = path.removeprefix(f"{LOGS}/").rpartition("/")
            if name.endswith(".log") and name[0].isdigit() and not folder.endswith("-delete"):
                yield n, folder, name


def compare_files(cluster: Cluster) -> None:
    """The replicas' segment files must be identical, starting from the higher log start offset.

    Each replica is compacted at its own times, so those only have to mean the same.
    """
    # Retention closes a leader's active segment early, so the segments of its replicas differ.
    expiring = f"{EXPIRING}-0"
    compacted = {
        f"{replica.log.topic}-{replica.log.partition}"
        for _, replica in cluster.replica()
        if replica.log.config.compact_policy
    } - {expiring}
    # So does a rebuild of the active segment's index. Such logs are compared as one file.
    uneven = {path.rpartition("/")[2] for paths in cluster.rotten.values() for path in paths}
    uneven |= _rolled_at_a_new_epoch(cluster)
    logs: dict[tuple[str, str], dict[int, bytes]] = {}
    for n, folder, name in sorted(_segments(cluster)):
        data = cluster.nodes[n].disk.files[f"{LOGS}/{folder}/{name}"].data
        by_node = logs.setdefault((folder, "*.log" if folder in uneven else name), {})
        by_node[n] = by_node.get(n, b"") + data
    for (folder, name), by_node in sorted(logs.items()):
        if folder not in {*compacted, expiring} and len(set(by_node.values())) > 1:
            sizes = {n: len(data) for n, data in by_node.items()}
            cluster.fail(f"replicas' files differ: {folder}/{name}, bytes by node {sizes}")
    for folder in sorted(compacted):
        whole: dict[int, bytes] = {}
        for _, by_node in sorted(item for item in logs.items() if item[0][0] == folder):
            for n, data in by_node.items():
                whole[n] = whole.get(n, b"") + data
        if problem := _other_meaning(whole):
            cluster.fail(f"replicas' files differ: {folder}: {problem}")


def _rolled_at_a_new_epoch(cluster: Cluster) -> set[str]:
    """Partitions in which a replica's segment begins with a new leader's first record.

    The replica may have rolled for a larger batch of the old leader, and then truncated that batch.
    """
    found: set[str] = set()
    for _, replica in cluster.replica():
        log = replica.log
        starts = {start for _, start in log.epochs.entries()[1:]}
        if any(segment.base_offset in starts for segment in log.state.segments.all[1:]):
            found.add(f"{log.topic}-{log.partition}")
    return found


def _other_meaning(logs: dict[int, bytes]) -> str | None:
    """How compacted replicas differ: in a record that both have, or in the value of a key."""
    records = {n: records_of(data) for n, data in sorted(logs.items())}
    for one, other in combinations(records, 2):
        at = {record.offset: record for record in records[one]}
        for record in records[other]:
            if at.get(record.offset, record) != record:
                return f"nodes {one} and {other} have different records at offset {record.offset}"
        if table_of(records[one]) != table_of(records[other]):
            return f"nodes {one} and {other} have different values for some keys"
    return None
