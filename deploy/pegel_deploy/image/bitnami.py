"""Translates the variables of the image `bitnami/kafka` into those of `apache/kafka`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from pegel.security import jaas
from pegel_deploy.image.conventions import ContainerError, Host, Variables, voters_of

INIT_SCRIPTS = "/docker-entrypoint-initdb.d"
_PREFIX = "KAFKA_CFG_"
_FOLDERS = ("/bitnami/kafka/config", "/opt/bitnami/kafka/config")
_RENAMED = {
    "KAFKA_BROKER_PASSWORD": "KAFKA_CLIENT_PASSWORDS",
    "KAFKA_BROKER_USER": "KAFKA_CLIENT_USERS",
    "KAFKA_KRAFT_CLUSTER_ID": "CLUSTER_ID",
    "KAFKA_LOGS_DIRS": "KAFKA_LOG_DIRS",
    "KAFKA_MAX_MESSAGE_BYTES": "KAFKA_MESSAGE_MAX_BYTES",
    "KAFKA_SEGMENT_BYTES": "KAFKA_LOG_SEGMENT_BYTES",
}
# These may be given as NAME_FILE, the path of a file with the value.
_IN_FILES = (
    "KAFKA_CERTIFICATE_PASSWORD",
    "KAFKA_CLIENT_PASSWORDS",
    "KAFKA_CLIENT_USERS",
    "KAFKA_CONTROLLER_PASSWORD",
    "KAFKA_CONTROLLER_USER",
    "KAFKA_INTER_BROKER_PASSWORD",
    "KAFKA_INTER_BROKER_USER",
    "KAFKA_KRAFT_CLUSTER_ID",
)
# They steer Bitnami's own scripts. KAFKA_LOG_DIR is the folder for Log4j there.
_WITHOUT_MEANING = ("KAFKA_ENABLE_KRAFT", "KAFKA_LOG_DIR", "KAFKA_SKIP_KRAFT_STORAGE_INIT")
_DEFAULT_USER, _DEFAULT_PASSWORD = "user", "bitnami"
# The users of nodes, by the beginning of their variables, with their default names.
_NODE_USERS = {"KAFKA_INTER_BROKER": _DEFAULT_USER, "KAFKA_CONTROLLER": "controller_user"}
_LISTENER_CLIENT_AUTH = re.compile(r"KAFKA_TLS_(\w+)_CLIENT_AUTH")


class Translated(NamedTuple):
    """``users`` have their passwords. ``node_logins``: the names and passwords of nodes."""

    variables: dict[str, str]
    users: dict[str, str]
    node_logins: set[tuple[str, str]]


def translate(variables: Variables, host: Host) -> Translated:
    """Raises ContainerError."""
    found = {_plain(name): value for name, value in variables.items() if name.startswith(_PREFIX)}
    # The older names, without the prefix, win there as well.
    found |= {name: value for name, value in variables.items() if not name.startswith(_PREFIX)}
    for name in _IN_FILES:
        if path := found.pop(f"{name}_FILE", ""):
            found[name] = _needed(host, path, f"{name}_FILE").strip()
    for old, new in _RENAMED.items():
        if old in found:
            found[new] = found.pop(old)
    for name in _WITHOUT_MEANING:
        found.pop(name, None)
    if controllers := found.pop("KAFKA_INITIAL_CONTROLLERS", ""):
        found["KAFKA_CONTROLLER_QUORUM_VOTERS"] = voters_of(controllers)
    protocols = set(_protocols(found))
    if protocols & {"SSL", "SASL_SSL"}:
        _name_certificates(found, host)
    users, node_logins = _take_users(found, host)
    return Translated(
        found, users if protocols & {"SASL_PLAINTEXT", "SASL_SSL"} else {}, node_logins
    )


def _plain(name: str) -> str:
    """In a setting's name, these two protocols keep their underscore."""
    return "KAFKA_" + re.sub(r"_SASL_(SSL|PLAINTEXT)_", r"_SASL__\1_", name.removeprefix(_PREFIX))


def _needed(host: Host, path: str, needed_by: str) -> str:
    if not host.exists(path):
        raise ContainerError(f"{needed_by} needs the file {path}: mount it there")
    return host.read(path)


def _protocols(found: Variables) -> Iterator[str]:
    """The security protocols of the listeners that are in use."""
    entries = found.get("KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "").upper()
    mapped = dict(re.findall(r"([\w-]+)\s*:\s*(\w+)", entries))
    for name in re.findall(r"([\w-]+)://", found.get("KAFKA_LISTENERS", "").upper()):
        yield mapped.get(name, name)


def _name_certificates(found: dict[str, str], host: Host) -> None:
    """The files have fixed names, and clients need certificates unless a variable says no."""
    kind = found.pop("KAFKA_TLS_TYPE", "JKS").lower()
    stores = (f"{folder}/certs/kafka.keystore.{kind}" for folder in _FOLDERS)
    store = next((path for path in stores if host.exists(path)), None)
    if store is None:
        if "KAFKA_SSL_KEYSTORE_LOCATION" in found:
            return
        raise ContainerError(f"TLS needs the file kafka.keystore.{kind} in {_FOLDERS[0]}/certs")
    trusted = found.pop("KAFKA_TLS_TRUSTSTORE_FILE", store.replace("keystore", "truststore"))
    found["KAFKA_SSL_TRUSTSTORE_LOCATION"] = trusted
    if kind == "pem":
        key = store.removesuffix("pem") + "key"
        found["KAFKA_SSL_KEYSTORE_CERTIFICATE_CHAIN"] = _needed(host, store, "TLS")
        found["KAFKA_SSL_KEYSTORE_KEY"] = _needed(host, key, "TLS")
    else:
        found["KAFKA_SSL_KEYSTORE_LOCATION"] = store
    if password := found.pop("KAFKA_CERTIFICATE_PASSWORD", ""):
        for what in "KEY", "KEYSTORE", "TRUSTSTORE":
            found[f"KAFKA_SSL_{what}_PASSWORD"] = password
    found.setdefault("KAFKA_SSL_CLIENT_AUTH", found.pop("KAFKA_TLS_CLIENT_AUTH", "required"))
    for match in filter(None, map(_LISTENER_CLIENT_AUTH.fullmatch, list(found))):
        listener = match[1].replace("_", "__")
        found[f"KAFKA_LISTENER_NAME_{listener}_SSL_CLIENT_AUTH"] = found.pop(match[0])


def _take_users(found: dict[str, str], host: Host) -> tuple[dict[str, str], set[tuple[str, str]]]:
    """Return all users, and the logins of nodes.

    Bitnami's well-known default user exists only if the file has no users of its own.
    """
    users: dict[str, str] = {}
    node_logins: set[tuple[str, str]] = set()
    for folder in _FOLDERS:
        if host.exists(path := f"{folder}/kafka_jaas.conf"):
            users |= jaas.users(host.read(path))
            node_logins |= jaas.broker_logins(host.read(path))
    names_file = "login.config" in found.get("KAFKA_OPTS", "")
    has_jaas = bool(users) or names_file or any(name.endswith("JAAS_CONFIG") for name in found)
    for prefix, default in _NODE_USERS.items():
        name = found.pop(f"{prefix}_USER", default)
        if password := found.pop(f"{prefix}_PASSWORD", ""):
            users[name] = password
            node_logins.add((name, password))
    if has_jaas and "KAFKA_CLIENT_PASSWORDS" not in found:
        return users, node_logins
    names = _words(found.pop("KAFKA_CLIENT_USERS", _DEFAULT_USER))
    passwords = _words(found.pop("KAFKA_CLIENT_PASSWORDS", _DEFAULT_PASSWORD))
    if len(names) != len(passwords):
        raise ContainerError(
            "KAFKA_CLIENT_PASSWORDS needs one password for each KAFKA_CLIENT_USERS"
        )
    return users | dict(zip(names, passwords, strict=True)), node_logins


def _words(text: str) -> list[str]:
    return re.findall(r"[^,;\s]+", text)
