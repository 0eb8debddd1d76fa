"""Reads how to reach a cluster from a ``client.properties``, as Java's clients or kcat have it."""

from __future__ import annotations

import re
from dataclasses import dataclass, field

from pegel.runtime.disks.disk import RealDisk
from pegel.security import jaas
from pegel.security.keystores import read_store
from pegel.security.tls import Tls
from pegel.text.parsing import properties_file
from pegel.text.plurals import counted
from pegel.text.untrusted_text import decode_text

_PROTOCOLS = ("PLAINTEXT", "SASL_PLAINTEXT", "SSL", "SASL_SSL")
_MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")
# librdkafka's names for Java's settings.
_SYNONYMS = {"metadata.broker.list": "bootstrap.servers", "sasl.mechanisms": "sasl.mechanism"}
# Only librdkafka has these settings. Its programs know no escapes in such a file.
_OF_LIBRDKAFKA = re.compile(
    r"^[ \t]*(sasl\.(username|password|mechanisms)|ssl\.(ca|certificate|key)\.location)[ \t]*=",
    re.MULTILINE | re.IGNORECASE,
)
# Any other key may be the beginning of a password that has ended up on a line of its own.
_LIKE_A_SETTING = re.compile(
    r"[a-z]+([._][a-z0-9]+)+|acks|debug|partitioner|password|retries|username"
)


@dataclass(frozen=True, slots=True, repr=False)
class ClientProperties:
    """``login`` is for ``credentials_of``; ``unused`` has the settings that have no effect."""

    path: str = ""
    bootstrap: str = ""
    client_id: str = ""
    login: dict[str, str] = field(default_factory=dict)
    tls: Tls | None = None
    unused: dict[str, str] = field(default_factory=dict)

    def unused_names(self) -> list[str]:
        """Return the keys of ``unused`` that are safe to print, and a count of the others."""
        names = [key for key in self.unused if _LIKE_A_SETTING.fullmatch(key)]
        others = len(self.unused) - len(names)
        return [*names, f"{counted(others, 'line')} with an unknown key"] if others else names


def read_client_properties(path: str) -> ClientProperties:
    """Read the file, and the key stores that it names. Raises OSError and ValueError."""
    text = decode_text(RealDisk().read_small(path), "it")
    if _OF_LIBRDKAFKA.search(text) and "sasl.jaas.config" not in text:
        text = text.replace("\\", "\\\\")
    try:
        written = properties_file.parse(text)
    except properties_file.PropertiesError as error:
        # The parser quotes the line, which may be a password.
        raise ValueError(f"{str(error).partition(':')[0]} is not key=value") from None
    settings = {_SYNONYMS.get(key.lower(), key.lower()): value for key, value in written.items()}
    protocol = settings.pop("security.protocol", "PLAINTEXT").upper()
    if protocol not in _PROTOCOLS:
        raise ValueError(f"security.protocol must be one of {', '.join(_PROTOCOLS)}")
    return ClientProperties(
        path=path,
        bootstrap=settings.pop("bootstrap.servers", ""),
        client_id=settings.pop("client.id", ""),
        login=_take_login(settings) if protocol.startswith("SASL") else {},
        tls=_take_tls(settings) if protocol.endswith("SSL") else None,
        unused=dict(sorted(settings.items())),
    )


def _take_login(settings: dict[str, str]) -> dict[str, str]:
    module = jaas.options(settings.pop("sasl.jaas.config", ""))
    user = settings.pop("sasl.username", module.get("username"))
    password = settings.pop("sasl.password", module.get("password"))
    mechanism = settings.pop("sasl.mechanism", "").upper()
    if mechanism not in _MECHANISMS or user is None or password is None:
        raise ValueError(
            "there is no user with PLAIN or SCRAM: set sasl.mechanism, and either "
            "sasl.jaas.config or sasl.username and sasl.password"
        )
    return {"user": user, "password": password, "mechanism": mechanism}


def _take_tls(settings: dict[str, str]) -> Tls:
    names = settings.pop("ssl.endpoint.identification.algorithm", "https")
    return Tls(
        ca=_take_store(settings, "ssl.truststore") or settings.pop("ssl.ca.location", None),
        certificate=_take_store(settings, "ssl.keystore")
        or settings.pop("ssl.certificate.location", None),
        key=settings.pop("ssl.key.location", None),
        key_password=settings.pop("ssl.key.password", ""),
        check_names=names not in {"", "none"},
    )


def _take_store(settings: dict[str, str], store: str) -> str | None:
    """The PEM text of a key store or trust store, whose format is detected."""
    settings.pop(f"{store}.type", None)
    path, password = (settings.pop(f"{store}.{what}", "") for what in ("location", "password"))
    return read_store(path, RealDisk().read_small, password) or None
