"""What nodes report for an operator: clones, records set aside, and their precautions. Pure."""

from __future__ import annotations

import shlex
from collections import defaultdict
from collections.abc import Sequence
from pathlib import PurePosixPath

from pegel.admin.types import BrokerDescription, NodeDescription
from pegel.text.parsing.addresses import write_address
from pegel.text.plurals import counted, joined, span
from pegel_tools.health.judging.problem import Health, Problem

_DAY_MS = 86_400_000
# The default retention. A clock that is wrongly this far ahead is about to delete everything.
_AHEAD_FROM_MS = 7 * _DAY_MS
# The default of message.timestamp.after.max.ms.
_REFUSES_FROM_MS = 3_600_000


def second_process_problems(nodes: Sequence[NodeDescription]) -> list[Problem]:
    return [
        Problem(
            Health.DEGRADED,
            f"a second process, on {node.second_process}, runs with the id of node {node.node_id}",
            "stop the one that is a copy, or give it its own node.id and an empty data directory",
            "second process",
            {"node": node.node_id, "host": node.second_process},
        )
        for node in nodes
        if node.second_process
    ]


def shared_address_problems(brokers: Sequence[BrokerDescription]) -> list[Problem]:
    """Live brokers that advertise one address, which can lead to only one of them."""
    by_address: dict[str, list[int]] = defaultdict(list)
    for broker in brokers:
        if not broker.fenced:
            by_address[write_address(broker.host, broker.port)].append(broker.node_id)
    return [
        Problem(
            Health.DEGRADED,
            f"brokers {joined([str(one) for one in ids])} advertise the same address, {address}",
            "give each broker its own address in advertised.listeners, and restart it",
            "shared address",
            {"brokers": ids, "address": address},
        )
        for address, ids in by_address.items()
        if len(ids) > 1
    ]


def set_aside_problems(nodes: Sequence[NodeDescription]) -> list[Problem]:
    """Records that may have been acknowledged, but that the cluster does not serve."""
    found = []
    for node in nodes:
        if not node.set_aside:
            continue
        paths = [PurePosixPath(path) for path in node.set_aside]
        # A folder is called TOPIC-PARTITION.ID-stray, or journal.ID-stray.
        names = sorted({path.name.rpartition(".")[0] for path in paths})
        partitions = [name for name in names if name != "journal"]
        journal = ["a journal that it could not replay in full"] if "journal" in names else []
        what = " and ".join(journal + [f"records of {', '.join(partitions)}"] * bool(partitions))
        more = " and others" if node.set_aside_count > len(paths) else ""
        directory = str(paths[0].parent)
        text = (
            f"broker {node.node_id} has set aside {what}{more} "
            f"({counted(node.set_aside_count, 'folder')}): "
            f"{'they' if partitions else 'its records'} may be the last copy"
        )
        command = (
            f"on its host, pegel backup salvage PLACE {shlex.quote(directory)}; restore what you "
            "need, then remove the folders whose names end in -stray"
        )
        about: dict[str, object] = {
            "broker": node.node_id,
            "partitions": partitions,
            "journal": bool(journal),
            "n": node.set_aside_count,
            "path": directory,
        }
        found.append(Problem(Health.DEGRADED, text, command, "set aside", about))
    return found


def held_expiry_problems(nodes: Sequence[NodeDescription]) -> list[Problem]:
    """Brokers that doubt the time, and let data expire by an earlier one.

    After a sleep or a long downtime, the later time is right, so the doubt alone is only a note.
    This host's clock can show that the jump was wrong.
    """
    ahead_ms = max((node.ahead_of_client_ms for node in nodes), default=0)
    health, cause = (
        Health.HEALTHY,
        (
            "the clocks have jumped ahead, as after a sleep or a long downtime, or no majority of "
            "them agrees"
        ),
    )
    if ahead_ms > _AHEAD_FROM_MS:
        health, cause = (
            Health.DEGRADED,
            (
                f"the cluster's time is {ahead_ms // _DAY_MS:,} days ahead of this host's, which "
                "no downtime explains"
            ),
        )
    found = []
    for node in nodes:
        if seconds := node.expiry_held_back_ms / 1000:
            text = f"broker {node.node_id} delays time-based retention by {span(seconds)}: {cause}"
            command = (
                "check the clocks (timedatectl): if most of them show the later time, data expires "
                "by that time after clock.doubt.ms, an hour by default"
            )
            about = {"broker": node.node_id, "seconds": seconds}
            found.append(Problem(health, text, command, "expiry held", about))
    return found


def late_clock_problems(nodes: Sequence[NodeDescription]) -> list[Problem]:
    """A cluster that is far behind this host. Its nodes cannot notice that among themselves."""
    return [
        Problem(
            Health.DEGRADED,
            f"the clock of node {node.node_id} is {span(node.behind_client_ms / 1000)} behind this "
            "host's: by default, records from here are refused with INVALID_TIMESTAMP",
            "run timedatectl here and on the nodes' hosts",
            "clock off",
            {"node": node.node_id, "seconds": -node.behind_client_ms / 1000},
        )
        for node in nodes
        if node.behind_client_ms > _REFUSES_FROM_MS
    ]


def correction_problems(nodes: Sequence[NodeDescription]) -> list[Problem]:
    """What brokers have corrected. Nothing is left to repair, so the cluster is healthy."""
    return [
        Problem(
            Health.HEALTHY,
            f"logs have lost their last records, so broker {node.node_id} has made "
            f"{counted(node.correction_count, 'correction')}: {'; '.join(node.corrections)}",
            "send the lost records again if you can; records survive a power cut with acks=all, "
            "unless their topic has write.caching=true",
            "corrected",
            {"broker": node.node_id, "n": node.correction_count, "latest": list(node.corrections)},
        )
        for node in nodes
        if node.correction_count
    ]


def cordoned_text(broker: int) -> str:
    return f"broker {broker} was drained, so it gets no replicas until it is restarted"


def cordon_problems(nodes: Sequence[NodeDescription]) -> list[Problem]:
    """Drained brokers that still run. An operator has asked for that, so this is only a note."""
    return [
        Problem(
            Health.HEALTHY,
            cordoned_text(node.node_id),
            f"to remove it, take the steps that `pegel cluster drain {node.node_id}` ends with; "
            "to use it again, restart it",
            "cordoned",
            {"broker": node.node_id},
        )
        for node in nodes
        if node.is_cordoned
    ]


def overload_problems(nodes: Sequence[NodeDescription]) -> list[Problem]:
    """Brokers that hold up writes under load. No replica is missing, so this is only a note."""
    return [
        Problem(
            Health.HEALTHY,
            f"broker {node.node_id} {node.overloaded}. It is busy, or other brokers are late too, "
            "so no leader moves",
            "send larger batches, spread the load over more partitions, or add processors",
            "overloaded",
            {"broker": node.node_id, "evidence": node.overloaded},
        )
        for node in nodes
        if node.overloaded
    ]
