"""A client's TLS settings, and reloading of certificate files that change."""

from __future__ import annotations

import logging
import ssl
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Generic, TypeVar

from pegel.runtime.disks.disk import RealDisk
from pegel.runtime.tls.certificates import (
    PemError,
    is_pem,
    present,
    trust,
    valid_certificates,
)
from pegel.runtime.tls.handshakes import Cause
from pegel.text.untrusted_text import decode_text

_log = logging.getLogger("pegel.network")

_LONGEST_NAME = 120
# The first bytes of binary certificates in DER, as Windows saves them, and of PKCS #12 files.
_BINARY = (b"\x30\x80", b"\x30\x81", b"\x30\x82", b"\x30\x83")

I = TypeVar("I")  # noqa: E741
T = TypeVar("T")

# What a user of this client can do about each problem.
ADVICE = {
    Cause.UNKNOWN_AUTHORITY: "give the file of its CA (tls=…, or --tls-ca)",
    Cause.WRONG_NAME: "connect to a name in the certificate, or have one made for this name",
    Cause.EXPIRED: "the broker needs a new one, unless this computer's clock is wrong",
    Cause.NOT_YET_VALID: "compare this computer's clock with the broker's",
    Cause.NOT_ENCRYPTED: "leave out tls (--tls), or use the port of an encrypted listener",
    Cause.ENCRYPTED: "use tls=True, or --tls",
    Cause.HUNG_UP: "perhaps this port is not encrypted: then leave out tls (--tls)",
    Cause.CERTIFICATE_WANTED: "give one that it accepts (pegel.Tls(certificate=…), or "
    "--tls-certificate)",
    Cause.NOT_TRUSTED: "get one from a CA that the broker trusts",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Tls:
    """TLS settings. Each file can also be given as PEM text; files are read again when they change.

    Attributes:
        ca: PEM file with the CA certificates to trust; ``None``: those of the system.
        certificate: PEM file with the client certificate, for brokers that require one; followed by
            its chain.
        key: PEM file with the certificate's private key; ``None`` if the key is in the
            certificate's file.
        key_password: the password of an encrypted key; it is never printed.
        check_names: whether a broker's certificate must match the host name.
    """

    ca: str | None = None
    certificate: str | None = field(default=None, repr=False)
    key: str | None = field(default=None, repr=False)
    key_password: str = field(default="", repr=False)
    check_names: bool = True

    def __post_init__(self) -> None:
        if self.key is not None and self.certificate is None:
            raise ValueError("a key is given without its certificate")


def as_tls(chosen: bool | str | Tls | None) -> Tls | None:
    """``True``: trust the system's CAs; a string: those in this file."""
    if isinstance(chosen, Tls):
        return chosen
    if isinstance(chosen, str):
        return Tls(ca=chosen)
    if chosen not in (None, True, False):
        raise TypeError(f"tls must be True, a file with CAs, or pegel.Tls(…), not {chosen!r}")
    return Tls() if chosen else None


class ReloadingValue(Generic[I, T]):
    """A value derived from files and settings, which is rebuilt when they change.

    Attributes:
        made: the latest value that could be built.
    """

    def __init__(self, look: Callable[[], I], make: Callable[[I], T]) -> None:
        """``look`` returns the input of ``make``. Raises what they raise."""
        self._look, self._make = look, make
        self._seen = look()
        self.made = make(self._seen)

    def refresh(self) -> bool:
        """Rebuild the value if its input has changed; returns whether it has.

        Raises what ``look`` and ``make`` raise; the previous value is then kept.
        """
        seen = self._look()
        if seen == self._seen:
            return False
        self.made = self._make(seen)
        self._seen = seen
        return True


def read_pem(
    place: str | None,
    read: Callable[[str], bytes],
    convert: Callable[[bytes], str] | None = None,
) -> str:
    """The content of a PEM file, or the PEM text given in its place; "" if there is none.

    Args:
        convert: makes PEM of a binary file; without it such files are refused.

    Raises:
        PemError: the file cannot be read.
    """
    if place is None or is_pem(place):
        return place or ""
    try:
        data = read(place)
    except (OSError, ValueError) as error:  # a file name that contains a NUL
        # Something this long may be a key without its first line, so do not print it.
        name = place if len(place) <= _LONGEST_NAME else "a value that is neither PEM nor a file"
        reason = error.strerror if isinstance(error, OSError) else None
        raise PemError(f"{name} cannot be read: {reason or 'it is not a file name'}") from None
    if data.startswith(_BINARY):
        if convert is not None:
            return convert(data)
        raise PemError(
            f"{place} is binary: write it as PEM with `openssl x509 -inform der` or, if it is "
            "PKCS #12, `openssl pkcs12 -nodes`"
        )
    try:
        return decode_text(data, place)
    except UnicodeError as error:
        raise PemError(str(error)) from None


@contextmanager
def naming(place: str | None) -> Iterator[None]:
    """Add the file name to a ``PemError``, if it is about a file."""
    try:
        yield
    except PemError as error:
        raise PemError(f"{place}: {error}" if place and not is_pem(place) else str(error)) from None


def client_contexts(tls: Tls) -> Callable[[], ssl.SSLContext]:
    """Returns the TLS context for each new connection.

    Raises:
        ValueError: a file is missing or invalid.
    """

    def make(texts: Sequence[str]) -> ssl.SSLContext:
        authorities, chain, key = texts
        with naming(tls.ca):
            context = connecting_context(
                None if tls.ca is None else authorities, check_names=tls.check_names
            )
        if tls.certificate is not None:
            with naming(tls.certificate):
                present(context, chain, key, tls.key_password)
        return context

    read = RealDisk().read_small
    places = (tls.ca, tls.certificate, tls.key or tls.certificate)
    kept = ReloadingValue(lambda: [read_pem(place, read) for place in places], make)

    return _newest(kept)


def _newest(kept: ReloadingValue[list[str], ssl.SSLContext]) -> Callable[[], ssl.SSLContext]:
    def current() -> ssl.SSLContext:
        try:
            kept.refresh()
        except ValueError as error:  # perhaps only partly written yet
            _log.warning("keeping the previous certificates: %s", error)
        return kept.made

    return current


def connecting_context(authorities: str | None, *, check_names: bool) -> ssl.SSLContext:
    """A client's TLS context; ``authorities`` are CA certificates in PEM, ``None``: the system's.

    Raises:
        PemError: the certificates are not valid.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.check_hostname = check_names
    if authorities is None:
        context.load_default_certs()
    else:
        trust(context, authorities)
    return context


def page_contexts(certificate: str, authorities: str | None) -> Callable[[], ssl.SSLContext]:
    """For HTTPS servers: returns the TLS context for each new connection.

    PEM files are read again when they change. HTTP clients may present a certificate signed by
    ``authorities``.

    Raises:
        ValueError: a file is missing or invalid.
    """

    read, checked = RealDisk().read_small, lru_cache(1)(valid_certificates)
    usable = read_pem(certificate, read)  # the latest certificate that could be loaded
    if authorities is not None:
        at_start = read_pem(authorities, read)
        with naming(authorities):
            trust(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), at_start)

    def make(texts: Sequence[str]) -> ssl.SSLContext:
        own, trusted = texts
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        with naming(certificate):
            present(context, own, own)
        if trusted:
            trust(context, trusted)
            context.verify_mode = ssl.CERT_OPTIONAL
        return context

    def look() -> list[str]:
        """An invalid certificate must not keep a CA trusted that its file no longer has."""
        nonlocal usable
        try:
            found = read_pem(certificate, read)
            if found != usable:
                make([found, ""])
            usable = found
        except PemError as error:  # perhaps only partly written yet
            _log.warning("keeping the previous certificate: %s", error)
        try:
            return [usable, checked(read_pem(authorities, read))]
        except PemError as error:
            _log.warning("no certificate can log in: %s", error)
            return [usable, ""]

    return _newest(ReloadingValue(look, make))
