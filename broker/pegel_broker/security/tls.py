"""TLS on a node: contexts made from its ``ssl.*`` configs, and the networks that use them."""

from __future__ import annotations

import asyncio
import logging
import ssl
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from enum import Enum
from functools import lru_cache
from math import inf
from typing import TypeVar
from weakref import WeakKeyDictionary

from pegel.metrics.listener import ListenerCounters
from pegel.runtime import Network, World
from pegel.runtime.networks.network import Listener
from pegel.runtime.processes.threads import in_thread
from pegel.runtime.tls.certificates import (
    NoPemError,
    PemError,
    certificates_in,
    is_pem,
    present,
    trust,
)
from pegel.runtime.tls.encryption import NODE_PROTOCOL, EncryptedNetwork, EncryptedTransport
from pegel.runtime.tls.handshakes import Cause, HandshakeError
from pegel.security.keystores import read_store, remaining_trust
from pegel.security.revocation import load_settled
from pegel.security.tls import connecting_context
from pegel.security.x509 import Certificate, first_to_expire, read_der, readable
from pegel.text.parsing.addresses import write_address
from pegel.text.plurals import counted
from pegel_broker.config.node_config import CONTROLLER_PREFIX
from pegel_controller.config import Value

_log = logging.getLogger("pegel.broker")

P = TypeVar("P", bound=asyncio.BaseProtocol)

# Seconds between checks whether certificates or configs have changed.
REFRESH_INTERVAL = 5.0
# Failures of the same kind are logged once per this many seconds, with the number of others.
COMPLAINT_INTERVAL = 10.0

KEYSTORE, TRUSTSTORE = "ssl.keystore.location", "ssl.truststore.location"
_INLINE_TRUST = "ssl.truststore.certificates"
_PASSWORDS = {KEYSTORE: "ssl.keystore.password", TRUSTSTORE: "ssl.truststore.password"}
_VERSIONS = {"TLSv1.2": ssl.TLSVersion.TLSv1_2, "TLSv1.3": ssl.TLSVersion.TLSv1_3}
_CLIENT_AUTH = {
    "none": ssl.CERT_NONE,
    "requested": ssl.CERT_OPTIONAL,
    "required": ssl.CERT_REQUIRED,
}
_HOW_TO_PEM = (
    " (convert a JKS file to PKCS12 with `keytool -importkeystore -deststoretype pkcs12 …`; run "
    "`pip install cryptography` so that it can be read)"
)
# What an operator can do about each failure.
_ADVICE = {
    Cause.UNKNOWN_AUTHORITY: f"{TRUSTSTORE} sets the CAs to trust",
    Cause.WRONG_NAME: "it must be for the host name that the nodes use for each other",
    Cause.CERTIFICATE_WANTED: f"{KEYSTORE} sets the certificate of this node",
}


@dataclass(frozen=True, slots=True)
class _TlsMaterial:
    """What the contexts are made from; certificates and keys in PEM, "" if there are none.

    ``trusted`` is None without a trust store, and "" if the trust store has become empty.
    """

    chain: str
    key: str = field(repr=False)
    key_password: str = field(repr=False)
    trusted: str | None
    client_auth: str
    node_auth: str
    page_auth: str
    versions: tuple[str, ...]
    ciphers: tuple[str, ...]
    check_names: bool


@dataclass(frozen=True, slots=True)
class TlsContexts:
    """The SSL contexts made from one set of configs.

    ``own``: this node's certificate, if it has one. ``expiring``: that certificate or the one of
    a CA above it, whichever expires first.
    """

    accepting: ssl.SSLContext
    accepting_nodes: ssl.SSLContext  # for controllers
    accepting_anybody: ssl.SSLContext  # for HTTP pages, including probes
    connecting: ssl.SSLContext
    own: Certificate | None
    expiring: Certificate | None
    has_trust_store: bool


class ListenerTls:
    """The TLS contexts of a listener; ``value_now`` returns the current value of a config.

    ``asks_visitors``: whether visitors of the HTTP pages may log in with a certificate.
    """

    def __init__(
        self,
        read: Callable[[str], bytes],
        value_now: Callable[[str], Value],
        *,
        asks_visitors: bool = False,
    ) -> None:
        self._read, self._value_now, self._asks_visitors = read, value_now, asks_visitors
        self._kept: tuple[_TlsMaterial, TlsContexts] | None = None
        self._said = ""  # the last logged problem
        self._connections: WeakKeyDictionary[EncryptedTransport, None] = WeakKeyDictionary()

    @property
    def contexts(self) -> TlsContexts:
        """Created when first needed, so that a node without TLS does not load any CA certificates.

        Raises:
            PemError: a configured file or value cannot be used.
        """
        if self._kept is None:
            self._kept = self._load()
        return self._kept[1]

    @property
    def own(self) -> Certificate | None:
        """The certificate in use, once a connection has needed one."""
        return None if self._kept is None else self._kept[1].own

    @property
    def authorities(self) -> list[Certificate]:
        """The CAs in the trust store. Raises PemError."""
        return readable(_in_der(self._look().trusted or ""))

    def on_opened(self, connection: EncryptedTransport) -> None:
        self._connections[connection] = None

    async def refresh(self) -> None:
        """Load changed certificates and configs, and close connections whose CA was removed."""
        if self._kept is None:
            return
        before, _ = self._kept
        try:
            self._kept, self._said = await load_settled(self._load), ""
        except PemError as error:
            if self._said != str(error):
                _log.warning(
                    "keeping the previous certificates, except for CAs that the trust store no "
                    "longer has: %s",
                    error,
                )
            self._said = str(error)
            self._kept = await in_thread(self._with_remaining_trust, before)
        now, _ = self._kept
        if now != before:
            _log.info("encrypting with %s", describe(self.own))
        if now.trusted != before.trusted:
            self._close_distrusted(before.trusted or "", now.trusted or "")

    def _close_distrusted(self, before: str, now: str) -> None:
        trusted = set(_in_der(now))
        if trusted.issuperset(_in_der(before)):
            return
        distrusted = [each for each in self._connections if each.relies_on_other_than(trusted)]
        _log.info("a CA is no longer trusted: closing %s", counted(len(distrusted), "connection"))
        for connection in distrusted:
            connection.abort()

    def _load(self) -> tuple[_TlsMaterial, TlsContexts]:
        """Raises PemError."""
        given = self._look()
        if given.trusted == "":
            raise PemError(f"{TRUSTSTORE}: {self._value_now(TRUSTSTORE)} is empty")
        if self._kept is not None and given == self._kept[0]:
            return self._kept
        return given, _make(given)

    def _with_remaining_trust(self, given: _TlsMaterial) -> tuple[_TlsMaterial, TlsContexts]:
        """Apply the trust store alone: a broken key store must not keep a removed CA trusted."""
        path = str(self._value_now(TRUSTSTORE))
        if path and not self._value_now(_INLINE_TRUST):
            password = str(self._value_now(_PASSWORDS[TRUSTSTORE]))
            if (trusted := remaining_trust(path, self._read, password)) is not None:
                given = replace(given, trusted=trusted)
        return given, _make(given)

    def _look(self) -> _TlsMaterial:
        def text(inline: str, location: str) -> str:
            """The PEM text in the config itself, or else in the file."""
            given = str(self._value_now(inline))
            if given and not is_pem(given):
                raise PemError(
                    f"{inline}: it is not PEM (-----BEGIN …); for a file, set {location}"
                )
            password = str(self._value_now(_PASSWORDS[location]))
            with _naming(location):
                return given or read_store(str(self._value_now(location)), self._read, password)

        has_trust_store = self._value_now(_INLINE_TRUST) or self._value_now(TRUSTSTORE)
        return _TlsMaterial(
            chain=text("ssl.keystore.certificate.chain", KEYSTORE),
            key=text("ssl.keystore.key", KEYSTORE),
            key_password=str(self._value_now("ssl.key.password")),
            trusted=text(_INLINE_TRUST, TRUSTSTORE) if has_trust_store else None,
            client_auth=str(self._value_now("ssl.client.auth")),
            node_auth=str(self._value_now("listener.name.controller.ssl.client.auth")),
            page_auth="requested" if self._asks_visitors else "none",
            versions=self._texts("ssl.enabled.protocols"),
            ciphers=self._texts("ssl.cipher.suites"),
            check_names=bool(self._value_now("ssl.endpoint.identification.algorithm")),
        )

    def _texts(self, key: str) -> tuple[str, ...]:
        found = self._value_now(key)
        assert isinstance(found, list)
        return tuple(map(str, found))


class NodeTls:
    """TLS for the listeners of a node, each of which can have its own certificates and configs."""

    def __init__(
        self,
        read: Callable[[str], bytes],
        value_now: Callable[[str, str], Value],
        *,
        asks_visitors: bool = False,
    ) -> None:
        """As for ``ListenerTls``, but ``value_now`` takes the name of a listener too."""
        self._read, self._value_now, self._asks_visitors = read, value_now, asks_visitors
        self._made: dict[str, ListenerTls] = {}

    def at(self, listener: str) -> ListenerTls:
        """``listener`` "": for all listeners without configs of their own."""
        found = self._made.get(listener)
        if found is None:
            found = self._made[listener] = ListenerTls(
                self._read,
                lambda name: self._value_now(name, listener),
                asks_visitors=self._asks_visitors,
            )
        return found

    @property
    def expiring(self) -> Certificate | None:
        """Of the certificates in use and their CAs, the one that expires first."""
        found = [each.contexts.expiring for each in self._made.values() if each.own is not None]
        return min(filter(None, found), key=lambda one: one.valid_until, default=None)

    async def keep_fresh(self) -> None:
        while True:
            await asyncio.sleep(REFRESH_INTERVAL)
            for encryption in list(self._made.values()):
                await encryption.refresh()


@lru_cache(maxsize=8)  # listeners without their own configs share one
def _make(given: _TlsMaterial) -> TlsContexts:
    """Raises PemError."""
    if given.trusted == "":
        connecting = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # it trusts nobody
    else:
        with _naming(TRUSTSTORE):
            connecting = connecting_context(given.trusted, check_names=given.check_names)
    connecting.set_alpn_protocols([NODE_PROTOCOL])
    accepting = _accepting(given, given.client_auth)
    accepting_nodes = _accepting(given, given.node_auth)
    accepting_anybody = _accepting(given, given.page_auth)
    for context in (accepting, accepting_nodes, accepting_anybody, connecting):
        _limit(context, given)
        if given.chain or given.key:
            with _naming(KEYSTORE):
                present(context, given.chain, given.key, given.key_password)
    own = expiring = None
    if chain := _in_der(given.chain):
        own = read_der(chain[0])
        expiring = first_to_expire(chain, connecting.get_ca_certs(binary_form=True))
    return TlsContexts(
        accepting,
        accepting_nodes,
        accepting_anybody,
        connecting,
        own,
        expiring,
        has_trust_store=given.trusted is not None,
    )


def _in_der(text: str) -> list[bytes]:
    return [ssl.PEM_cert_to_DER_cert(one.strip()) for one in certificates_in(text)]


def _accepting(given: _TlsMaterial, clients: str) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.verify_mode = _CLIENT_AUTH[clients]
    if given.trusted:  # never the system's CAs, from which anybody can get a certificate
        trust(context, given.trusted)
    return context


def _limit(context: ssl.SSLContext, given: _TlsMaterial) -> None:
    versions = [_VERSIONS[name] for name in given.versions if name in _VERSIONS]
    if not versions:
        raise PemError(f"ssl.enabled.protocols must have one of {', '.join(_VERSIONS)}")
    context.minimum_version, context.maximum_version = min(versions), max(versions)
    context.options |= ssl.OP_NO_RENEGOTIATION  # in TLS 1.2, it costs the peer little
    if not given.ciphers:
        return
    if not any(_is_of_newest(name) for name in given.ciphers):
        context.maximum_version = ssl.TLSVersion.TLSv1_2
    older = [openssl_name(name) for name in given.ciphers if not _is_of_newest(name)]
    if not older:
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        return
    try:
        context.set_ciphers(":".join(older))
    except ssl.SSLError:
        raise PemError(f"ssl.cipher.suites: OpenSSL supports none of {', '.join(older)}") from None


def _is_of_newest(cipher: str) -> bool:
    """Whether it belongs to TLS 1.3, for which OpenSSL enables all cipher suites."""
    return cipher.startswith("TLS_") and "_WITH_" not in cipher


def openssl_name(cipher: str) -> str:
    """OpenSSL's name for a cipher such as ``TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256``."""
    if "_WITH_" not in cipher:
        return cipher
    exchange, _, rest = cipher.removeprefix("TLS_").partition("_WITH_")
    name = rest.replace("AES_", "AES").replace("_CBC", "").replace("POLY1305_SHA256", "POLY1305")
    return "-".join([*([] if exchange == "RSA" else [exchange]), name]).replace("_", "-")


@contextmanager
def _naming(location: str) -> Iterator[None]:
    try:
        yield
    except PemError as error:
        hint = _HOW_TO_PEM if isinstance(error, NoPemError) else ""
        raise PemError(f"{location}: {error}{hint}") from None


def describe(own: Certificate | None) -> str:
    """The certificate's subject, issuer and expiry."""
    if own is None:
        return "no certificate"
    names = ", ".join(own.names) or "no host"
    return f"the certificate of {own.subject} by {own.issuer} for {names}, until {own.valid_until}"


class HandshakeFailures:
    """Logs failed TLS handshakes, with a rate limit for each kind of failure."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        # When it was last logged, and the number of failures since.
        self._logged: dict[tuple[str, Cause], tuple[float, int]] = {}

    def tell(self, what: str, peer: str, error: HandshakeError) -> None:
        """``what`` starts the log line, with ``%s`` for the peer."""
        kind, now = (what, error.cause), self._now()
        logged_at, others = self._logged.get(kind, (-inf, 0))
        if now - logged_at < COMPLAINT_INTERVAL:
            self._logged[kind] = (logged_at, others + 1)
            return
        self._logged[kind] = (now, 0)
        advice = _ADVICE.get(error.cause)
        _log.warning(
            f"{what}: %s%s%s",
            peer,
            error,
            f"; {advice}" if advice else "",
            f" (and {others} like it before)" if others else "",
        )


class PortProtocol(Enum):
    """Whether a port uses TLS.

    A node that has a certificate, but is not configured to require TLS, accepts both. So TLS can be
    enabled or disabled in a running cluster.
    """

    PLAIN = "no TLS"
    BOTH = "TLS or not"
    TLS = "TLS"


class NodeNetwork(EncryptedNetwork):
    """The network of one component of a node."""

    def __init__(
        self,
        network: Network,
        encryption: ListenerTls,
        complaints: HandshakeFailures,
        *,
        accepts: PortProtocol,
        connects: Callable[[str, int], PortProtocol],
        accepting: Callable[[TlsContexts], ssl.SSLContext] = lambda contexts: contexts.accepting,
        counters: Callable[[], ListenerCounters] | None = None,
        on_refused: Callable[[str], None] | None = None,
    ) -> None:
        """``connects(host, port)``: whether that port uses TLS. ``accepting``: picks a context."""

        def refuse(peer: str, error: HandshakeError) -> None:
            if counters is not None:
                counters().protocol_errors += 1
            if on_refused is not None:
                on_refused(peer)
            complaints.tell("refusing %s", peer, error)

        super().__init__(
            network,
            to_connect=lambda: encryption.contexts.connecting,
            to_accept=lambda: accepting(encryption.contexts),
            on_refused=refuse,
            on_opened=encryption.on_opened,
        )
        self._accepts, self._connects, self._complaints = accepts, connects, complaints

    async def listen(
        self, factory: Callable[[], asyncio.BaseProtocol], host: str, port: int
    ) -> Listener:
        if self._accepts is PortProtocol.PLAIN:
            return await self.below.listen(factory, host, port)
        if self._accepts is PortProtocol.BOTH:
            return await self.listen_to_both(factory, host, port)
        return await super().listen(factory, host, port)

    async def connect(
        self, factory: Callable[[], P], host: str, port: int
    ) -> tuple[asyncio.Transport, P]:
        there = self._connects(host, port)
        if there is PortProtocol.PLAIN:
            return await self.below.connect(factory, host, port)
        try:
            return await super().connect(factory, host, port)
        except HandshakeError as error:
            if there is PortProtocol.BOTH:
                return await self.below.connect(factory, host, port)
            self._complaints.tell(
                "cannot establish a TLS connection to %s", write_address(host, port), error
            )
            raise


def _spoken(encryption: ListenerTls, encrypted: bool) -> PortProtocol:
    if encrypted:
        return PortProtocol.TLS
    return PortProtocol.PLAIN if encryption.own is None else PortProtocol.BOTH


class NodeNetworks:
    """The network for each component of a node, with TLS where configured."""

    def __init__(self, world: World, encryptions: NodeTls) -> None:
        self._world, self._encryptions = world, encryptions
        self._complaints = HandshakeFailures(world.clock.monotonic)

    def between_controllers(self, *, encrypted: bool) -> World:
        """All controllers, and the brokers that connect to them, use the same setting."""
        encryption = self._encryptions.at(CONTROLLER_PREFIX)
        spoken = _spoken(encryption, encrypted)

        def accepting(contexts: TlsContexts) -> ssl.SSLContext:
            # While the port accepts plaintext too, a node without a trust store asks for no
            # certificate: it could verify none.
            asks = encrypted or contexts.has_trust_store
            return contexts.accepting_nodes if asks else contexts.accepting_anybody

        return self._replaced(encryption, spoken, lambda _host, _port: spoken, accepting=accepting)

    def of_pages(self, counters: ListenerCounters, *, encrypted: bool) -> World:
        encryption = self._encryptions.at("")
        return self._replaced(
            encryption,
            _spoken(encryption, encrypted),
            accepting=lambda contexts: contexts.accepting_anybody,
            counters=lambda: counters,
        )

    def of_broker(
        self,
        listener: str,
        connects: Callable[[str, int], bool],
        counters: Callable[[], ListenerCounters],
        *,
        encrypted: bool,
        on_refused: Callable[[str], None] | None = None,
    ) -> World:
        """``connects(host, port)``: whether the broker at that address uses TLS.

        ``on_refused`` gets the host:port of each client whose handshake has failed.
        """
        encryption = self._encryptions.at(listener)
        return self._replaced(
            encryption,
            _spoken(encryption, encrypted),
            lambda host, port: PortProtocol.TLS if connects(host, port) else PortProtocol.PLAIN,
            counters=counters,
            on_refused=on_refused,
        )

    def _replaced(
        self,
        encryption: ListenerTls,
        accepts: PortProtocol,
        connects: Callable[[str, int], PortProtocol] = lambda _host, _port: PortProtocol.PLAIN,
        *,
        accepting: Callable[[TlsContexts], ssl.SSLContext] = lambda contexts: contexts.accepting,
        counters: Callable[[], ListenerCounters] | None = None,
        on_refused: Callable[[str], None] | None = None,
    ) -> World:
        network = NodeNetwork(
            self._world.network,
            encryption,
            self._complaints,
            accepts=accepts,
            connects=connects,
            accepting=accepting,
            counters=counters,
            on_refused=on_refused,
        )
        return replace(self._world, network=network)
