"""The certificate authority of a planned cluster, and how another one takes its place.

Nodes must never meet a certificate whose authority they do not trust yet, so a replacement takes
three steps, and all hosts have to have the files of one step before the next.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import UTC, datetime
from ipaddress import ip_address
from pathlib import Path

from pegel.runtime.tls.certificates import certificates_in
from pegel.security.x509 import read_certificate
from pegel_broker.security.certificate_authority import is_signed_by, new_authority, new_certificate
from pegel_deploy.files import SECRET, save

TRUST_NEW, USE_NEW, DROP_OLD = "trust-new", "use-new", "drop-old"


def names_in(certificate: str) -> list[str]:
    """Return the host names and IP addresses for which the first certificate is valid."""
    return list(read_certificate(certificates_in(certificate)[0]).names)


def is_for(certificate: str, host: str) -> bool:
    return _canonical(host) in map(_canonical, names_in(certificate))


def _canonical(host: str) -> str:
    try:
        return str(ip_address(host))
    except ValueError:
        return host.lower()


class Authority:
    """Files in ``directory``: ``authority.pem`` has the certificates that everybody trusts.

    The first of them belongs to ``authority.key``, which signs. ``next.key`` exists between the
    first two steps of a replacement; its certificate is the last one.
    """

    def __init__(self, directory: Path, name: str) -> None:
        """Creates the authority if there is none.

        Raises:
            NoCryptographyError: the package is not installed.
            ValueError: its key is missing.
        """
        self._trusted = directory / "authority.pem"
        self._key = directory / "authority.key"
        self._next = directory / "next.key"
        self._name = name
        if not self._key.exists():
            if self._trusted.exists():  # running nodes would not trust a new authority
                raise ValueError(f"{self._key} is missing: put it back from your copy")
            certificate, key = new_authority(name)
            save(self._key, key, SECRET)
            save(self._trusted, certificate)

    @property
    def trusted(self) -> str:
        return self._trusted.read_text()

    def certify(self, subject: str, hosts: Iterable[str]) -> str:
        """A new key and its certificate, in PEM."""
        return new_certificate(self.trusted, self._key.read_text(), subject, hosts)

    def signed(self, certificate: str) -> bool:
        """Whether this authority signed it, and not the one before."""
        return is_signed_by(certificate, self.trusted)

    def replace(self, step: str) -> None:
        """Raises ValueError if another step has to come first."""
        certificates = certificates_in(self.trusted)
        if step == TRUST_NEW:
            if len(certificates) > 1:
                raise ValueError(
                    f"the CA is being replaced: finish that with --authority {DROP_OLD}"
                    if not self._next.exists()
                    else f"there is already a new CA: continue with --authority {USE_NEW}"
                )
            # By this name, `pegel certificates` shows which brokers still have the old one's.
            added, key = new_authority(f"{self._name} of {datetime.now(UTC):%Y-%m-%d}")
            save(self._next, key, SECRET)
            certificates.append(added)
        elif step == USE_NEW:
            if not self._next.exists():
                raise ValueError(f"there is no new CA: begin with --authority {TRUST_NEW}")
            certificates.reverse()
            self._next.replace(self._key)
        elif self._next.exists():
            raise ValueError(
                f"the old CA still signs the certificates: continue with --authority {USE_NEW}"
            )
        else:
            certificates = certificates[:1]
        save(self._trusted, "".join(f"{one.strip()}\n" for one in certificates))
