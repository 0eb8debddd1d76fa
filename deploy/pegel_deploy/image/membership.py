"""Keeps the nodes of a file in one cluster: those with ZooKeeper find their controller there."""

from __future__ import annotations

import logging
import os
import re
import signal
import socket
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from functools import partial
from ipaddress import ip_address

from pegel.text.parsing.addresses import parse_address, write_address
from pegel_deploy.image import forming
from pegel_deploy.image.conventions import ContainerError
from pegel_deploy.image.environment import spare_port
from pegel_deploy.image.forming import FIRST_GENERATED_ID, Candidate, Claim, Place
from pegel_deploy.image.volumes import EarlierRun
from pegel_deploy.image.zookeeper import ZooKeeper, accepts_connections, addresses, resolve

_log = logging.getLogger("pegel.container")

# Seconds between attempts to find the controller, and between checks of its claim.
_ATTEMPT_INTERVAL = 0.25
_CHECK_INTERVAL = 2.0
_REPLICAS = ("default.replication.factor", "offsets.topic.replication.factor")
_LISTENER = re.compile(r"([\w-]+)://([^,\s]*):(\d+)")


@contextmanager
def membership(
    connect: str,
    settings: Mapping[str, str],
    earlier: EarlierRun,
    on_claim: Callable[[Claim], None] = lambda _claim: None,
) -> Iterator[dict[str, str]]:
    """Yields the settings that the node lacks; it has to run within the block.

    Args:
        on_claim: tells a broker regularly, from another thread, where its controller is now. A
            container that is recreated may get another address.

    Raises:
        ContainerError: it cannot join. If another cluster appears later, this process gets a
            SIGTERM, and the error is raised at the end of the block.
    """
    first = addresses(connect)[0]
    if first[0] == "localhost" and not earlier.was_broker and not accepts_connections(first):
        # Testcontainers start ZooKeeper in the same container. The controller takes its place, also
        # at its published port, for which the module for Node waits.
        node_id = settings.get("node.id") or str(earlier.node_id or 1)
        yield _as_controller(node_id, write_address(*first))
        return
    own = _candidate(settings, earlier)
    with closing(ZooKeeper(connect)) as zookeeper:
        _log.info("looking for the other brokers of this cluster in ZooKeeper at %s", connect)
        if zookeeper.wait():
            place = forming.take_place(own, zookeeper, _is_alive, _ticks())
        else:
            place = forming.place_without_zookeeper(own, connect)
        if place.is_controller:
            with _guarding(partial(forming.keep_claim, own, zookeeper, _is_alive)):
                yield _as_controller(str(place.node_id), place.claim.controller)
        else:
            forming.keep_mark(zookeeper)
            with _guarding(partial(forming.follow, place, zookeeper, on_claim)):
                yield _as_broker(place)


def _as_broker(place: Place) -> dict[str, str]:
    _log.warning(
        "broker %d is the only controller, and the cluster stops while it is down; to tolerate "
        "that, begin a new cluster with three brokers in KAFKA_CONTROLLER_QUORUM_VOTERS",
        place.claim.node_id,
    )
    return {
        "node.id": str(place.node_id),
        "process.roles": "broker",
        "controllers": f"{place.claim.node_id}@{place.claim.controller}",
    }


def _as_controller(node_id: str, address: str) -> dict[str, str]:
    return {
        "node.id": node_id,
        "process.roles": "broker,controller",
        "controllers": f"{node_id}@{address}",
        "controller.listener": write_address("0.0.0.0", parse_address(address)[1]),
    }


def _candidate(settings: Mapping[str, str], earlier: EarlierRun) -> Candidate:
    given = settings.get("node.id", "")
    if given and not given.isdecimal():
        raise ContainerError(f"KAFKA_BROKER_ID must be a number, not {given!r:.80}")
    node_id = int(given) if given else earlier.node_id
    host = _own_name(settings)
    ports = {name: port for name, _, port in _LISTENER.findall(settings["listeners"])}
    between_brokers = settings.get("inter.broker.listener.name", "PLAINTEXT")
    port = ports.get(between_brokers) or next(iter(ports.values()), "9092")
    factors = [settings.get(name, "") for name in _REPLICAS]
    return Candidate(
        Claim(
            FIRST_GENERATED_ID if node_id is None else node_id,
            controller=write_address(host, spare_port(settings)),
            bootstrap=write_address(host, int(port)),
        ),
        has_id=node_id is not None,
        was_controller=earlier.was_controller,
        was_broker=earlier.was_broker,
        expects_others=any(factor.isdecimal() and int(factor) > 1 for factor in factors),
    )


def _own_name(settings: Mapping[str, str]) -> str:
    """How other containers reach ports of this one that are not published.

    An advertised name stays when the container is recreated, but it may be that of the host.
    """
    own = resolve(socket.gethostname())
    for _, name, _ in _LISTENER.findall(settings.get("advertised.listeners", "")):
        if any(found in own and not ip_address(found).is_loopback for found in resolve(name)):
            return str(name)
    return next((found for found in own if ip_address(found).version == 4), "localhost")


def _is_alive(claim: Claim) -> bool:
    return accepts_connections(parse_address(claim.controller))


def _ticks() -> Iterator[float]:
    """Without end: like any broker, this one waits for its controller as long as it takes."""
    start = time.monotonic()
    while True:
        yield time.monotonic() - start
        time.sleep(_ATTEMPT_INTERVAL)


@contextmanager
def _guarding(check: Callable[[], None]) -> Iterator[None]:
    """Calls ``check`` regularly; if it raises ContainerError, the node is stopped."""
    done = threading.Event()
    errors: list[ContainerError] = []

    def guard() -> None:
        try:
            while not done.wait(_CHECK_INTERVAL):
                check()
        except ContainerError as error:
            errors.append(error)
            os.kill(os.getpid(), signal.SIGTERM)

    threading.Thread(target=guard, name="zookeeper-claim", daemon=True).start()
    try:
        yield
    finally:
        done.set()
        if errors:  # also in place of the SystemExit of a node that was still starting
            raise errors[0]
