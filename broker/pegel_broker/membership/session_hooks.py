"""What a ``BrokerSession`` tells its broker, and what it asks of it for each heartbeat."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from uuid import UUID

from pegel_controller.metadata import MetadataDelta, MetadataImage
from pegel_controller.rpc.messages import HandOver, Shortfall, SlowBroker
from pegel_controller.rpc.node_messages import AddressCheck, ClusterTime, Precautions, SetAside
from pegel_controller.rpc.recovery_messages import LogEnd, Wanted


@dataclass(frozen=True, slots=True, kw_only=True)
class SessionListener:
    """What the broker does when the controller says so.

    Attributes:
        on_metadata: called for every change, in order.
        on_lease: until this time (monotonic seconds), no other broker leads in its place.
        on_lost: revokes the lease. The broker was fenced, is about to ask for that, or is no longer
            registered.
        on_hand_over: stops writes to these partitions, which will get another leader. Returns all
            that are waiting for one.
        acknowledge: waits briefly until earlier writes to these partitions are acknowledged.
        on_slow_brokers: called with the brokers that the controller has found slow.
        try_disk: syncs a small file, so that a disk which hangs shows in ``disk_stalled``.
        on_cluster_time: called with the time that most nodes' clocks show.
        on_silence: called again and again while no controller responds.
        on_rival: called again and again while another process runs with this broker's id.
        on_failed: called with the reason if the session cannot continue.
    """

    on_metadata: Callable[[MetadataDelta, MetadataImage], None]
    on_lease: Callable[[float], None] = lambda _until: None
    on_lost: Callable[[], None] = lambda: None
    on_hand_over: Callable[[tuple[HandOver, ...]], tuple[HandOver, ...]] = lambda _partitions: ()
    acknowledge: Callable[[tuple[HandOver, ...]], Awaitable[None]] | None = None
    on_slow_brokers: Callable[[tuple[SlowBroker, ...]], None] = lambda _slow: None
    try_disk: Callable[[], None] = lambda: None
    on_cluster_time: Callable[[ClusterTime], None] = lambda _time: None
    on_silence: Callable[[], None] = lambda: None
    on_rival: Callable[[], None] = lambda: None
    on_failed: Callable[[str], None] = lambda _reason: None


@dataclass(frozen=True, slots=True, kw_only=True)
class BrokerStatus:
    """What the controller has to know about the broker. The defaults describe a healthy one.

    Attributes:
        disk_stalled: for how many seconds its disk has not responded.
        disk_full: whether its disk has no room for records.
        has_unreported_failures: whether logs have failed that the controller does not know of. It
            must not elect this broker until it does.
        has_pending_replicas: whether some replicas have yet to apply the newest metadata.
        loading: (topic id, partition) whose standby coordinators are still replaying their logs,
            or whose replicas await a repair.
        unreachable: the nodes that do not respond to this one.
        slow_brokers: the brokers that keep holding up writes to the partitions led here.
        shortfalls: the followers that lack records which this broker has acknowledged.
        log_ends: the log ends of these leaderless partitions, as far as they no longer change.
        set_aside: the folders with records that no replica uses.
        precautions: the expiry that it holds back, and what it has corrected.
        address_check: whether its advertised address leads to this process.
    """

    disk_stalled: Callable[[], float] = lambda: 0.0
    disk_full: Callable[[], bool] = lambda: False
    has_unreported_failures: Callable[[], bool] = lambda: False
    has_pending_replicas: Callable[[], bool] = lambda: False
    loading: Callable[[], tuple[tuple[UUID, int], ...]] = lambda: ()
    unreachable: Callable[[], tuple[int, ...]] = lambda: ()
    slow_brokers: Callable[[], tuple[SlowBroker, ...]] = lambda: ()
    shortfalls: Callable[[], tuple[Shortfall, ...]] = lambda: ()
    log_ends: Callable[[tuple[Wanted, ...]], tuple[LogEnd, ...]] = lambda _wanted: ()
    set_aside: Callable[[], SetAside | None] = lambda: None
    precautions: Callable[[], Precautions] = Precautions
    address_check: Callable[[], AddressCheck] = lambda: AddressCheck.NOT_NEEDED
