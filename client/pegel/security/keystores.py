"""Reads PKCS12 key stores and trust stores, as created by Java's `keytool`, like PEM files."""

from __future__ import annotations

from collections.abc import Callable

from pegel.runtime.tls.certificates import PemError, valid_certificates
from pegel.security.revocation import what_remains
from pegel.security.tls import read_pem


def read_store(path: str, read: Callable[[str], bytes], password: str) -> str:
    """Certificates, own one first, and the key from a PEM or PKCS12 file; "" without a path.

    Raises:
        PemError: it cannot be read.
    """
    return read_pem(path or None, read, lambda data: _as_pem(data, password))


def remaining_trust(path: str, read: Callable[[str], bytes], password: str) -> str | None:
    """The valid certificates that are left in a trust store; None if that is unknown."""
    data = what_remains(read, path)
    if data is None:
        return None
    try:
        return valid_certificates(read_store(path, lambda _path: data, password))
    except PemError:
        return ""


def _as_pem(data: bytes, password: str) -> str:
    try:
        from cryptography.hazmat.primitives.serialization import (
            Encoding,
            NoEncryption,
            PrivateFormat,
            pkcs12,
        )
    except ImportError:
        raise PemError(
            "it is in PKCS12 format, which needs another package: pip install cryptography"
        ) from None
    try:
        store = pkcs12.load_pkcs12(data, password.encode() if password else None)
    except ValueError:
        raise PemError("it is not in PKCS12 format, or has another password") from None
    found = [] if store.cert is None else [store.cert]
    parts = [each.certificate.public_bytes(Encoding.PEM) for each in found + store.additional_certs]
    if store.key is not None:
        parts.append(store.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    return b"".join(parts).decode()
