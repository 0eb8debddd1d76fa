"""Runs the registry with the environment of the image ``confluentinc/cp-schema-registry``.

There, ``SCHEMA_REGISTRY_KAFKASTORE_TOPIC`` stands for the setting ``kafkastore.topic``. The module
``variables`` has those that are not followed.
"""

from __future__ import annotations

import os
import re
import signal
import sys
import tempfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from pegel.runtime.disks.disk import RealDisk
from pegel.security import jaas
from pegel.security.keystores import read_store
from pegel_addons.registry.deploy.variables import treatment
from pegel_broker.config.node_config import PROTOCOLS
from pegel_deploy.files import SECRET, save
from pegel_deploy.image.scripts.connecting import broker_in
from pegel_tools.cli.shared.early_sigterm import exit_on_sigterm

_PREFIX = "SCHEMA_REGISTRY_"
_BOOTSTRAP = "KAFKASTORE_BOOTSTRAP_SERVERS"
_LISTENER = re.compile(r"(https?)://([^/]*:\d+)/?", re.IGNORECASE)
# Seconds that brokers may take, since Compose starts all containers at once.
_WAIT = 300
# Testcontainers wait for this line of Confluent's log.
_READY = "Server started, listening for requests..."
_OPEN = f"to let everybody in, set {_PREFIX}AUTHENTICATION_METHOD=NONE"

# Takes the path and the password of a key store or trust store, and returns the path of a PEM file.
AsPem = Callable[[str, str], str]


@dataclass(slots=True)
class Translated:
    """For ``pegel registry``. ``environment`` has the password, which arguments would expose.

    ``note`` is for the log, if users of Confluent's image would expect something else.
    """

    arguments: list[str] = field(default_factory=list)
    environment: dict[str, str] = field(default_factory=dict, repr=False)
    ignored: list[str] = field(default_factory=list)
    note: str = ""


class _Variables:
    """Those that have not been taken yet."""

    def __init__(self, environment: Mapping[str, str], as_pem: AsPem) -> None:
        self.left = {
            name.removeprefix(_PREFIX): value.strip()
            for name, value in environment.items()
            if name.startswith(_PREFIX)
        }
        self._as_pem = as_pem

    def take(self, name: str, default: str = "") -> str:
        return self.left.pop(name, "") or default

    def store_option(self, option: str, name: str) -> list[str]:
        """The option with the store of the variable ``name_LOCATION``, if that is set."""
        path, password = self.take(f"{name}_LOCATION"), self.take(f"{name}_PASSWORD")
        self.take(f"{name}_TYPE")
        return [option, self._as_pem(path, password)] if path else []


def translate(environment: Mapping[str, str], as_pem: AsPem) -> Translated:
    """Raises ValueError for variables that cannot be followed."""
    variables, found = _Variables(environment, as_pem), Translated()
    protocol = variables.take("KAFKASTORE_SECURITY_PROTOCOL", "PLAINTEXT").upper()
    if protocol not in PROTOCOLS:
        raise ValueError(
            f"{_PREFIX}KAFKASTORE_SECURITY_PROTOCOL must be one of {', '.join(PROTOCOLS)}"
        )
    servers = _servers_for(protocol, variables.take(_BOOTSTRAP))
    found.arguments += ["--bootstrap", servers]
    found.arguments += ["--topic", variables.take("KAFKASTORE_TOPIC", "_schemas")]
    level = variables.take("SCHEMA_COMPATIBILITY_LEVEL", "BACKWARD")
    # The older name takes precedence in Confluent's registry too.
    found.arguments += ["--compatibility", variables.take("AVRO_COMPATIBILITY_LEVEL", level)]
    _connect(protocol, variables, found)
    _listen(variables, found)
    _authenticate(variables, found)
    variables.take("HOST_NAME")  # every such container has it, for forwarding to a leader
    for name, value in sorted(variables.left.items()):
        if not (row := treatment(name)).allows(value):
            raise ValueError(f"{_PREFIX}{name} is not supported, because {row.why}: remove it")
    found.ignored = [_PREFIX + name for name in sorted(variables.left)]
    return found


def _servers_for(protocol: str, servers: str) -> str:
    """Files list all listeners of a broker. Those that name another protocol are left out."""
    entries = [entry.strip() for entry in servers.split(",")]
    matching = [one for one in entries if one.upper().rpartition("://")[0] in ("", protocol)]
    return ",".join(matching or entries)


def _connect(protocol: str, variables: _Variables, found: Translated) -> None:
    if protocol.endswith("SSL"):
        found.arguments.append("--tls")
        found.arguments += variables.store_option("--tls-ca", "KAFKASTORE_SSL_TRUSTSTORE")
        found.arguments += variables.store_option("--tls-certificate", "KAFKASTORE_SSL_KEYSTORE")
    if protocol.startswith("SASL"):
        login = jaas.options(variables.take("KAFKASTORE_SASL_JAAS_CONFIG"))
        if not (login.get("username") and login.get("password")):
            raise ValueError(
                f"{_PREFIX}KAFKASTORE_SASL_JAAS_CONFIG needs a username and a password"
            )
        mechanism = variables.take("KAFKASTORE_SASL_MECHANISM", "PLAIN")
        found.arguments += ["--user", login["username"], "--mechanism", mechanism]
        found.environment["PEGEL_PASSWORD"] = login["password"]


def _listen(variables: _Variables, found: Translated) -> None:
    listeners = variables.take("LISTENERS")
    # Kubernetes sets PORT to tcp://…, if a service has the registry's name.
    if not listeners and not re.fullmatch("|8081|tcp://.*", variables.left.get("PORT", "")):
        raise ValueError(
            f"{_PREFIX}PORT is not supported: name the port in {_PREFIX}LISTENERS, such as "
            "http://0.0.0.0:8085"
        )
    listeners = listeners or "http://0.0.0.0:8081"
    listener = _LISTENER.fullmatch(listeners)
    if listener is None:
        raise ValueError(
            f"{_PREFIX}LISTENERS={listeners}: give one listener, such as http://0.0.0.0:8081"
        )
    found.arguments += ["--listen", listener[2]]
    if listener[1].lower() == "https":
        certificate = variables.store_option("--web-certificate", "SSL_KEYSTORE")
        if not certificate:
            raise ValueError(f"an https listener needs {_PREFIX}SSL_KEYSTORE_LOCATION")
        found.arguments += certificate


def _authenticate(variables: _Variables, found: Translated) -> None:
    """Unlike Confluent's, a registry that logs in to the cluster is open only on request."""
    has_password = "--user" in found.arguments
    method = variables.take("AUTHENTICATION_METHOD").upper()
    if method not in ("", "NONE", "BASIC"):
        raise ValueError(f"{_PREFIX}AUTHENTICATION_METHOD must be NONE or BASIC")
    if method == "BASIC" and not has_password:
        raise ValueError(
            f"{_PREFIX}AUTHENTICATION_METHOD: the registry's users are those of the cluster, so it "
            "has to connect with SASL"
        )
    wishes = {
        variables.take(name).upper() for name in ("SSL_CLIENT_AUTH", "SSL_CLIENT_AUTHENTICATION")
    }
    if wishes & {"TRUE", "REQUIRED"}:
        authority = variables.store_option("--web-ca", "SSL_TRUSTSTORE")
        if not authority:
            raise ValueError(f"client certificates need {_PREFIX}SSL_TRUSTSTORE_LOCATION")
        found.arguments += authority
    elif method == "NONE":
        found.arguments.append("--open")
    elif has_password and not method:
        found.note = (
            "the registry logs in to the cluster, so its clients have to log in too, with their "
            f"cluster password; {_OPEN}"
        )
    elif "--tls-certificate" in found.arguments and not has_password:
        raise ValueError(
            "the registry logs in to the cluster with a certificate, so its clients need one too: "
            f"set {_PREFIX}SSL_CLIENT_AUTHENTICATION=REQUIRED with an https listener; {_OPEN}"
        )


def _as_pem(path: str, password: str) -> str:
    file = Path(tempfile.mkdtemp(prefix="pegel-registry-")) / "store.pem"
    save(file, read_store(path, RealDisk().read_small, password), SECRET)
    return str(file)


def _with_bootstrap(environment: Mapping[str, str]) -> dict[str, str]:
    """Older files name only ZooKeeper, in which Pegel's brokers leave an address too."""
    found, name = dict(environment), _PREFIX + _BOOTSTRAP
    if not found.get(name) and (connect := found.pop(f"{_PREFIX}KAFKASTORE_CONNECTION_URL", "")):
        print(f"looking for Pegel in ZooKeeper at {connect}; for Kafka, set {name}", flush=True)
        found[name] = broker_in(connect, _WAIT, instead=f"set {name}")
    return found


def main() -> None:
    exit_on_sigterm(0)
    try:
        found = translate(_with_bootstrap(os.environ), _as_pem)
    except (OSError, ValueError) as error:
        sys.exit(f"pegel: {error}")
    for name in found.ignored:
        print(f"ignored: {name} ({treatment(name.removeprefix(_PREFIX)).why})", flush=True)
    if found.note:
        print(found.note, flush=True)
    waiting = ["--wait", str(_WAIT), "--announce", _READY]
    command = ["-m", "pegel", "registry", *found.arguments, *waiting]
    if os.getpid() == 1:  # the signal would be lost until the next program has a handler
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
    os.execve(sys.executable, [sys.executable, *command], os.environ | found.environment)


if __name__ == "__main__":
    main()
