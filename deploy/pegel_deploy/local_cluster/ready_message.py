"""The output of ``pegel up`` when all nodes are ready: where the cluster is, and how to connect."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from pegel.runtime.networks.free_ports import HOST
from pegel.text.plurals import counted
from pegel_deploy.local_cluster.layout import (
    ADMIN,
    ARBITER,
    AUTHORITY_FILE,
    FIRST_PORT,
    PASSWORD_FILE,
    PROMETHEUS,
    TOKEN_FILE,
    USERS_FILE,
    Layout,
)
from pegel_tools.health.local_nodes import DATA_DIR, how_to_vote

Nodes = Sequence[Mapping[str, object]]


def document(
    layout: Layout, directory: Path, nodes: Nodes, page: str, seconds: float, registry: str = ""
) -> dict[str, object]:
    """The message as JSON; ``page`` is the address of the live page, "" if there is none."""
    return {
        "bootstrap": layout.bootstrap,
        "nodes": nodes,
        "data_dir": str(directory),
        "ready_seconds": round(seconds, 3),
        "page": page or None,
        **({"remote_bootstrap": layout.remote_bootstrap} if layout.advertised else {}),
        **({"registry": registry} if registry else {}),
    }


def lines(
    layout: Layout,
    directory: Path,
    nodes: Nodes,
    page: str,
    seconds: float,
    registry: str = "",
    *,
    is_detached: bool = False,
) -> list[str]:
    """The message for people, with commands for the next steps."""
    bootstrap = layout.bootstrap
    elsewhere = f" --data-dir {shlex.quote(str(directory))}" * (
        directory != Path(DATA_DIR).absolute()
    )
    stop = f"`pegel down{elsewhere}`" if is_detached else "Ctrl-C"
    ready = (
        f"{_kinds(layout)} ready in {seconds:.2f} s: bootstrap {bootstrap}, data in {directory}; "
        f"{stop} stops {'it' if len(nodes) == 1 else 'them'}"
    )
    password, authority = directory / PASSWORD_FILE, directory / AUTHORITY_FILE
    logs_in, encrypts = (directory / USERS_FILE).exists(), authority.exists()
    remarks = [f"log in as {ADMIN}, with the password in {password}"] if logs_in else []
    # Without a separate page, use a node's, with TLS if clients authenticate by certificate.
    where = f"http://{page}/" if page else f"http{'s' * encrypts}://{nodes[0]['http']}/"
    if encrypts:  # the CA is not known to browsers
        remarks.append(
            "not encrypted, as only this machine can reach it; https:// works as well"
            if page
            else f"your browser has to trust {authority}"
        )
    found = [ready, f"see it in a browser: {where}" + (f" ({'; '.join(remarks)})" * bool(remarks))]
    if layout.advertised:
        found.append(f"from other hosts and containers: bootstrap {layout.remote_bootstrap}")
    if registry:
        found.append(f"schema registry: {registry}" + " (https:// works as well)" * encrypts)
    if not _is_found_by_default(layout):
        found.append(f"reach it: export PEGEL_BOOTSTRAP={bootstrap}")
    if encrypts:
        found.append(f"encrypted: export PEGEL_TLS_CA={shlex.quote(str(authority))}")
        found.append(
            f"other clients: security.protocol={'SASL_SSL' if logs_in else 'SSL'} "
            f"ssl.ca.location={authority} (Java: ssl.truststore.type=PEM "
            f"ssl.truststore.location={authority})"
        )
    if logs_in:
        file = shlex.quote(str(password))
        found.append(f"log in: export PEGEL_USER={ADMIN} PEGEL_PASSWORD_FILE={file}")
    metrics = (f"http{'s' * encrypts}://{node['http']}/metrics" for node in nodes)
    right = f"; it needs `pegel rights allow {PROMETHEUS} describe --cluster`" * layout.rights
    token = f" (bearer token in {directory / TOKEN_FILE}{right})" * (
        logs_in and (directory / TOKEN_FILE).exists()
    )
    found.append(f"metrics: {' '.join(metrics)}{token}")
    return found


def yet_to_vote(layout: Layout, voting: Collection[int]) -> list[str]:
    """One line for each node that was added to vote but is not a voter yet."""
    return [
        how_to_vote(f"{node_id}@{HOST}:{place.controller}")
        for node_id, place in sorted(layout.nodes.items())
        if node_id not in voting and (place.roles == ARBITER or node_id in layout.joining)
    ]


def _is_found_by_default(layout: Layout) -> bool:
    """Whether commands without an address find the cluster, also after a broker has failed."""
    ports = {place.client for place in layout.nodes.values() if place.is_broker}
    tried = range(FIRST_PORT, FIRST_PORT + 3)
    return all(port in ports for port in tried[: len(ports)])


def _kinds(layout: Layout) -> str:
    """``2 brokers, 1 arbiter``."""
    places = layout.nodes.values()
    brokers = sum(place.is_broker for place in places)
    arbiters = len(places) - brokers
    text = counted(brokers, "broker")
    return f"{text}, {counted(arbiters, 'arbiter')}" if arbiters else text
