"""A local cluster in which all Kafka connections, also between nodes, go through proxies."""

from __future__ import annotations

import base64
import os
import secrets
import subprocess
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

from pegel.runtime.networks.free_ports import HOST
from pegel.runtime.processes.own_programs import module_command
from pegel.testing.cluster import STOP_TIMEOUT, ClusterError, LocalCluster, NodeProcess
from pegel.testing.network import FaultyNetwork


class ProxiedCluster(LocalCluster):
    """A ``LocalCluster`` whose connections can be cut or delayed through ``network``.

    ::

        with ProxiedCluster(brokers=3) as cluster:
            leader = cluster.leader_of("orders", 0)
            cluster.network.separate([leader], [n for n in cluster.nodes if n != leader])
            ...
            cluster.network.heal()

    Clients also connect through the proxies and are ``OUTSIDE`` in the rules. The nodes' HTTP
    listeners are reached directly, so they show what an isolated node believes.

    Args:
        direct_clients: clients bypass the proxies. The brokers then have a second listener, through
            which they reach each other.
        network: the proxies to use, which are closed with the cluster.
    """

    def __init__(
        self,
        brokers: int = 3,
        data_dir: str | os.PathLike[str] | None = None,
        settings: Mapping[str, str] | None = None,
        *,
        racks: Sequence[str] = (),
        tls: bool = False,
        sasl: bool = False,
        log_format: str = "text",
        direct_clients: bool = False,
        network: FaultyNetwork | None = None,
    ) -> None:
        super().__init__(brokers, data_dir, settings, log_format=log_format)
        self._tls = tls
        self._users = self._first_user() if sasl else ""
        self.network = network or FaultyNetwork()
        self._direct_clients = direct_clients
        self._racks = racks
        self._settings = dict(settings or {})
        self._count = brokers

    def start(self) -> None:
        """Start every node as a separate process; wait until each is serving.

        Raises:
            ClusterError: with the output of a node.
        """
        began = time.monotonic()
        ids = range(1, self._count + 1)
        ports = iter(self._ports.find(self._count * (self._count + 3 + self._direct_clients)))
        real = {i: (next(ports), next(ports), next(ports)) for i in ids}  # client, controller, HTTP
        advertised = {i: next(ports) for i in ids}
        if self._tls:
            certify = module_command(
                "pegel_deploy.local_cluster.certificate_authority", str(self.data_dir)
            )
            done = subprocess.run(
                [*certify, *map(str, ids)], stderr=subprocess.PIPE, text=True, check=False
            )
            if done.returncode:
                raise ClusterError(done.stderr.strip())
        cluster_id = base64.urlsafe_b64encode(os.urandom(16)).decode().rstrip("=")
        for i in ids:
            self.network.door(advertised[i], i, "client", (HOST, real[i][0]))
            direct = next(ports) if self._direct_clients else None
            controllers = {i: real[i][1]}
            for other in ids:
                if other != i:
                    controllers[other] = next(ports)
                    to = (HOST, real[other][1])
                    self.network.door(controllers[other], other, "controller", to, source=i)
            directory = self.data_dir / f"node-{i}"
            directory.mkdir(parents=True, exist_ok=True)
            protocol = ("SASL_" if self._users else "") + ("SSL" if self._tls else "PLAINTEXT")
            lines = {
                "node.id": i,
                "process.roles": "broker,controller",
                "data.dir": directory,
                "listeners": f"{protocol}://{HOST}:{real[i][0]}",
                "advertised.listeners": f"{protocol}://{HOST}:{advertised[i]}",
                "controllers": ",".join(f"{n}@{HOST}:{p}" for n, p in sorted(controllers.items())),
                "http.listener": f"{HOST}:{real[i][2]}",
                "cluster.id": cluster_id,
                **({"broker.rack": self._racks[i - 1]} if self._racks else {}),
                **(self._encryption(directory) if self._tls else {}),
                **({"sasl.bootstrap.users.file": self._users} if self._users else {}),
            }
            if direct:
                lines |= self._two_listeners(protocol, direct, real[i][0], advertised[i])
            lines |= self._settings
            text = "".join(f"{key}={value}\n" for key, value in lines.items())
            (directory / "server.properties").write_text(text)
            self.nodes[i] = NodeProcess(
                i,
                -1,
                f"{HOST}:{direct or advertised[i]}",
                f"{HOST}:{real[i][1]}",
                f"{HOST}:{real[i][2]}",
                directory,
                alive=False,
            )
        self.bootstrap = ",".join(node.client for node in self.nodes.values())
        try:
            super().restart(*ids)
        except BaseException:
            self.stop()
            raise
        self.ready_seconds = time.monotonic() - began

    def _two_listeners(self, protocol: str, direct: int, real: int, proxy: int) -> dict[str, str]:
        """Settings with which clients use the port ``direct``, and brokers the port ``proxy``."""
        for_clients = f"{protocol}://{HOST}:{direct}"
        protocols = f"BROKERS:{protocol},{protocol}:{protocol}"
        return {
            "listeners": f"{for_clients},BROKERS://{HOST}:{real}",
            "advertised.listeners": f"{for_clients},BROKERS://{HOST}:{proxy}",
            "inter.broker.listener.name": "BROKERS",
            "listener.security.protocol.map": protocols + ",CONTROLLER:SSL" * self._tls,
        }

    def _first_user(self) -> str:
        """Create the file with the initial user, to whom ``credentials`` belong."""
        self.data_dir.mkdir(parents=True, exist_ok=True)
        password, users = secrets.token_urlsafe(24), self.data_dir / "users"
        for file, text in ((self.data_dir / "admin.password", ""), (users, "admin:")):
            file.touch(mode=0o600)
            file.write_text(f"{text}{password}\n")
        return str(users)

    def _encryption(self, directory: Path) -> dict[str, str]:
        return {
            "listener.security.protocol.map": "CONTROLLER:SSL",
            "ssl.keystore.location": str(directory / "certificate.pem"),
            "ssl.truststore.location": self.authority,
        }

    def stop(self, *, keep: bool = False) -> None:
        """Like ``LocalCluster.stop``; also closes the proxies."""
        if self.network.closed:
            return
        self.network.heal()
        super().stop(keep=keep)
        self.network.close()

    def kill(self, node_id: int) -> None:
        self.network.refuse(node_id)
        super().kill(node_id)

    def kill_all(self) -> None:
        for node_id in self.nodes:
            self.network.refuse(node_id)
        super().kill_all()

    def terminate(self, node_id: int, timeout: float = STOP_TIMEOUT) -> None:
        super().terminate(node_id, timeout)
        self.network.refuse(node_id)

    def restart(self, *node_ids: int) -> None:
        for node_id in node_ids:
            self.network.admit(node_id)
        super().restart(*node_ids)
