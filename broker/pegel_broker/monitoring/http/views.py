"""The JSON pages of a node's HTTP listener, built from its current state on each request.

All except ``health`` and ``readiness`` are written on a thread beside the event loop, following the
rules of ``metrics.collector``.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator

from pegel.metrics.http import HttpRequest, Page, json_page
from pegel.monitoring.accepted import Accepted, accepted
from pegel.runtime.clock import give_way
from pegel.runtime.version import NUMBER
from pegel.text.parsing.addresses import write_address
from pegel.text.plurals import counted
from pegel_broker.coordinator.group.registry import state_of, type_of
from pegel_broker.monitoring.http.access import may_show_groups
from pegel_broker.monitoring.metrics.components import NodeComponents
from pegel_broker.monitoring.metrics.group_lag import GroupLag
from pegel_broker.monitoring.metrics.partitions import ReplicaColumns
from pegel_broker.replication.partition.partition import Follower, Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_controller.node.node import ControllerNode

Entry = dict[str, object]
# After this many partitions, the thread yields to the event loop.
_SLICE = 50
_OUT_OF_TOUCH = (
    "no active controller answers it: it is cut off, or the controllers have no majority"
)
_SEE_LOG = "it needs an operator; its log says why"
_SEARCHING = "no active controller answers it; its log says where it has looked"


def health(node: NodeComponents) -> Page:
    """200 unless the process has failed."""
    if node.failure is not None:
        reason = _SEE_LOG if _is_guarded(node) else node.failure
        return json_page({"status": "failed", "reason": reason}, 503)
    return json_page({"status": "ok"})


def _is_guarded(node: NodeComponents) -> bool:
    """Whether the other pages need a login. Then probes must not learn hosts, paths or topics."""
    return node.authenticator is not None and node.authenticator.is_required()


def _search(node: NodeComponents, is_public: bool) -> str:
    found = node.search
    return _SEARCHING if found and is_public else found


def why_not_ready(node: NodeComponents, *, is_public: bool = False) -> str:
    """Why the node is not ready; "" if it is. With ``is_public``, the reason names nothing.

    A broker is ready when it has caught up with the metadata and is unfenced, a controller when it
    knows a leader.

    A node whose controller lags behind, or does not have its vote yet, is not ready: if the next
    node were stopped now, as in a rolling restart, there would be no majority.
    """
    session = node.session
    missing = ""
    if node.stopping:
        missing = "it is stopping"
    elif found := node.obstacle:
        missing = _SEE_LOG if is_public else found
    elif node.logs is not None and node.logs.loading:
        missing = f"it is {node.logs.loading}"
    elif session is not None and not session.caught_up.is_set():
        missing = _search(node, is_public) or (
            _OUT_OF_TOUCH if node.is_out_of_touch else "it has not caught up with the metadata"
        )
    elif session is not None and session.fenced:
        missing = "the controller has fenced it"
    elif not node.ready:
        missing = _search(node, is_public) or "it is starting"
    elif node.controller is not None:
        missing = _missing_vote(node.controller, 0 if session is None else session.settled_index)
    return missing


def readiness(node: NodeComponents, *, in_sync: bool = False) -> Page:
    """200 if the node is ready, otherwise 503 with the reason; see ``why_not_ready``.

    A node that is out of touch stays ready, and says so: clients can still read from it, and
    write where its in-sync replicas answer. With ``in_sync`` the question is whether another node
    may be stopped; see ``why_not_in_sync``.
    """
    is_public = _is_guarded(node)
    missing = why_not_ready(node, is_public=is_public)
    if in_sync and not missing:
        missing = why_not_in_sync(node, is_public=is_public)
    if missing:
        return json_page({"ready": False, "reason": missing}, 503)
    # A single damaged replica must not make the others on this node unavailable, and a partition
    # that refuses acks=all still accepts other writes.
    found = {
        "offline_replicas": len(node.replicas.offline) if node.replicas is not None else 0,
        "refusing_acks_all": _refusing_acks_all(node),
        "refusing_writes": refusing_writes(node),
        "full_directories": _full_directories(node),
        "missing_topics": _missing_topics(node),
        "may_be_outdated": node.is_out_of_touch,
    }
    return json_page({"ready": True} | {name: count for name, count in found.items() if count})


def why_not_in_sync(node: NodeComponents, *, is_public: bool = False) -> str:
    """Why the cluster cannot rely on this ready node if another one stops; "" if it can."""
    if node.is_out_of_touch:
        return _search(node, is_public) or _OUT_OF_TOUCH
    if node.controller is not None and not node.knows_raft_leader:
        return "its controller is not in contact with the active one"
    behind = _out_of_sync(node)
    return f"{counted(behind, 'replica')} not in sync" if behind else ""


def refusing_writes(node: NodeComponents) -> int:
    """Partitions that this broker leads, and that cannot be written until a controller answers."""
    replicas = node.replicas
    if replicas is None or not node.is_out_of_touch:
        return 0
    led = [one for one in replicas.unsorted() if isinstance(one.core.state, Leader)]
    return sum(not replicas.accepts_writes(one) for one in led)


def _refusing_acks_all(node: NodeComponents) -> int:
    """Partitions that this broker leads, with fewer in-sync replicas than they need."""
    refusing = 0
    for one in [] if node.replicas is None else node.replicas.unsorted():
        state = one.core.state
        if isinstance(state, Leader):
            in_sync = state.count_keeping_up
            takes = accepted(in_sync, one.min_insync_replicas, state.replication_factor)
            refusing += takes is Accepted.WITHOUT_ALL
    return refusing


def _out_of_sync(node: NodeComponents) -> int:
    """Replicas of this broker outside the ISR, except those that a reassignment is adding.

    A partition without a leader does not count either. None of its replicas can catch up, so it
    would take all of their pods out of a Kubernetes Service.
    """
    if node.replicas is None:
        return 0
    own = node.config.node_id
    return sum(
        own in state.replicas and own not in state.keeping_up and own not in state.adding
        for topic in node.replicas.image.topics_by_name.values()
        for state in topic.partitions
        if state.leader >= 0
    )


def _full_directories(node: NodeComponents) -> int:
    """Log directories whose disks are so full that this broker rejects clients' records."""
    directories = [] if node.logs is None else node.logs.directories
    return sum(d.offline is None and d.room.refuses_clients for d in directories)


def _missing_topics(node: NodeComponents) -> int:
    """Declared topics that do not exist, as when they need more brokers than have joined."""
    if node.replicas is None:
        return 0
    return sum(name not in node.replicas.image.topics_by_name for name in node.config.topics)


def _missing_vote(controller: ControllerNode, index: int) -> str:
    """Why the vote of this node's controller does not count; "" if it does, or if it has none."""
    if not controller.raft.running:
        return "its controller does not run"
    if controller.image.index < index:
        return "its controller has not caught up with the metadata log"
    status = controller.status()
    if status.node_id in status.voters and not status.is_voter:
        return "its controller has a new data directory and is not a voter yet"
    return ""


def node_view(node: NodeComponents) -> Page:
    """The information needed first when debugging a node."""
    config = node.config
    head: Entry = {
        "node_id": config.node_id,
        "version": NUMBER,
        "roles": sorted(config.roles),
        "rack": config.rack,
        "data_dir": config.data_dir,
        "ready": node.ready,
        "may_be_outdated": node.is_out_of_touch,
    }
    if node.controller is not None and node.controller.raft.running:
        head["controller"] = _controller(node.controller)
    session, replicas = node.session, node.replicas
    if session is None or replicas is None:
        return json_page(head)
    head["log_directories"] = _directories(node)
    broker: Entry = {
        "cluster_id": session.image.cluster_id,
        "broker_epoch": session.broker_epoch,
        "fenced": session.fenced,
        "metadata_index": session.image.index,
        "connections": node.listener.connections if node.listener else 0,
        "requests_in_flight": node.listener.accounting.in_flight if node.listener else 0,
    }
    return _with_list(head, "broker", broker, "partitions", _entries(replicas.unsorted()))


def partitions_view(node: NodeComponents, request: HttpRequest) -> Page:
    """The replicas of this node; ``?topic=T`` for a single topic."""
    local_replicas = [] if node.replicas is None else node.replicas.unsorted()
    topic = request.parameter("topic")
    if topic:
        local_replicas = [one for one in local_replicas if one.core.topic == topic]
    return _with_list(_head(node), "", {}, "partitions", _entries(local_replicas))


def _head(node: NodeComponents) -> Entry:
    return {"node_id": node.config.node_id, "may_be_outdated": node.is_out_of_touch}


def groups_view(node: NodeComponents) -> Page:
    """The consumer groups that this node coordinates, with their lag by topic."""
    if not may_show_groups(node.config):
        error = (
            "page.access does not allow visitors to see groups: set it to read, and let visitors "
            "log in (http.authentication) if clients do"
        )
        return json_page({"error": error}, 403)
    lag = node.group_lag
    now = node.clock.wall_ms() / 1000
    entries = iter(()) if lag is None else _group_entries(lag, now)
    return _with_list(_head(node), "", {}, "groups", entries)


def _group_entries(lag: GroupLag, now: float) -> Iterator[Entry]:
    topics: dict[str, dict[str, Entry]] = {}
    for (group_id, topic), found in lag.lags.items():
        topics.setdefault(group_id, {})[topic] = {
            "lag_records": found.records,
            "lag_seconds": found.seconds(now),
            "catch_up_seconds": found.catch_up,
        }
    for group in sorted(lag.groups(), key=lambda one: one.group_id):
        yield {
            "group": group.group_id,
            "type": type_of(group),
            "state": state_of(group),
            "generation": group.generation,
            "protocol": group.protocol_name,
            "members": len(group.members),
            "topics": topics.get(group.group_id, {}),
        }


def brokers_view(node: NodeComponents) -> Page:
    """The registered brokers with their HTTP listeners, as far as this node knows them."""
    source = node.session or node.controller
    brokers = [
        {
            "id": b.node_id,
            "fenced": b.fenced,
            "http": write_address(b.host, b.advertised_http_port)
            if b.advertised_http_port > 0
            else None,
        }
        for _, b in (sorted(source.image.brokers.items()) if source else ())
    ]
    return json_page(_head(node) | {"brokers": brokers})


def quorum_view(node: NodeComponents) -> Page:
    """The controller quorum as seen by this controller."""
    controller = node.controller
    if controller is None or not controller.raft.running:
        return json_page({"error": "this node is not a controller"}, 404)
    stats, status = controller.raft.stats, controller.status()
    view = _controller(controller) | {
        "node_id": node.config.node_id,
        "cluster_id": controller.image.cluster_id,
        "directory": status.directory.hex(),
        "has_vote": status.is_voter and status.node_id in status.voters,
        "elections": stats.elections,
        "leader_changes": stats.leader_changes,
        "snapshot_bytes": controller.raft.snapshot_bytes(),
        "follower_lag": {str(k): v for k, v in controller.raft.follower_lag().items()},
        "brokers": [
            {
                "id": b.node_id,
                "host": b.host,
                "port": b.port,
                "rack": b.rack,
                "fenced": b.fenced,
                "shutting_down": b.shutting_down,
                "epoch": b.broker_epoch,
            }
            for _, b in sorted(controller.image.brokers.items())
        ],
    }
    return json_page(view)


def _controller(controller: ControllerNode) -> Entry:
    status = controller.status()
    return {
        "active": controller.active,
        "role": status.role,
        "term": status.term,
        "leader_id": status.leader_id,
        "commit_index": status.commit_index,
        "applied_index": status.applied_index,
        "snapshot_index": status.snapshot_index,
        "last_index": status.last_index,
        "voters": list(status.voters),
    }


def _directories(node: NodeComponents) -> list[Entry]:
    if node.logs is None:
        return []
    found: list[Entry] = []
    for directory in node.logs.directories:
        total, free = node.process_stats.disk_usage.get(directory.path, (-1, -1))
        found.append(
            {
                "path": directory.path,
                "offline": directory.offline,
                "total_bytes": total,
                "free_bytes": free,
                "unwritten_bytes": directory.unwritten_bytes,
                "full": directory.room.refuses_clients,
                "reserved_bytes": directory.room.reserve,
            }
        )
    return found


def _entries(replica: Iterable[LocalReplica]) -> Iterator[Entry]:
    for one in sorted(replica, key=lambda h: h.key):
        yield _entry(one)


def _entry(replica: LocalReplica) -> Entry:
    found, state = ReplicaColumns(), replica.core.state
    found.add([replica])
    entry: Entry = {
        "topic": replica.core.topic,
        "partition": replica.core.partition,
        "leader_epoch": state.epoch,
        "log_start_offset": found.log_start[0],
        "log_end_offset": found.log_end[0],
        "high_watermark": found.high_watermark[0],
        "last_stable_offset": replica.log.last_stable_offset(found.high_watermark[0]),
        "size_bytes": found.size[0],
        "segments": found.segments[0],
        "offline": replica.log.offline,
    }
    if isinstance(state, Leader):
        ends = {str(i): p.log_end_offset for i, p in list(state.followers.items())}
        return entry | {
            "role": "leader",
            "isr": list(state.isr),
            **({"async_replicas": list(state.async_replicas)} if state.async_replicas else {}),
            "replicas": list(state.replicas),
            "follower_end_offsets": ends,
            "open_transactions": found.transactions,
        }
    if isinstance(state, Follower):
        return entry | {"role": "follower", "leader": state.leader_id}
    return entry | {"role": "none"}


def _with_list(head: Entry, inner: str, fields: Entry, name: str, entries: Iterator[Entry]) -> Page:
    """A document with one long list, written in slices, with one element per line.

    The list is ``name``, either in the object ``inner``, next to ``fields``, or at the top level,
    next to ``head``.
    """
    lines = []
    for number, entry in enumerate(entries, 1):
        lines.append(json.dumps(entry))
        if number % _SLICE == 0:
            give_way()
    marker = "\0"
    document = head | ({inner: fields | {name: marker}} if inner else {name: marker})
    text = json.dumps(document, indent=1).replace(
        json.dumps(marker), "[\n" + ",\n".join(lines) + "]" if lines else "[]"
    )
    return Page(200, "application/json", text.encode() + b"\n")
