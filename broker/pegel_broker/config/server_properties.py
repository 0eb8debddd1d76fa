"""Builds a node's configuration from its properties, with Pegel's own names or Apache Kafka's.

A ``server.properties`` written for Kafka uses different names for listeners, controllers and data
directories (``controller.quorum.voters``, ``log.dirs``); both are supported. All problems are
reported together.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from pegel.text.parsing.addresses import is_everywhere
from pegel_broker.config.node_config import (
    ALL_MECHANISMS,
    CONTROLLER_PREFIX,
    ENCRYPTED_PROTOCOLS,
    OPEN_PROTOCOL,
    PROTOCOLS,
    ListenerConfig,
    NodeConfig,
    NodeConfigError,
    parse_address,
    parse_controllers,
    setting_problems,
    split_protocol,
    without_mechanisms,
)
from pegel_broker.config.synonyms import outranked
from pegel_controller.config.kinds import INT_MAX, ConfigType, read
from pegel_controller.config.listener_keys import PREFIX

ALL_ADDRESSES = "0.0.0.0"
# The default name of controller listeners in the security protocol map.
CONTROLLER_LISTENER = "CONTROLLER"
CONTROLLERS = "controller.quorum.voters"
BOOTSTRAP = "controller.quorum.bootstrap.servers"
# Handled in this module; not passed on as broker configs.
_READ_HERE = {
    "node.id", "process.roles", "data.dir", "listeners", "advertised.listeners",
    "controller.listener", "controllers", "http.listener", "broker.rack", "cluster.id",
    "log.dirs", "log.dir", "controller.listener.names", "listener.security.protocol.map",
    CONTROLLERS, BOOTSTRAP, "security.inter.broker.protocol", "inter.broker.listener.name",
}  # fmt: skip


@dataclass(frozen=True, slots=True)
class _Listener:
    """One entry of a list of listeners."""

    name: str
    protocol: str
    address: tuple[str, int]


def node_config(values: Mapping[str, str]) -> NodeConfig:
    """Raises NodeConfigError with all problems, one line each."""
    return _Reader(values).read()


def _items(text: str | None) -> list[str]:
    found = read(ConfigType.LIST, text or "")
    assert isinstance(found, list)
    return [item for item in found if item]


def _address_or(default_host: str, text: str, default_port: int) -> tuple[str, int]:
    """An address whose host may be left out: ``:9092``. Raises NodeConfigError."""
    if text.rfind(":") == 0:
        return default_host, parse_address(ALL_ADDRESSES + text, default_port)[1]
    return parse_address(text, default_port)


class _Reader:
    """Turns properties into a ``NodeConfig``.

    Continues after a problem, in order to report all of them.
    """

    def __init__(self, values: Mapping[str, str]) -> None:
        self._values = values
        self._problems: list[str] = []

    def read(self) -> NodeConfig:
        values = self._values
        settings = {self._own_name(k): v for k, v in values.items() if k not in _READ_HERE}
        node_id = self._node_id()
        roles = frozenset(_items(values.get("process.roles", "broker,controller")))
        own, clients = self._listeners()
        listener = self._between_brokers(clients)
        further = [each for each in clients if each is not listener]
        if any(each.protocol.startswith("SASL_") for each in clients):
            settings.setdefault("sasl.enabled.mechanisms", ",".join(ALL_MECHANISMS))
        advertised = self._advertised(clients)
        data_dir = self._data_dir()
        controllers = self._controllers(node_id, roles, own)
        pages = values.get("http.listener", "").rstrip("/")
        http = self._address(pages.removeprefix("https://").removeprefix("http://"), 9644)
        controller = self._address(values.get("controller.listener"), 9093)
        if controller is None and own is not None and is_everywhere(own.address[0]):
            controller = own.address
        if not self._problems:
            config = NodeConfig(
                node_id=node_id,
                data_dir=os.path.abspath(data_dir),
                controllers=controllers,
                roles=roles,
                listen=listener.address,
                advertise=advertised[listener.name],
                http=http,
                rack=values.get("broker.rack") or None,
                cluster_id=values.get("cluster.id", ""),
                controller_listen=controller,
                settings=settings,
                encrypts_clients=listener.protocol in ENCRYPTED_PROTOCOLS,
                encrypts_controllers=self._controller_protocol() in ENCRYPTED_PROTOCOLS,
                controllers_use_sasl=self._controller_protocol().startswith("SASL_"),
                encrypts_pages=pages.startswith("https://"),
                listener_name=listener.name,
                further=tuple(
                    ListenerConfig(each.name, each.protocol, each.address, advertised[each.name])
                    for each in further
                ),
                logs_in=listener.protocol.startswith("SASL_") if further else None,
                outranked=outranked(values),
            )
            if listener.protocol.startswith("SASL_") and not config.mechanisms:
                raise NodeConfigError(without_mechanisms(listener.name))
            return config
        raise NodeConfigError(*self._problems, *setting_problems(settings))

    def _note(self, problem: str | NodeConfigError) -> None:
        self._problems += [problem] if isinstance(problem, str) else problem.problems

    def _node_id(self) -> int:
        text = self._values.get("node.id") or self._values.get("broker.id")
        if not text:
            self._note("give --node-id (or node.id in the properties file)")
        elif not (text.isascii() and text.isdigit() and len(text) <= 10 and int(text) <= INT_MAX):
            self._note(f"the node id must be a number up to {INT_MAX}, not {text!r:.80}")
        else:
            return int(text)
        return 0

    def _data_dir(self) -> str:
        given = self._values.get("data.dir")
        if given:
            return given
        found = _items(self._values.get("log.dirs") or self._values.get("log.dir"))
        if not found:
            self._note("give --data-dir (or data.dir, or log.dirs, in the properties file)")
            return ""
        if len(found) > 1:
            self._note(
                f"log.dirs has {len(found)} directories, but a node has only one: combine the "
                "disks below it, or run a node for each"
            )
        return found[0]

    def _address(self, text: str | None, port: int) -> tuple[str, int] | None:
        try:
            return _address_or(ALL_ADDRESSES, text, port) if text else None
        except NodeConfigError as error:
            self._note(error)
            return None

    # -- listeners

    def _own_name(self, key: str) -> str:
        """Normalise the listener in a config name: lower case, and a fixed name for controllers."""
        listener, separator, rest = key.removeprefix(PREFIX).partition(".")
        if not key.startswith(PREFIX) or not separator:
            return key
        of_controllers = listener.upper() in self._controller_names()
        return f"{PREFIX}{CONTROLLER_PREFIX if of_controllers else listener.lower()}.{rest}"

    def _listeners(self) -> tuple[_Listener | None, list[_Listener]]:
        """(the controller listener, if it is listed; the client listeners)."""
        found = self._parse_listeners("listeners", ALL_ADDRESSES, 9092)
        names = self._controller_names()
        own = [each for each in found if each.name in names]
        clients = [each for each in found if each.name not in names]
        for name, count in Counter(each.name for each in clients).items():
            if count > 1:
                self._note(
                    f"listeners has {name} {count} times: give each listener its own name, and "
                    "set their protocols in listener.security.protocol.map"
                )
        default = _Listener(OPEN_PROTOCOL, OPEN_PROTOCOL, ("127.0.0.1", 9092))
        return own[0] if own else None, clients or [default]

    def _between_brokers(self, clients: Sequence[_Listener]) -> _Listener:
        """The inter-broker listener."""
        name = self._values.get("inter.broker.listener.name", "").strip().upper()
        protocol = self._values.get("security.inter.broker.protocol", "").strip()
        if len(clients) == 1:
            if protocol and protocol != clients[0].protocol:
                self._note(
                    f"security.inter.broker.protocol is {protocol}, but the only listener uses "
                    f"{clients[0].protocol}: leave the setting out"
                )
            return clients[0]
        if name:
            found = [each for each in clients if each.name == name]
        else:
            wanted = protocol or OPEN_PROTOCOL
            speaking = [each for each in clients if each.protocol == wanted]
            found = [each for each in speaking if each.name == wanted] or speaking
        if len(found) != 1:
            self._note(
                "brokers can reach each other at any of the listeners "
                f"{', '.join(each.name for each in clients)}: choose one with "
                "inter.broker.listener.name"
            )
        return found[0] if found else clients[0]

    def _controller_names(self) -> list[str]:
        """Listener names are not case-sensitive."""
        return [name.upper() for name in _items(self._values.get("controller.listener.names"))]

    def _protocols(self) -> dict[str, str]:
        """The security protocols of listeners with names of their own."""
        protocols = dict.fromkeys(self._controller_names(), OPEN_PROTOCOL)
        for entry in _items(self._values.get("listener.security.protocol.map")):
            name, _, protocol = entry.upper().rpartition(":")
            protocols[name.strip()] = protocol.strip()
        return protocols

    def _controller_protocol(self) -> str:
        """The protocol of the first name, which a node uses to connect to controllers."""
        name = next(iter(self._controller_names()), CONTROLLER_LISTENER)
        return self._protocols().get(name, OPEN_PROTOCOL)

    def _parse_listeners(self, key: str, host: str, port: int) -> list[_Listener]:
        """``host`` and ``port``: for entries that have none."""
        protocols = self._protocols()
        found = []
        for text in _items(self._values.get(key)):
            name, separator, address = text.rpartition("://")
            name = name.upper()
            protocol = protocols.get(name, name) if separator else OPEN_PROTOCOL
            if protocol not in PROTOCOLS:
                self._note(
                    f"{key} has {name}, whose protocol is not known: if it is for controllers, add "
                    "it to controller.listener.names, else to listener.security.protocol.map"
                )
                continue
            try:
                protocol, address = split_protocol(f"{protocol}://{address}")
                bound = _address_or(host, address, port)
                found.append(_Listener(name or OPEN_PROTOCOL, protocol, bound))
            except NodeConfigError as error:
                self._note(error)
        return found

    def _advertised(self, clients: Sequence[_Listener]) -> dict[str, tuple[str, int] | None]:
        """Advertised addresses by listener name, if they differ from the bound ones."""
        advertised = self._parse_listeners("advertised.listeners", "", 0)
        if any(is_everywhere(each.address[0]) for each in advertised):
            self._note(
                "advertised.listeners (--advertise) is the address that clients connect to, and "
                f"they cannot connect to {ALL_ADDRESSES}: write the name of this machine, or "
                "leave the setting out"
            )
        found: dict[str, tuple[str, int] | None] = dict.fromkeys(each.name for each in clients)
        for each in clients:
            for other in advertised:
                if other.name == each.name or len(advertised) == len(clients) == 1:
                    found[each.name] = other.address
                    break
        strange = {each.name for each in advertised} - set(found) - set(self._controller_names())
        if strange and len(clients) > 1:
            self._note(
                f"advertised.listeners has {', '.join(sorted(strange))}, but listeners does not"
            )
        return found

    # -- controllers

    def _controllers(
        self, node_id: int, roles: frozenset[str], own: _Listener | None
    ) -> dict[int, tuple[str, int]]:
        text = self._values.get("controllers") or self._values.get(CONTROLLERS)
        if text:
            try:
                return parse_controllers(text)
            except NodeConfigError as error:
                self._note(error)
                return {}
        servers = _items(self._values.get(BOOTSTRAP))
        if not servers:
            self._note(
                f"give --controllers (or controllers, or {CONTROLLERS}, in the properties file)"
            )
            return {}
        try:
            addresses = [parse_address(server, 9093) for server in servers]
        except NodeConfigError as error:
            self._note(error)
            return {}
        if len(addresses) == 1 and own is not None and own.address[1] == addresses[0][1]:
            return {node_id: addresses[0]}  # a single node that is its own controller
        self._note(
            f"{BOOTSTRAP} does not contain the controllers' ids: list all controllers in "
            f"{CONTROLLERS}=1@host:port,2@host:port"
        )
        return {}
