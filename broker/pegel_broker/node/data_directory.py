"""A node's data directory: its lock, and the small files that say which cluster it belongs to."""

from __future__ import annotations

import logging
import uuid

from pegel.runtime import World
from pegel.runtime.disks.disk import LockedError
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.log.checkpoint_files import (
    JOURNAL_FILES,
    JOURNAL_MARK,
    META_PROPERTIES_FILE,
    CheckpointError,
    decode_properties,
    decode_uuid,
    encode_uuid,
    without_journal_mark,
)
from pegel_broker.log.log_folders import has_logs
from pegel_broker.membership.known_controllers import (
    CONFIGURED_FILE,
    read_controllers,
    write_controllers,
)
from pegel_broker.membership.log_id_file import has_joined, read_log_id, write_log_id
from pegel_broker.membership.removed_brokers_file import (
    read_departures,
    updated_departures,
    write_departures,
)
from pegel_broker.node.errors import NodeError
from pegel_broker.node.os_error_hints import advise
from pegel_controller.metadata import MetadataDelta
from pegel_controller.node.controller_addresses import Controllers

_log = logging.getLogger("pegel.broker")

LOCK_FILE = "node.lock"
# Says why the node must not serve. Without it, each restart would serve until the next call.
FORMED_AGAIN_FILE = "formed-again"
# The same for a metadata log that a recovery has given up. It is in that log's directory.
HISTORY_LOST_FILE = "history-lost"


def _or_keep_new_cluster(reason: str, path: str) -> str:
    return (
        f"{reason}. To keep the new cluster instead, stop the nodes of the old one, move their "
        f"data directories away, delete {path}, and start this node again"
    )


def _or_undo_recovery(reason: str, path: str) -> str:
    return (
        f"{reason}. If the recovery was a mistake, stop the controllers that have the recovered "
        f"log instead, move their data directories away, and delete {path}"
    )


def _identity(data: bytes) -> tuple[str, str]:
    """Return the cluster id and the node id in ``meta.properties``. Raises CheckpointError."""
    meta = decode_properties(without_journal_mark(data))
    for key in ("version", "cluster.id", "node.id", "directory.id"):
        if key not in meta:
            raise CheckpointError(f"{key} is missing")
    if meta["version"] != "1":
        raise CheckpointError(f"version {meta['version']!r} is not 1")
    decode_uuid(meta["directory.id"])
    return meta["cluster.id"], meta["node.id"]


class DataDirectory:
    """A node's data directory, locked from the construction of this object until ``close``.

    Attributes:
        cluster_id: from the directory, or else from the configuration; empty if neither has one.
        has_joined: whether the directory belonged to a cluster before this start.
        log_id: of the metadata log that the broker's records belong to; empty if it is not known.
        controllers: those that joined or left since the node was configured.

    Raises:
        NodeError: the directory is in use, belongs to another node or cluster, or to a cluster that
            was formed by mistake, or has a metadata log that a recovery has given up.
    """

    def __init__(self, world: World, config: NodeConfig) -> None:
        self._world = world
        self._config = config
        self.path = config.data_dir
        self.log_path = f"{self.path}/log"
        self.raft_path = f"{self.path}/raft"
        self._identity_path = f"{self.log_path}/{META_PROPERTIES_FILE}"
        disk = world.disk
        disk.make_directories(self.path)
        try:
            self._lock = disk.lock(f"{self.path}/{LOCK_FILE}")
        except LockedError as error:
            raise NodeError(
                f"the data directory {self.path} is used by {error.advice}, or use another "
                "directory (--data-dir)"
            ) from None
        try:
            self._refuse_if_formed_again()
            self._refuse_if_history_lost()
            self.cluster_id = self._read_cluster_id()
            self.has_joined = has_joined(disk, self.log_path)
            self.log_id = read_log_id(disk, self.log_path)
            self.controllers: Controllers = read_controllers(disk, self.path)
            self._departures = read_departures(disk, self.path)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        self._lock.close()

    def _refuse_if_formed_again(self) -> None:
        disk, path = self._world.disk, f"{self.path}/{FORMED_AGAIN_FILE}"
        if disk.exists(path):
            raise NodeError(_or_keep_new_cluster(self._read_reason(path), path))

    def _refuse_if_history_lost(self) -> None:
        path = f"{self.raft_path}/{HISTORY_LOST_FILE}"
        if self._world.disk.exists(path):
            raise NodeError(_or_undo_recovery(self._read_reason(path), path))

    def save_formed_again(self, reason: str) -> str:
        """Refuse all later starts with this ``reason``. Returns the message for the operator."""
        path = f"{self.path}/{FORMED_AGAIN_FILE}"
        self._save_reason(path, reason)
        return _or_keep_new_cluster(reason, path)

    def save_history_lost(self, reason: str) -> str:
        """Refuse later starts with this metadata log. Returns the message for the operator."""
        path = f"{self.raft_path}/{HISTORY_LOST_FILE}"
        self._save_reason(path, reason)
        return _or_undo_recovery(reason, path)

    def _read_reason(self, path: str) -> str:
        return self._world.disk.read_file(path).decode(errors="replace").strip()

    def _save_reason(self, path: str, reason: str) -> None:
        try:
            self._world.disk.write_file(path, f"{reason}\n".encode())
        except OSError as error:  # after a restart, the next call stops the node again
            _log.error(
                "cannot save the reason why this node must not serve clients: %s", advise(error)
            )

    def _read_cluster_id(self) -> str:
        config, disk, path = self._config, self._world.disk, self._identity_path
        if not disk.exists(path):
            if has_logs(disk, self.log_path):
                raise NodeError(f"{path} is missing; {self._how_to_restore_identity()}")
            return config.cluster_id
        try:
            found, node_id = _identity(disk.read_file(path))
        except CheckpointError as error:
            raise NodeError(f"{path}: {error}; {self._how_to_restore_identity()}") from error
        if config.cluster_id and found != config.cluster_id:
            raise NodeError(
                self.or_restore_identity(
                    f"{self.path} belongs to cluster {found}, not to {config.cluster_id}: "
                    "use another data directory"
                )
            )
        if node_id != str(config.node_id):
            raise NodeError(
                self.or_restore_identity(
                    f"{self.path} belongs to node {node_id}, not {config.node_id}"
                )
            )
        return found

    def or_restore_identity(self, reason: str) -> str:
        """Extend the ``reason`` for a refusal: the ids have no checksum, and may be damaged."""
        return (
            f"{reason}. If you are sure that the directory is this node's own, "
            f"{self._identity_path} is damaged: {self._how_to_restore_identity()}"
        )

    def _how_to_restore_identity(self) -> str:
        config = self._config
        cluster = config.cluster_id or "ID (`pegel cluster describe` on another node shows it)"
        directory = encode_uuid(uuid.UUID(int=self._world.random.getrandbits(128), version=4))
        advice = (
            "restore it from a backup, or create it again with a line for each of: version=1 "
            f"cluster.id={cluster} node.id={config.node_id} directory.id={directory}"
        )
        if self._world.disk.exists(f"{self.log_path}/{JOURNAL_FILES[0]}"):
            mark = JOURNAL_MARK.decode().strip()
            advice += f'. To have the journal replayed, add an empty line and then "{mark}"'
        return advice

    def save_log_id(self, log_id: str) -> None:
        """Only the first id is saved: it never changes."""
        if log_id and not self.log_id:
            try:
                write_log_id(self._world.disk, self.log_path, log_id)
                self.log_id = log_id
            except OSError as error:  # retried with the next metadata change
                _log.error("cannot save the id of the metadata log: %s", advise(error))

    def save_controllers(self, controllers: Controllers) -> None:
        """Remember which controllers joined and left: configuration files may be outdated."""
        try:
            write_controllers(self._world.disk, self.path, controllers)
            self.controllers = controllers
        except OSError as error:  # retried with the next metadata change
            _log.error("cannot save the list of controllers: %s", advise(error))

    def save_configured_controllers(self) -> None:
        """Leave the controllers' addresses for a recovery that runs without the settings."""
        disk, configured = self._world.disk, self._config.controllers
        try:
            if read_controllers(disk, self.path, CONFIGURED_FILE) != configured:
                write_controllers(disk, self.path, configured, CONFIGURED_FILE)
        except OSError as error:  # retried at the next start
            _log.warning("cannot save the addresses of the controllers: %s", advise(error))

    def save_departures(self, delta: MetadataDelta, index: int) -> None:
        """Remember which brokers were removed, so that `pegel up` does not start them again."""
        departures = updated_departures(self._departures, delta, index)
        if departures is self._departures:
            return
        self._departures = departures
        try:
            write_departures(self._world.disk, self.path, departures)
        except OSError as error:  # other nodes have it as well
            _log.error("cannot save the list of removed brokers: %s", advise(error))
