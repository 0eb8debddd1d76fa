"""The nodes of a local cluster with their roles and ports: ``cluster.json``."""

from __future__ import annotations

import json
import os
import secrets
import shutil
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import click

from pegel.runtime.disks.disk import RealDisk
from pegel.runtime.disks.retry import lacks_room
from pegel.runtime.networks.free_ports import HOST, RANGE, Ports
from pegel.text.parsing.addresses import write_address
from pegel.text.plurals import counted
from pegel.text.secret_settings import holds_secret
from pegel.text.untrusted_text import decode_text
from pegel_broker.membership.local_nodes import joined_controllers, removed_brokers
from pegel_deploy.local_cluster.directory_lock import NODE_LOCK, holder, last_holder
from pegel_deploy.local_cluster.raft_files import has_entries, was_heard_of

FIRST_PORT, LAST_PORT = 9092, 65_535
_REMOTE_OFFSET = 10_000
REMOTE = "REMOTE"  # the listener of --advertise
EVERYWHERE = "0.0.0.0"
# Default ports that Debian's monitoring packages take as soon as they are installed.
_MONITORING_PORTS = {9093: "Alertmanager", 9094: "Alertmanager", 9100: "Prometheus' node exporter"}
FILE = "cluster.json"
# If it exists, clients must authenticate; it contains the first user.
USERS_FILE = "users"
PASSWORD_FILE = "admin.password"
SECRET_FILE = "node.secret"  # with which the nodes authenticate to each other
ADMIN = "admin"
# For the HTTP pages of a cluster with logins: what Prometheus sends, and the list for the nodes.
TOKEN_FILE, TOKENS_FILE = "prometheus.token", "tokens"
PROMETHEUS = "prometheus"
# If it exists, everything except the HTTP pages uses TLS; it signs the certificates of the nodes.
AUTHORITY_FILE = "authority.pem"
CERTIFICATE_FILE = "certificate.pem"

REPLICAS = "default.replication.factor"
_PROTOCOL_MAP = "listener.security.protocol.map"

BOTH = "broker,controller"
ARBITER = "controller"  # votes, but stores no data
OBSERVER = "broker"  # stores data, but does not vote


@dataclass(slots=True)
class NodeLayout:
    """The ports and roles of a node."""

    ports: tuple[int, int, int]  # for clients, for controllers, for HTTP
    roles: str = BOTH

    @property
    def client(self) -> int:
        return self.ports[0]

    @property
    def controller(self) -> int:
        return self.ports[1]

    @property
    def http(self) -> int:
        return self.ports[2]

    @property
    def is_broker(self) -> bool:
        return self.roles != ARBITER

    @property
    def is_controller(self) -> bool:
        return self.roles != OBSERVER


@dataclass(slots=True)
class Layout:
    """The nodes and ports of a local cluster.

    Saved in the data directory, so that a restarted cluster has the same nodes and ports.
    """

    cluster_id: str
    nodes: dict[int, NodeLayout] = field(default_factory=dict)
    # The default.replication.factor that a release up to 0.8.0 has written into the nodes' files,
    # or 0. Any other value there was set by the user.
    replicas: int = 0
    # With an authorizer: only ADMIN may do anything without ACLs.
    rights: bool = False
    page: int = 0  # port of the live page; 0: not chosen yet
    # Nodes that are no longer started. Their ids are not reused, as a new node would find their
    # directories.
    removed: list[int] = field(default_factory=list)
    # Nodes that will vote once the other controllers know them. If they were listed as controllers
    # before, they would vote from the next start on, and two nodes without any data could form a
    # majority with a third.
    joining: list[int] = field(default_factory=list)
    # The --advertise of the last start, if any; where brokers listen for other hosts, and the
    # port of each.
    advertised: str = ""
    remote_host: str = EVERYWHERE
    remote_ports: dict[int, int] = field(default_factory=dict)

    @property
    def bootstrap(self) -> str:
        return ",".join(f"{HOST}:{p.client}" for _, p in sorted(self.nodes.items()) if p.is_broker)

    @property
    def remote_bootstrap(self) -> str:
        """The addresses for other hosts; "" if they cannot connect."""
        ports = [port for i, port in sorted(self.remote_ports.items()) if i in self.nodes]
        return ",".join(write_address(self.advertised, port) for port in ports)

    def advertise(self, host: str, ports: Ports) -> None:
        """Give each broker a port for other hosts, which reach it as ``host``; "" takes them away.

        A broker keeps its port if that is free. Otherwise 9092 gets 19092, and so on.
        """
        before, self.advertised, self.remote_ports = self.remote_ports, host, {}
        for node_id, place in sorted(self.nodes.items()):
            if host and place.is_broker:
                port = before.get(node_id, place.client + _REMOTE_OFFSET)
                taken = {self.page, *self.ports, *self.remote_ports.values()}
                is_free = port <= LAST_PORT and port not in taken and ports.hold(port)
                self.remote_ports[node_id] = port if is_free else _find(ports, 1)[0]

    @property
    def ports(self) -> list[int]:
        return [port for place in self.nodes.values() for port in place.ports]

    def controllers(self, *, without: int = -1) -> str:
        return ",".join(
            f"{i}@{HOST}:{p.controller}"
            for i, p in sorted(self.nodes.items())
            if p.is_controller and i != without and i not in self.joining
        )

    def save(self, directory: Path) -> None:
        document = {
            "cluster_id": self.cluster_id,
            "ports": {i: p.ports for i, p in self.nodes.items()},
            "roles": {i: p.roles for i, p in self.nodes.items()},
            "replicas": self.replicas,
            "rights": self.rights,
            "page": self.page,
            "removed": self.removed,
            "joining": self.joining,
            "advertised": self.advertised,
            "remote_host": self.remote_host,
            "remote_ports": self.remote_ports,
        }
        write_durably(directory / FILE, json.dumps(document, indent=1))

    def add(self, roles: str, ports: Ports) -> int:
        """Add a node on free ports; returns its id."""
        node_id = max([*self.nodes, *self.removed]) + 1
        client, controller, http = _find(ports, 3)
        self.nodes[node_id] = NodeLayout((client, controller, http), roles)
        if roles != OBSERVER:
            self.joining.append(node_id)
        if self.advertised and roles != ARBITER:
            self.remote_ports[node_id] = _find(ports, 1)[0]
        return node_id

    def take_back(self, directory: Path, node_id: int) -> None:
        """Remove all traces of a node that was added but never ran."""
        self.nodes.pop(node_id, None)  # it may not have been saved yet
        self.joining = [i for i in self.joining if i != node_id]
        self.save(directory)
        shutil.rmtree(directory / f"node-{node_id}", ignore_errors=True)

    def leave_out(self, brokers: Collection[int], controllers: Collection[int]) -> list[int]:
        """Remove roles that the cluster has taken from nodes.

        ``brokers`` were removed, and ``controllers`` no longer vote. Returns the nodes that
        changed.
        """
        changed = []
        for node_id, place in sorted(self.nodes.items()):
            stores = place.is_broker and node_id not in brokers
            votes = place.is_controller and node_id not in controllers
            if not stores and not votes:
                del self.nodes[node_id]
                self.removed.append(node_id)
            elif place.is_broker and not stores:
                place.roles = ARBITER
            else:
                continue
            changed.append(node_id)
        return changed

    def properties(
        self, directory: Path, node_id: int, settings: Sequence[str], *, joins: bool = False
    ) -> str:
        """The properties file of a node, which ``pegel server --config`` can use as well.

        ``joins``: a controller that must not vote until the others know it.
        """
        from pegel.text.parsing import properties_file
        from pegel_broker.config.node_config import ALL_MECHANISMS, PROTOCOLS, TOKENS_KEY
        from pegel_broker.node.server_command import key_and_value
        from pegel_controller.config.broker_keys import STANDARD_AUTHORIZER

        place, given = self.nodes[node_id], dict(map(key_and_value, settings))
        found = {
            "node.id": str(node_id),
            "process.roles": place.roles,
            "data.dir": str(directory / f"node-{node_id}"),
            "controllers": self.controllers(without=node_id if joins else -1),
            "http.listener": f"{HOST}:{place.http}",
            "cluster.id": self.cluster_id,
            # Kafka waits 3 s for a group's first members, which suits a rolling start in
            # production. Here, members start together, or one by one from a terminal.
            "group.initial.rebalance.delay.ms": "100",
        }
        with_tls = (directory / AUTHORITY_FILE).exists()
        if with_tls:
            found["ssl.keystore.location"] = str(directory / f"node-{node_id}" / CERTIFICATE_FILE)
            found["ssl.truststore.location"] = str(directory / AUTHORITY_FILE)
            found[_PROTOCOL_MAP] = "CONTROLLER:SSL"
        if (directory / SECRET_FILE).exists():
            found["node.secret.file"] = str(directory / SECRET_FILE)
        with_login = (directory / USERS_FILE).exists()
        if with_login and self.rights:
            found["authorizer.class.name"] = STANDARD_AUTHORIZER
            found["super.users"] = f"User:{ADMIN}"
        if with_login and not place.is_broker:  # so that its pages follow the brokers' rules
            found["sasl.enabled.mechanisms"] = ",".join(ALL_MECHANISMS)
        if place.is_broker:
            with_sasl = with_login or bool(given.get("sasl.enabled.mechanisms"))
            protocol = PROTOCOLS[2 * with_tls + with_sasl]
            found["listeners"] = f"{protocol}://{HOST}:{place.client}"
            if node_id in self.remote_ports:
                found |= self._remote_listener(self.remote_ports[node_id], protocol, found)
            if with_login:
                found["sasl.bootstrap.users.file"] = str(directory / USERS_FILE)
        if joins:
            found["controller.listener"] = f"{HOST}:{place.controller}"
        found |= given
        if _needs_token(found):
            found[TOKENS_KEY] = str(directory / TOKENS_FILE)
        return properties_file.write(found)

    def _remote_listener(
        self, port: int, protocol: str, local: Mapping[str, str]
    ) -> dict[str, str]:
        """The settings that add a listener for other hosts, which is secured like the local one."""
        protocols = filter(None, [local.get(_PROTOCOL_MAP), f"{REMOTE}:{protocol}"])
        address = write_address(self.advertised, port)
        return {
            "listeners": f"{local['listeners']},{REMOTE}://{write_address(self.remote_host, port)}",
            "advertised.listeners": f"{local['listeners']},{REMOTE}://{address}",
            "inter.broker.listener.name": protocol,
            _PROTOCOL_MAP: ",".join(protocols),
        }


def settings_before(directory: Path, layout: Layout) -> list[dict[str, str]]:
    """The settings in each node's properties file of the last start; empty if there was none."""
    from pegel.text.parsing import properties_file

    found = []
    for node_id in sorted(layout.nodes):  # some files may be missing
        try:
            file = directory / f"node-{node_id}" / "server.properties"
            found.append(properties_file.parse(decode_text(file.read_bytes(), str(file))))
        except UnicodeError as error:  # its settings must not be dropped in silence
            raise click.ClickException(str(error)) from None
        except (OSError, ValueError):
            continue
    return found


def secrets_in(settings: Mapping[str, str]) -> set[str]:
    """The names of settings with secret values, such as the password of a key."""
    return {name for name in settings if holds_secret(name)}


def require_login(directory: Path) -> None:
    """Enable authentication for a new cluster, with the user ADMIN and a generated password.

    Raises:
        click.ClickException: the cluster already exists without authentication.
    """
    if (directory / USERS_FILE).exists():
        return
    if (directory / FILE).exists():
        raise click.ClickException(
            f"{directory} contains a cluster without authentication: start it without --sasl "
            "and --rights, or use another --data-dir"
        )
    password = secrets.token_urlsafe(24)
    write_durably(directory / SECRET_FILE, f"{secrets.token_hex(32)}\n", mode=0o600)
    write_durably(directory / PASSWORD_FILE, f"{password}\n", mode=0o600)
    write_durably(directory / USERS_FILE, f"{ADMIN}:{password}\n", mode=0o600)


def _needs_token(settings: Mapping[str, str]) -> bool:
    """Whether a node's HTTP pages need a login, and its settings leave the way of it to us."""
    from pegel_broker.config.node_config import TOKENS_KEY, WAYS_KEY, NodeConfigError
    from pegel_broker.config.server_properties import node_config

    if WAYS_KEY in settings or TOKENS_KEY in settings:
        return False
    try:
        return node_config(settings).requires_login
    except NodeConfigError:  # it is reported when the node's file is checked
        return False


def make_token(directory: Path, settings: Mapping[str, str]) -> None:
    """Create the token for Prometheus, if a node's settings name our list, and that is missing."""
    listed = directory / TOKENS_FILE
    if settings.get("http.tokens.file") == str(listed) and not listed.exists():
        token = secrets.token_urlsafe(24)
        write_durably(directory / TOKEN_FILE, token, mode=0o600)
        write_durably(listed, f"{PROMETHEUS}:{token}\n", mode=0o600)


def write_durably(path: Path, text: str, *, mode: int = 0o644) -> None:
    """Replace a file so that, after a power failure, it has either the old or the new text.

    If the disk is full, a file that already has the new text is sufficient, so that the cluster can
    still be started.
    """
    disk = RealDisk()
    try:
        disk.write_file(str(path), text.encode(), mode=mode)
    except OSError as error:
        if not lacks_room(error) or not path.exists() or path.read_text() != text:
            raise
        disk.sync_directory(str(path.parent))


def _find(ports: Ports, count: int) -> list[int]:
    try:
        return ports.find(count)
    except OSError as error:
        raise click.ClickException(str(error)) from None


def load(directory: Path) -> Layout | None:
    """Read ``cluster.json``, if it exists. Raises click.ClickException."""
    file = directory / FILE
    if not file.exists():
        return None
    try:
        saved = json.loads(file.read_text())
        roles = saved.get("roles", {})
        nodes = {
            int(i): NodeLayout((int(a), int(b), int(c)), str(roles.get(i, BOTH)))
            for i, (a, b, c) in saved["ports"].items()
        }
        return Layout(
            cluster_id=saved["cluster_id"],
            nodes=nodes,
            replicas=int(saved.get("replicas", 0)),
            rights=saved.get("rights", False) is True,
            page=int(saved.get("page", 0)),
            removed=[int(i) for i in saved.get("removed", [])],
            joining=[int(i) for i in saved.get("joining", [])],
            advertised=str(saved.get("advertised", "")),
            remote_host=str(saved.get("remote_host", EVERYWHERE)),
            remote_ports={int(i): int(port) for i, port in saved.get("remote_ports", {}).items()},
        )
    except (ValueError, KeyError, TypeError, AttributeError):
        raise click.ClickException(f"{file} is damaged; the data itself is untouched") from None


def _seems_to_run(lock: Path) -> bool:
    return last_holder(lock) > 0


def _runs(lock: Path) -> bool:
    return holder(lock) is not None


def load_current(directory: Path, runs: Callable[[Path], bool] = _seems_to_run) -> Layout | None:
    """Like ``load``, but drops nodes that were removed from the cluster, and says so once.

    Args:
        runs: whether a node is running, by the path of its lock. The default only reads the file,
            as testing the lock might block a node that is just starting.
    """
    found = load(directory)
    if found is None:
        return None
    removed, known = removed_brokers(directory), joined_controllers(directory)
    _take_back_arbiters(directory, found, known, runs)
    changed = found.leave_out(removed, {i for i, address in known.items() if address is None})

    def is_blank(node_id: int) -> bool:
        """Whether a node has no data yet: it may have exited before it received any."""
        home = directory / f"node-{node_id}"
        return home.exists() and not runs(home / NODE_LOCK) and not has_entries(home)

    joining = [i for i in found.joining if i in found.nodes and (i not in known or is_blank(i))]
    if changed or joining != found.joining:
        found.joining = joining
        found.save(directory)
    for node_id in changed:
        if node_id in found.nodes:
            now = f"Its node remains a voter, until `pegel cluster quorum remove {node_id}`"
            kind, files = "records", directory / f"node-{node_id}" / "log"
        else:
            now = "Its node will not be started again"
            kind, files = "files", directory / f"node-{node_id}"
        stay = f", and its {kind} stay in {files} until you delete them" if files.exists() else ""
        what, more = ("broker", "") if node_id in removed else ("arbiter", " --arbiter")
        click.echo(
            f"pegel: {what} {node_id} was removed. {now}{stay}. `pegel cluster add{more}` adds "
            f"{'an' if more else 'a'} {what}",
            err=True,
        )
    return found


def _take_back_arbiters(
    directory: Path, layout: Layout, known_to_others: Collection[int], runs: Callable[[Path], bool]
) -> None:
    """Remove arbiters that exited before the others knew them. Brokers are still useful."""
    for node_id in sorted(set(layout.joining) & layout.nodes.keys() - set(known_to_others)):
        home = directory / f"node-{node_id}"
        if layout.nodes[node_id].is_broker or runs(home / NODE_LOCK) or was_heard_of(home):
            continue
        layout.take_back(directory, node_id)
        click.echo(
            f"pegel: arbiter {node_id} was removed: it stopped before `pegel cluster quorum add` "
            "gave it a vote. `pegel cluster add --arbiter` adds an arbiter",
            err=True,
        )


def plan(
    directory: Path,
    brokers: int | None,
    arbiters: int | None,
    observers: int | None,
    base_port: int | None,
    ports: Ports,
    page_port: int | None = None,
) -> Layout:
    """Load the layout, or create one; saves it and reserves its ports.

    Raises:
        click.ClickException: the directory contains a different cluster, or a port is in use.
    """
    found = load_current(directory, _runs)
    if found is not None:
        _check_same(directory, found, brokers, arbiters, observers)
        roles = [place.roles for _, place in sorted(found.nodes.items())]
        ids = sorted(found.nodes)
    else:
        roles = [BOTH] * (3 if brokers is None else brokers)
        roles += [ARBITER] * (arbiters or 0) + [OBSERVER] * (observers or 0)
        ids = list(range(1, len(roles) + 1))
    if found is None or base_port is not None:
        numbers = _numbers(ports, len(roles), base_port)
        count = len(roles)
        nodes = {
            node_id: NodeLayout((numbers[i], numbers[count + i], numbers[2 * count + i]), role)
            for i, (node_id, role) in enumerate(zip(ids, roles, strict=True))
        }
        if found is None:
            found = Layout(new_cluster_id(), nodes)
        found.nodes = nodes
    taken = [port for port in found.ports if not ports.hold(port)]
    are_chosen = base_port is not None or min(found.ports) != FIRST_PORT  # now, or earlier
    for port in taken:
        # Any other port probably belongs to another cluster, which commands would then reach.
        if are_chosen or port not in _MONITORING_PORTS:
            raise click.ClickException(
                f"port {port} is in use: choose another --base-port (0 picks free ones)"
            )
    _choose_page(found, ports, page_port)
    _move_ports(found, taken, ports)
    found.save(directory)
    return found


def _move_ports(layout: Layout, taken: Collection[int], ports: Ports) -> None:
    """Replace the ports that monitoring programs have taken, and say so."""
    for node_id, place in sorted(layout.nodes.items()):
        moved = {port: _find(ports, 1)[0] for port in place.ports if port in taken}
        client, controller, http = (moved.get(port, port) for port in place.ports)
        place.ports = client, controller, http
        for old, new in moved.items():
            click.echo(
                f"pegel: port {old} is in use, perhaps by {_MONITORING_PORTS[old]}: "
                f"node {node_id} uses {new} instead",
                err=True,
            )


def _choose_page(layout: Layout, ports: Ports, wanted: int | None) -> None:
    """Keep the live page's port, unless another one is ``wanted`` (0: any free port).

    If something else uses that port, the page gets another one this time.

    Raises:
        click.ClickException: the wanted port is in use.
    """
    if wanted and (wanted in layout.ports or not ports.hold(wanted)):
        raise click.ClickException(
            f"port {wanted} is in use: choose another --page-port (0 picks a free one)"
        )
    if wanted is not None or layout.page in {0, *layout.ports}:
        layout.page = wanted or (wanted is None and _after_nodes(layout)) or _find(ports, 1)[0]
    ports.hold(layout.page)


def _after_nodes(layout: Layout) -> int:
    """The port after those of the nodes; 0 if that could belong to another cluster."""
    known = [place.http for place in layout.nodes.values() if place.http not in RANGE]
    port = max(known, default=LAST_PORT) + 1
    return 0 if port in RANGE or port > LAST_PORT else port


_MORE = "; `pegel cluster add` adds a node while the cluster runs"


def _check_same(
    directory: Path,
    found: Layout,
    brokers: int | None,
    arbiters: int | None,
    observers: int | None,
) -> None:
    roles = [place.roles for place in found.nodes.values()]
    for option, wanted, role in (
        ("--brokers", brokers, BOTH),
        ("--arbiters", arbiters, ARBITER),
        ("--observers", observers, OBSERVER),
    ):
        has = roles.count(role)
        if wanted is not None and wanted != has:
            raise click.ClickException(
                f"{directory} contains a cluster of {counted(len(roles), 'node')}, with {option} "
                f"{has}, not {wanted}: leave the option out, or use another --data-dir"
                f"{_MORE if wanted > has else ''}"
            )


def _numbers(ports: Ports, nodes: int, base_port: int | None) -> list[int]:
    if base_port == 0:
        return _find(ports, 3 * nodes)
    first = FIRST_PORT if base_port is None else base_port
    numbers = list(range(first, first + 3 * nodes))
    if numbers[-1] > LAST_PORT:
        raise click.UsageError(f"--base-port {first} leaves too few ports for {nodes} nodes")
    return numbers


def new_cluster_id() -> str:
    import base64

    return base64.urlsafe_b64encode(os.urandom(16)).decode().rstrip("=")
