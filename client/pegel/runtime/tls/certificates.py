"""Loads PEM certificates and keys from memory into TLS contexts."""

from __future__ import annotations

import os
import re
import ssl
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress

_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----[\sA-Za-z0-9+/=]+-----END CERTIFICATE-----")
_KEY = re.compile(r"-----BEGIN ([A-Z0-9 ]*PRIVATE KEY)-----[\sA-Za-z0-9+/=:,-]+?-----END \1-----")


_NO_CERTIFICATE = "there is no certificate in PEM (-----BEGIN CERTIFICATE-----)"


class PemError(ValueError):
    """The given text is not a usable certificate or key."""


class NoPemError(PemError):
    """The given text has no certificate or key in PEM, so it may be in another format."""


def is_pem(text: str) -> bool:
    """Whether this is a certificate or key itself, rather than a file name."""
    return "-----BEGIN " in text


def certificates_in(text: str) -> list[str]:
    """All certificates in order, without any text between them."""
    return [_in_lines(found) for found in _CERTIFICATE.findall(text)]


def key_in(text: str) -> str | None:
    """The first private key."""
    found = _KEY.search(text)
    # An encrypted key may have headers, whose line breaks matter.
    return None if found is None else found[0] if ":" in found[0] else _in_lines(found[0])


def _in_lines(pem: str) -> str:
    """Restore the line breaks that OpenSSL needs; configs drop them, and editors indent lines."""
    _, begin, data, end, _ = pem.split("-----")
    data = "".join(data.split())
    lines = (data[i : i + 64] for i in range(0, len(data), 64))
    return "\n".join([f"-----{begin}-----", *lines, f"-----{end}-----"])


def trust(context: ssl.SSLContext, text: str) -> None:
    """Trust these CA certificates.

    Raises:
        PemError: there are none, or one is invalid.
    """
    certificates = certificates_in(text)
    if not certificates:
        raise NoPemError(_NO_CERTIFICATE)
    try:
        context.load_verify_locations(cadata="\n".join(certificates))
        # As in Kafka, any certificate can be trusted, whoever signed it.
        context.verify_flags |= ssl.VerifyFlags.VERIFY_X509_PARTIAL_CHAIN
    except ssl.SSLError as error:
        raise PemError(f"a certificate is invalid: {error.reason or error}") from None


def valid_certificates(text: str) -> str:
    """The certificates in ``text`` that ``trust`` accepts, without anything else."""
    context, valid = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), []
    for certificate in certificates_in(text):
        with suppress(PemError):
            trust(context, certificate)
            valid.append(certificate)
    return "\n".join(valid)


def present(context: ssl.SSLContext, chain: str, key: str, password: str = "") -> None:
    """Use this certificate chain, own certificate first, with its private key.

    Raises:
        PemError: something is missing or invalid, or the key does not match.
    """
    certificates, private = certificates_in(chain), key_in(key)
    if not certificates:
        raise NoPemError(_NO_CERTIFICATE)
    if private is None:
        raise NoPemError("there is no private key in PEM (-----BEGIN PRIVATE KEY-----)")
    wrong = "the key is encrypted, and its password is " + ("wrong" if password else "missing")

    def tell() -> str:  # without this, OpenSSL would ask on the terminal
        if not password:
            raise PemError(wrong)
        return password

    try:
        with _as_file("\n".join([private, *certificates, ""])) as path:
            context.load_cert_chain(path, password=tell)
    except ssl.SSLError as error:
        reason = error.reason or ""
        if "MISMATCH" in reason:
            raise PemError("the key does not belong to the first certificate") from None
        if "ENCRYPTED" in private and not reason.startswith("EE_KEY"):
            raise PemError(wrong) from None
        raise PemError(
            f"the certificate cannot be used: {reason.replace('_', ' ').lower() or error}"
        ) from None


@contextmanager
def _as_file(text: str) -> Iterator[str]:
    """Yield the path of a file with ``text``, in memory if possible; OpenSSL needs a file."""
    if hasattr(os, "memfd_create"):
        descriptor = os.memfd_create("pegel")
        try:
            os.write(descriptor, text.encode())
            yield f"/proc/self/fd/{descriptor}"
        finally:
            os.close(descriptor)
    else:
        with tempfile.NamedTemporaryFile("w") as file:  # only this user can read it
            file.write(text)
            file.flush()
            yield file.name
