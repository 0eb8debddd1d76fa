"""The configuration of a node, from options or from a properties file with Kafka's config names."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from importlib.util import find_spec

from pegel.runtime.clock import CLOCK_DRIFT
from pegel.runtime.networks.web import wrong_url
from pegel.text.parsing import addresses
from pegel.text.parsing.addresses import write_address
from pegel.text.parsing.settings import without_unit
from pegel_broker.config.memory_limit import capacity_of
from pegel_broker.config.principal import ANONYMOUS
from pegel_broker.config.topic_notation import TOPICS_KEY, NotationError, parse_topics
from pegel_controller.config import (
    ConfigKey,
    Effect,
    InvalidConfigError,
    Value,
    broker_key,
    default_value,
    parse,
)
from pegel_controller.config.changes import closest_broker_setting
from pegel_controller.config.listener_keys import NOT_OF_A_LISTENER, PREFIX, listeners_in, own_name
from pegel_controller.config.principals import principals
from pegel_controller.control.options import TAKEOVER_GRACE
from pegel_controller.metadata.records import Capacity
from pegel_controller.rpc.messages import CreatableTopic

ROLE_BROKER = "broker"
ROLE_CONTROLLER = "controller"
OPEN_PROTOCOL = "PLAINTEXT"
SASL_PROTOCOL = "SASL_PLAINTEXT"
ENCRYPTED_PROTOCOLS = ("SSL", "SASL_SSL")
PROTOCOLS = (OPEN_PROTOCOL, SASL_PROTOCOL, *ENCRYPTED_PROTOCOLS)
ALL_MECHANISMS = ("SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN")
# The prefix for configs of the controller listener, whatever its name is.
CONTROLLER_PREFIX = "controller"
KEYS_URL = "sasl.oauthbearer.jwks.endpoint.url"
WAYS_KEY, TOKENS_KEY = "http.authentication", "http.tokens.file"


class NodeConfigError(ValueError):
    """The configuration is invalid; each problem says what to change."""

    def __init__(self, *problems: str) -> None:
        super().__init__("\n".join(problems))
        self.problems = problems


@dataclass(frozen=True, slots=True)
class ListenerConfig:
    """One client listener of a broker. ``name`` is in upper case.

    ``advertise``: the address for clients, if it differs from the bound one. An empty host
    stands for the name of this machine, and port 0 for the bound port.
    """

    name: str
    protocol: str
    address: tuple[str, int]
    advertise: tuple[str, int] | None = None

    @property
    def encrypted(self) -> bool:
        return self.protocol in ENCRYPTED_PROTOCOLS


@dataclass(frozen=True, slots=True)
class NodeConfig:
    """Everything that a node is started with, validated.

    Addresses are (host, port); port 0: any free one. ``settings`` are broker configs as text.

    ``listen`` is the inter-broker listener, which clients can use as well.
    """

    node_id: int
    data_dir: str
    controllers: Mapping[int, tuple[str, int]]
    roles: frozenset[str] = frozenset({ROLE_BROKER, ROLE_CONTROLLER})
    listen: tuple[str, int] = ("127.0.0.1", 9092)
    advertise: tuple[str, int] | None = None
    http: tuple[str, int] | None = None
    rack: str | None = None
    cluster_id: str = ""
    # Where the controller listens, if it joins a running cluster or listens on all addresses.
    controller_listen: tuple[str, int] | None = None
    settings: Mapping[str, str] = field(default_factory=dict, repr=False)  # may include passwords
    # Where to use TLS: the first client listener, all connections to controllers, the HTTP pages.
    encrypts_clients: bool = False
    encrypts_controllers: bool = False
    encrypts_pages: bool = False
    # Whether the controller listener is declared with SASL, which only a node secret can replace.
    controllers_use_sasl: bool = False
    # The name of the listener at ``listen``, and additional listeners, which are only for clients.
    listener_name: str = ""
    further: tuple[ListenerConfig, ...] = ()
    # Whether clients must authenticate at ``listen``; None: if mechanisms are configured.
    logs_in: bool | None = None
    # The brokers that are started together with this node, if whoever starts it knows them.
    starts_with: frozenset[int] | None = None
    # Seconds for which a sole voter listens before it leads. The nodes of an existing cluster
    # call a controller that is down at least four times a second.
    forming_wait: float = 0.35
    # Settings without effect, each with the name for the same thing that applies in its place.
    outranked: Mapping[str, str] = field(default_factory=dict, compare=False)
    # The memory that the node may use, if it is known.
    memory_bytes: int | None = None
    # The number of nodes among which the cgroup's limit is divided.
    memory_shared_by: int = 1

    def __post_init__(self) -> None:
        """Raises NodeConfigError."""
        problems = [
            *self._role_problems(),
            *setting_problems(self.settings),
            *self._listener_problems(),
            *self._certificate_problems(),
            *self._rights_problems(),
        ]
        if problems:
            raise NodeConfigError(*problems)

    def _role_problems(self) -> Iterator[str]:
        if self.node_id < 0:
            yield f"the node id must not be negative, but it is {self.node_id}"
        if not self.roles or self.roles - {ROLE_BROKER, ROLE_CONTROLLER}:
            yield "roles must be broker, controller, or both"
        if not self.controllers:
            yield "--controllers is empty: a broker needs a controller"
        elif (
            ROLE_CONTROLLER in self.roles
            and self.node_id not in self.controllers
            and self.controller_listen is None
        ):
            yield (
                f"node {self.node_id} is a controller, but --controllers has only "
                f"{sorted(self.controllers)}: add it there or, if it joins a running cluster, give "
                "its address with --controller-listen"
            )

    def _listener_problems(self) -> Iterator[str]:
        names = [each.name for each in self.listeners]
        known = {CONTROLLER_PREFIX, *map(str.lower, names)}
        for each in self.further:
            if each.protocol.startswith("SASL_") and not self.mechanisms_at(each.name):
                yield without_mechanisms(each.name)
        for listener, setting in listeners_in(self.settings).items():
            if listener not in known:
                yield f"{setting}: there is no listener {listener.upper()}, only {', '.join(names)}"

    def _certificate_problems(self) -> Iterator[str]:
        encrypted = [each.name for each in self.listeners if each.encrypted]
        if self.encrypts_controllers:
            encrypted.append(CONTROLLER_PREFIX)
        if self.encrypts_pages:
            encrypted.append("")
        if not all(map(self.has_certificate_at, encrypted)):
            yield (
                "TLS needs a certificate: set ssl.keystore.location to a file with the "
                "certificate and its key (PEM)"
            )
        if "certificate" in self.settings.get("http.authentication", "") and not (
            self.has_certificate and self.has_trust_store_at("")
        ):
            yield (
                "http.authentication=certificate needs encrypted pages: set "
                "http.listener=https://…, ssl.keystore.location, and the CAs to trust in "
                "ssl.truststore.location"
            )

    def _rights_problems(self) -> Iterator[str]:
        supers = principals(self.settings.get("super.users", ""))
        rules = self.settings.get("authorizer.class.name")
        open_to_all = self.value_at_start("allow.everyone.if.no.acl.found") or ANONYMOUS in supers
        if rules and not self.tells_users_apart and not open_to_all:
            yield (
                "authorizer.class.name is set, but neither clients nor brokers authenticate: all "
                f"would be {ANONYMOUS}, without rights. Set sasl.enabled.mechanisms as well"
            )

    def has_certificate_at(self, listener: str) -> bool:
        """Whether a certificate is configured; ``listener`` "": for those without their own."""
        shown = ("ssl.keystore.location", "ssl.keystore.certificate.chain")
        return any(self.value_at_start(key, listener) for key in shown)

    def has_trust_store_at(self, listener: str) -> bool:
        trusts = ("ssl.truststore.location", "ssl.truststore.certificates")
        return any(_value(self.settings, key, listener) for key in trusts)

    def client_auth_at(self, listener: str) -> str:
        """The ``ssl.client.auth`` with which a listener starts."""
        return str(_value(self.settings, "ssl.client.auth", listener))

    @property
    def controller_address(self) -> tuple[str, int]:
        """Where this node's controller listens."""
        return self.controller_listen or self.controllers[self.node_id]

    @property
    def has_certificate(self) -> bool:
        """Whether any listener has a certificate."""
        names = ["", CONTROLLER_PREFIX, *(each.name for each in self.listeners)]
        return any(map(self.has_certificate_at, names))

    @property
    def encrypts(self) -> bool:
        """Whether any listener of this node uses TLS."""
        clients = any(each.encrypted for each in self.listeners)
        return clients or self.encrypts_controllers or self.encrypts_pages

    @property
    def protocol(self) -> str:
        """The security protocol of ``listen``, as named in Kafka."""
        return PROTOCOLS[2 * self.encrypts_clients + bool(self.mechanisms)]

    @property
    def listeners(self) -> tuple[ListenerConfig, ...]:
        """All client listeners; the first is the inter-broker listener."""
        protocol = self.protocol
        name = self.listener_name
        if not name or name in PROTOCOLS:
            name = protocol
        return (ListenerConfig(name, protocol, self.listen, self.advertise), *self.further)

    @property
    def mechanisms(self) -> tuple[str, ...]:
        """The SASL mechanisms at ``listen``; if empty, clients need not authenticate."""
        return () if self.logs_in is False else self.mechanisms_at(self.listener_name)

    def mechanisms_at(self, listener: str) -> tuple[str, ...]:
        found = self.value_at_start("sasl.enabled.mechanisms", listener)
        assert isinstance(found, list)
        return tuple(found)

    @property
    def asks_for_users(self) -> bool:
        """Whether any listener requires SASL."""
        return bool(self.mechanisms) or any(x.protocol.startswith("SASL_") for x in self.further)

    @property
    def tells_users_apart(self) -> bool:
        """Whether clients authenticate anywhere, by SASL or certificate; brokers must, then."""
        return self.asks_for_users or any(
            each.encrypted and self.client_auth_at(each.name) != "none" for each in self.listeners
        )

    def needs_login(self, listener: ListenerConfig) -> bool:
        """Whether this listener refuses clients that neither use SASL nor have a certificate."""
        by_certificate = listener.encrypted and self.client_auth_at(listener.name) == "required"
        return by_certificate or listener.protocol.startswith("SASL_")

    @property
    def requires_login(self) -> bool:
        """Whether clients have to log in, at some listener or to get rights. Others must, then."""
        has_acls = bool(self.settings.get("authorizer.class.name")) and self.tells_users_apart
        return has_acls or any(map(self.needs_login, self.listeners))

    @property
    def page_logins(self) -> tuple[str, ...]:
        """How visitors of the HTTP pages log in; empty if they need not.

        By default they have to if clients do, in each way that the other settings make possible.
        """
        chosen = self.value_at_start(WAYS_KEY)
        assert isinstance(chosen, list)
        if chosen:
            return tuple(way for way in chosen if way != "none")
        has_tokens = bool(self.value_at_start(TOKENS_KEY))
        if not (self.requires_login or has_tokens):
            return ()
        # The pages have no settings of their own, so they cannot trust what one listener does.
        has_issuer = all(map(self.value_at_start, (KEYS_URL, "sasl.oauthbearer.expected.issuer")))
        asks_for_certificates = any(
            each.protocol == "SSL"
            and self.client_auth_at(each.name) != "none"
            and not any(
                key.startswith(own_name(each.name, "ssl.truststore.")) for key in self.settings
            )
            for each in self.listeners
        )
        possible = {
            "basic": True,
            "bearer": has_tokens or (has_issuer and bool(self._listeners_with_tokens)),
            "certificate": asks_for_certificates and self.has_certificate_at(""),
        }
        return tuple(way for way, is_possible in possible.items() if is_possible)

    def value_at_start(self, name: str, listener: str = "") -> Value:
        """The value with which this node was started; ``listener`` may have its own.

        Dynamic configs can have changed since: read those with ``value_now``.
        """
        assert not _declared(name).dynamic, f"{name} is dynamic: use value_now"
        return _value(self.settings, name, listener)

    @property
    def capacity(self) -> Capacity:
        setting = self.value_at_start("broker.replicas.max")
        return capacity_of(self.memory_bytes, setting if isinstance(setting, int) else None)

    def number_at_start(self, name: str) -> int:
        value = self.value_at_start(name)
        assert isinstance(value, int)
        return value

    @property
    def takes_tokens(self) -> tuple[str, ...]:
        """The listeners that accept bearer tokens.

        "" stands for the HTTP pages, and for ``listen`` if it has no name of its own.
        """
        at_pages = "bearer" in self.page_logins and self.value_at_start(KEYS_URL)
        return (*self._listeners_with_tokens, *([""] if at_pages else []))

    @property
    def _listeners_with_tokens(self) -> list[str]:
        found = [self.listener_name] if "OAUTHBEARER" in self.mechanisms else []
        found += [
            each.name
            for each in self.further
            if each.protocol.startswith("SASL_") and "OAUTHBEARER" in self.mechanisms_at(each.name)
        ]
        return found

    @property
    def topics(self) -> Mapping[str, CreatableTopic]:
        """The topics to create at the start, by name."""
        return parse_topics(self.settings.get(TOPICS_KEY, ""))

    @property
    def idle_settings(self) -> list[str]:
        """Accepted configs without effect, since they tune something that does not exist."""
        return sorted(k for k in self.settings if _declared(k).effect is Effect.IDLE)

    def described(
        self,
        bound: Sequence[tuple[str, int]],
        advertised: Sequence[tuple[str, int]],
        log_directory: str,
    ) -> dict[str, str]:
        """All broker configs that this node was started with, as returned by DescribeConfigs.

        ``bound`` and ``advertised``: the addresses of the ``listeners``.
        """
        listeners = self.listeners

        def shown(addresses: Sequence[tuple[str, int]]) -> str:
            found = zip(listeners, addresses, strict=True)
            return ",".join(f"{each.name}://{write_address(*at)}" for each, at in found)

        own = {
            "advertised.listeners": shown(advertised),
            "broker.id": str(self.node_id),
            "controller.quorum.voters": ",".join(
                f"{i}@{write_address(*address)}" for i, address in sorted(self.controllers.items())
            ),
            "listeners": shown(bound),
            "log.dirs": log_directory,
            "node.id": str(self.node_id),
            "process.roles": ",".join(sorted(self.roles)),
        }
        if self.rack is not None:
            own["broker.rack"] = self.rack
        if any(each.name != each.protocol for each in listeners):
            own["listener.security.protocol.map"] = ",".join(
                f"{each.name}:{each.protocol}" for each in listeners
            )
        if self.further:
            own["inter.broker.listener.name"] = listeners[0].name
        return {**self.settings, **own}


def without_mechanisms(listener: str) -> str:
    return (
        f"the listener {listener} is for SASL, but its sasl.enabled.mechanisms is empty, so "
        "nobody would have to log in: name a mechanism, such as SCRAM-SHA-512"
    )


def _declared(key: str) -> ConfigKey:
    found = broker_key(key)
    assert found is not None
    return found


def _value(settings: Mapping[str, str], name: str, listener: str = "") -> Value:
    names = [name]
    if listener:
        names.insert(0, own_name(listener, name))
        if name.startswith("sasl.oauthbearer."):  # may be set for the mechanism, as in Kafka
            names.insert(0, own_name(listener, f"oauthbearer.{name}"))
    found = next((each for each in names if each in settings), name)
    declared, text = _declared(found), settings.get(found)
    return default_value(declared) if text is None else parse(declared, text)


def setting_problems(settings: Mapping[str, str]) -> list[str]:
    """Problems with broker configs, one line each."""
    problems = []
    good = {}
    for name, text in sorted(settings.items()):
        key = broker_key(name)
        if key is None:
            problems.append(_unknown(name))
            continue
        try:
            parse(key, text)
        except InvalidConfigError as error:
            number = without_unit(name, text)
            problems.append(str(error) + ("" if number is None else f"; write {name}={number}"))
        else:
            good[name] = text
    return [
        *problems,
        *_lease_problems(good),
        *_login_problems(good),
        *_authentication_problems(good),
        *_token_problems(good),
        *_topic_problems(good),
    ]


def _topic_problems(settings: Mapping[str, str]) -> Iterator[str]:
    try:
        parse_topics(settings.get(TOPICS_KEY, ""))
    except NotationError as error:
        yield f"{TOPICS_KEY} (--topic): {error}"


def _lease_problems(settings: Mapping[str, str]) -> Iterator[str]:
    """A lease must end before another broker may replace its holder as leader."""
    lease = _value(settings, "broker.lease.ms")
    session = _value(settings, "broker.session.timeout.ms")
    assert isinstance(lease, int)
    assert isinstance(session, int)
    longest = math.ceil(TAKEOVER_GRACE * 1000 / CLOCK_DRIFT) - 1
    if lease > longest:
        yield f"broker.lease.ms is {lease}, but the maximum is {longest}"
    elif lease * CLOCK_DRIFT >= session:
        yield (
            f"broker.session.timeout.ms is {session}, but must be more than 5 % longer than "
            f"broker.lease.ms, which is {lease}, because clocks may drift"
        )


def _login_problems(settings: Mapping[str, str]) -> Iterator[str]:
    mechanisms = "sasl.enabled.mechanisms"
    asked = [name for name in settings if name.endswith(mechanisms) and _value(settings, name)]
    if _value(settings, "sasl.bootstrap.users.file") and not asked:
        yield (
            "sasl.bootstrap.users.file is set, but clients do not authenticate: set "
            "sasl.enabled.mechanisms as well, such as SCRAM-SHA-256,SCRAM-SHA-512,PLAIN"
        )


def _authentication_problems(settings: Mapping[str, str]) -> Iterator[str]:
    ways = _value(settings, "http.authentication")
    assert isinstance(ways, list)
    listed, keys = (_value(settings, key) for key in ("http.tokens.file", KEYS_URL))
    if "bearer" in ways and not (listed or keys):
        yield (
            "http.authentication=bearer needs tokens to accept: set http.tokens.file to a file "
            f"with lines name:token, or set {KEYS_URL}"
        )
    if "none" in ways and len(ways) > 1:
        yield "http.authentication=none lets everybody in, so it cannot be combined with other ways"
    elif listed and "none" in ways:
        yield "http.authentication=none asks for no token from http.tokens.file: remove one of them"
    elif listed and ways and "bearer" not in ways:
        yield "http.tokens.file is set, but http.authentication does not include bearer: add it"


def _token_problems(settings: Mapping[str, str]) -> Iterator[str]:
    mechanisms = "sasl.enabled.mechanisms"
    for name in filter(lambda name: name.endswith(mechanisms), settings):
        found = _value(settings, name)
        assert isinstance(found, list)
        listener = name.removeprefix(PREFIX).partition(".")[0] if name.startswith(PREFIX) else ""
        if "OAUTHBEARER" in found and not _value(settings, KEYS_URL, listener):
            yield (
                f"{name}: OAUTHBEARER accepts only signed tokens: set {KEYS_URL} to where the "
                "identity server's keys are (https://…, or file:///…)"
            )
    places = {name: url for name, url in settings.items() if name.endswith(KEYS_URL) and url}
    for name, url in places.items():
        if not url.startswith("file:///") and (problem := wrong_url(url)):
            yield f"{name}: {problem}"
    if places and (find_spec("jwt") is None or find_spec("cryptography") is None):
        yield f"{KEYS_URL}: checking tokens needs two more packages: pip install cryptography pyjwt"


def _unknown(name: str) -> str:
    if name.startswith(PREFIX):
        return f"{name}: {NOT_OF_A_LISTENER}"
    close = closest_broker_setting(name)
    meant = f"did you mean {close}?" if close else "see: pegel server --list-settings"
    return f"unknown setting {name!r} ({meant})"


def split_protocol(text: str) -> tuple[str, str]:
    """Split ``SASL_PLAINTEXT://host:port`` into protocol and address; the default is PLAINTEXT.

    Raises NodeConfigError.
    """
    protocol, separator, address = text.rpartition("://")
    if separator and protocol not in PROTOCOLS:
        raise NodeConfigError(
            f"{text!r} is not a listener: write PLAINTEXT://host:port, SSL:// for TLS, or "
            f"{SASL_PROTOCOL}:// or SASL_SSL:// if clients must authenticate"
        )
    return protocol or OPEN_PROTOCOL, address


def parse_address(text: str, default_port: int) -> tuple[str, int]:
    """``host``, ``host:port`` or ``[v6]:port``; port 0: any free one. Raises NodeConfigError."""
    try:
        return addresses.parse_address(text, default_port, any_port=True)
    except ValueError as error:
        raise NodeConfigError(str(error)) from None


def parse_controllers(text: str) -> dict[int, tuple[str, int]]:
    """``1@host:9093,2@host:9093``. Raises NodeConfigError."""
    found: dict[int, tuple[str, int]] = {}
    for part in filter(None, (p.strip() for p in text.split(","))):
        node_id, separator, address = part.partition("@")
        if not separator or not (node_id.isascii() and node_id.isdigit()):
            raise NodeConfigError(f"{part!r} is not a controller: write id@host:port")
        if int(node_id) in found:
            raise NodeConfigError(f"controller {node_id} is listed twice")
        found[int(node_id)] = parse_address(address, 9093)
        if not found[int(node_id)][1]:
            raise NodeConfigError(f"controller {node_id} needs a port at which others can reach it")
    return found
