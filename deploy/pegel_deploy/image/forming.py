"""Forms one cluster of brokers that were configured for ZooKeeper, and know nothing of each other.

All that they have in common is the address of ZooKeeper, so they meet there. The first one claims
the role of controller with an ephemeral node, and the others join it as brokers. These keep a
second ephemeral node, which says that the cluster exists: then a broker that has lost its data does
not begin another one. If it has done so because nobody else was running, the controller objects
with a third node when it returns. Nothing else is kept in ZooKeeper: a data directory shows which
role its node had, and that role never changes.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Protocol

from pegel_deploy.image.conventions import ContainerError

_log = logging.getLogger("pegel.container")

# ZooKeeper's first id for brokers without one.
FIRST_GENERATED_ID = 1001
# Seconds for which other brokers leave the role to the first one, which has it if they are added to
# a cluster that exists.
HEAD_START = 3.0
# Seconds for which a controller with data waits for one that began without data to stop.
OBJECTION_WAIT = 15.0
_REPORT_INTERVAL = 10.0
_WAITING = "waiting for the broker that is the controller of this cluster to start"
_LEFT_OVER = (
    f"{_WAITING}: this broker is empty, but others have data. If this one was the controller, give "
    'it its volume back, or see docs/operations/recovery.md, "The only controller is lost"'
)


class UnreachableError(Exception):
    """ZooKeeper does not answer at the moment."""


@dataclass(frozen=True, slots=True)
class Claim:
    """The node that is the controller; ``controller`` and ``bootstrap`` are host:port."""

    node_id: int
    controller: str
    bootstrap: str


class MeetingPoint(Protocol):
    """ZooKeeper. Each method may raise UnreachableError."""

    def read(self) -> Claim | None: ...

    def claim(self, claim: Claim) -> bool:
        """Returns False if there is a claim already. It lasts as long as this process."""

    def is_marked(self) -> bool:
        """Whether a running broker belongs to a cluster."""

    def mark(self) -> None:
        """Says that this broker belongs to a cluster, for as long as this process lives."""

    def has_objection(self) -> bool:
        """Whether a controller with data has found its role taken."""

    def set_objection(self, *, stands: bool) -> None:
        """Makes or withdraws that objection. It also ends with this process."""

    def next_number(self) -> int:
        """0, then 1, and so on."""


@dataclass(frozen=True, slots=True)
class Candidate:
    """This broker.

    Attributes:
        claim: what it would claim.
        has_id: whether the id in the claim is its own, and not only the default.
        was_controller, was_broker: the role in its data directory; neither if that is empty.
        expects_others: whether its settings make sense only with more brokers.
    """

    claim: Claim
    has_id: bool = True
    was_controller: bool = False
    was_broker: bool = False
    expects_others: bool = False

    @property
    def is_empty(self) -> bool:
        return not (self.was_controller or self.was_broker)

    @property
    def is_likely_first(self) -> bool:
        return self.claim.node_id in (0, 1, FIRST_GENERATED_ID)


@dataclass(frozen=True, slots=True)
class Place:
    """This node's id, and the controller of its cluster."""

    node_id: int
    claim: Claim

    @property
    def is_controller(self) -> bool:
        return self.node_id == self.claim.node_id


def take_place(
    own: Candidate, point: MeetingPoint, is_alive: Callable[[Claim], bool], ticks: Iterator[float]
) -> Place:
    """Waits until this node is the controller, or another one is and accepts connections.

    Args:
        ticks: pauses between attempts, and yields the seconds since the first.

    Raises:
        ContainerError: this node cannot be part of the cluster that is there.
    """
    reported = 0.0
    objected_at: float | None = None
    for waited in ticks:
        is_left_over = False
        try:
            if own.was_broker:
                point.mark()
            held = point.read()
            is_left_over = held is None and own.is_empty and point.is_marked()
            is_free = held is None and not is_left_over
            if is_free and objected_at is not None:
                point.set_objection(stands=False)
            if is_free and _may_claim(own, waited) and point.claim(own.claim):
                return Place(own.claim.node_id, own.claim)
            # The claim of a node that was killed stays for some seconds, also that of this one.
            if held is not None and is_alive(held):
                if not own.was_controller:
                    return _join(own, held, point)
                point.set_objection(stands=True)
                objected_at = waited if objected_at is None else objected_at
                if waited >= objected_at + OBJECTION_WAIT:
                    raise separate_clusters(own, held)
        except UnreachableError:
            pass
        if waited >= reported + _REPORT_INTERVAL:
            reported = waited
            _log.warning("%s", _LEFT_OVER if is_left_over else _WAITING)
    raise ContainerError("the broker that is the controller of this cluster has not started")


def _may_claim(own: Candidate, waited: float) -> bool:
    if own.was_broker:
        return False
    return own.was_controller or own.is_likely_first or waited >= HEAD_START


def _join(own: Candidate, held: Claim, point: MeetingPoint) -> Place:
    if not own.has_id:
        return Place(FIRST_GENERATED_ID + 1 + point.next_number(), held)
    if own.claim.node_id == held.node_id:
        raise ContainerError(
            f"the broker at {held.bootstrap} has the id {held.node_id} too: give each its own "
            "KAFKA_BROKER_ID"
        )
    return Place(own.claim.node_id, held)


def place_without_zookeeper(own: Candidate, zookeeper: str) -> Place:
    """A single broker needs no ZooKeeper. Raises ContainerError if there seem to be more."""
    is_single = own.is_likely_first and not own.expects_others
    if own.was_broker or not (own.was_controller or is_single):
        raise ContainerError(
            f"ZooKeeper does not answer at {zookeeper}, so this broker cannot find the others of "
            f"its cluster. Start ZooKeeper, or {_lines_to_add(own)}"
        )
    _log.warning(
        "ZooKeeper does not answer at %s, so other brokers cannot find this one. If there are any, "
        "start ZooKeeper, or %s",
        zookeeper,
        _lines_to_add(own),
    )
    return Place(own.claim.node_id, own.claim)


def keep_claim(own: Candidate, point: MeetingPoint, is_alive: Callable[[Claim], bool]) -> None:
    """Claims again what ZooKeeper has lost, or has never been told.

    Raises:
        ContainerError: another broker has become a controller in the meantime, or was one before
            this broker began a cluster.
    """
    try:
        held = point.read()
        if held is None:
            point.claim(own.claim)
        elif held != own.claim and is_alive(held):
            raise separate_clusters(own, held)
        if own.is_empty and point.has_objection():
            raise ContainerError(
                f"this broker ({own.claim.node_id}) began a new cluster with an empty volume, but "
                "the controller of an older one is back. Remove this broker's data, and start it "
                'again (docs/operations/recovery.md, "Two clusters with one id")'
            )
    except UnreachableError:
        pass


def keep_mark(point: MeetingPoint) -> None:
    """Marks the cluster again, if the broker that had done so has ended."""
    with suppress(UnreachableError):
        point.mark()


def follow(place: Place, point: MeetingPoint, on_claim: Callable[[Claim], None]) -> None:
    """Keeps a broker's mark, and reports the current claim of its controller."""
    keep_mark(point)
    with suppress(UnreachableError):
        held = point.read()
        if held is not None and held.node_id == place.claim.node_id:
            on_claim(held)


def separate_clusters(own: Candidate, other: Claim) -> ContainerError:
    return ContainerError(
        f"this broker ({own.claim.node_id}) and broker {other.node_id} at {other.bootstrap} share "
        "a ZooKeeper, but have begun separate clusters. Remove the data of the one whose records "
        "you do not need, and start it after the other"
    )


def _lines_to_add(own: Candidate) -> str:
    node_id, address = own.claim.node_id, own.claim.controller
    port = address.rpartition(":")[2]
    return (
        "add these lines to the environment of each broker, with its own id in the first, and an "
        "entry for every broker in the second:\n"
        f"      KAFKA_BROKER_ID: {node_id}\n"
        f"      KAFKA_CONTROLLER_QUORUM_VOTERS: {node_id}@{address},ID@SERVICE:{port}"
    )
