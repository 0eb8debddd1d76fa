"""A session with the ZooKeeper of a Compose file, where its brokers meet; see ``forming``."""

from __future__ import annotations

import json
import logging
import socket
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict

from pegel.runtime.networks.name_lookup import look_up_blocking
from pegel.text.parsing.addresses import parse_address
from pegel_deploy.image.conventions import ContainerError
from pegel_deploy.image.forming import Claim, UnreachableError

DEFAULT_PORT = 2181
# Seconds: until the claim of a killed node ends, and for one request.
_SESSION_TIMEOUT = 6.0
_REQUEST_TIMEOUT = 5.0
# Seconds to wait for a ZooKeeper that starts at the same time; less if its name is not even known.
START_TIMEOUT = 30.0
_NAME_TIMEOUT = 3.0


class ZooKeeper:
    """Connects in the background, again and again until ``close``.

    Args:
        connect: as in ``zookeeper.connect``. Clusters that share a ZooKeeper have a path after it.

    Raises:
        ContainerError: the address is malformed, or the client is not installed.
    """

    def __init__(self, connect: str) -> None:
        try:
            from kazoo.client import KazooClient
        except ImportError:
            raise ContainerError(
                "KAFKA_ZOOKEEPER_CONNECT needs another package: pip install kazoo"
            ) from None
        servers, _, path = connect.strip().partition("/")
        self.addresses = addresses(servers)
        self._folder = "/".join(("", *filter(None, path.split("/")), "pegel"))
        logging.getLogger("kazoo").setLevel(logging.CRITICAL)  # it reports every attempt
        retry = {"max_tries": -1, "delay": 0.1, "max_delay": 1.0}
        self._client = KazooClient(servers, _SESSION_TIMEOUT, connection_retry=retry)
        self._connected = self._client.start_async()

    def wait(self, timeout: float = START_TIMEOUT) -> bool:
        """Whether ZooKeeper answers in time."""
        deadline = time.monotonic() + timeout
        if self._connected.wait(min(timeout, _NAME_TIMEOUT)):
            return True
        is_known = any(resolve(host) for host, _ in self.addresses)
        return is_known and bool(self._connected.wait(deadline - time.monotonic()))

    def read(self) -> Claim | None:
        from kazoo.exceptions import NoNodeError

        with self._asking():
            try:
                data, _ = self._client.get_async(self._claim_path).get(timeout=_REQUEST_TIMEOUT)
            except NoNodeError:
                return None
        return Claim(**json.loads(data))

    def claim(self, claim: Claim) -> bool:
        from kazoo.exceptions import NodeExistsError

        with self._asking():
            try:
                self._create(self._claim_path, json.dumps(asdict(claim)), ephemeral=True)
            except NodeExistsError:
                return False
        return True

    def is_marked(self) -> bool:
        return self._exists(self._mark_path)

    def mark(self) -> None:
        self._ensure(self._mark_path)

    def has_objection(self) -> bool:
        return self._exists(self._objection_path)

    def set_objection(self, *, stands: bool) -> None:
        from kazoo.exceptions import NoNodeError

        if stands:
            self._ensure(self._objection_path)
        else:
            with self._asking(), suppress(NoNodeError):
                self._client.delete_async(self._objection_path).get(timeout=_REQUEST_TIMEOUT)

    def next_number(self) -> int:
        with self._asking():
            path = self._create(f"{self._folder}/ids/id-", "", ephemeral=True, sequence=True)
        return int(path.rpartition("-")[2])

    def close(self) -> None:
        """Ends the session, and its ephemeral nodes."""
        self._client.stop()
        self._client.close()

    @property
    def _claim_path(self) -> str:
        return f"{self._folder}/controller"

    @property
    def _mark_path(self) -> str:
        return f"{self._folder}/formed"

    @property
    def _objection_path(self) -> str:
        return f"{self._folder}/objection"

    def _exists(self, path: str) -> bool:
        from kazoo.exceptions import NoNodeError

        with self._asking():
            try:
                self._client.get_async(path).get(timeout=_REQUEST_TIMEOUT)
            except NoNodeError:
                return False
        return True

    def _ensure(self, path: str) -> None:
        """Creates an empty ephemeral node, unless there is one."""
        from kazoo.exceptions import NodeExistsError

        if not self._exists(path):  # ZooKeeper logs each creation that fails
            with self._asking(), suppress(NodeExistsError):
                self._create(path, "", ephemeral=True)

    def _create(self, path: str, text: str, **kind: bool) -> str:
        created = self._client.create_async(path, text.encode(), makepath=True, **kind)
        return str(created.get(timeout=_REQUEST_TIMEOUT))

    @contextmanager
    def _asking(self) -> Iterator[None]:
        from kazoo.exceptions import KazooException, NoAuthError
        from kazoo.handlers.threading import KazooTimeoutError

        if not self._client.connected:  # requests would pile up
            raise UnreachableError
        try:
            yield
        except NoAuthError:
            raise ContainerError(
                f"ZooKeeper does not let brokers register at {self._folder} without a login: name "
                "the controllers in KAFKA_CONTROLLER_QUORUM_VOTERS instead"
            ) from None
        except (KazooException, KazooTimeoutError) as error:
            raise UnreachableError from error


def addresses(connect: str) -> list[tuple[str, int]]:
    """Raises ContainerError."""
    servers = connect.partition("/")[0].split(",")
    try:
        return [parse_address(server.strip(), DEFAULT_PORT) for server in servers]
    except ValueError as error:
        raise ContainerError(f"KAFKA_ZOOKEEPER_CONNECT: {error}") from None


def resolve(host: str) -> list[str]:
    """Its IP addresses; none if the name is not known."""
    try:
        found = look_up_blocking(host)
    except (OSError, UnicodeError):
        return []
    return [str(address[4][0]) for address in found]


def accepts_connections(address: tuple[str, int]) -> bool:
    try:
        socket.create_connection(address, timeout=_REQUEST_TIMEOUT).close()
    except OSError:
        return False
    return True
