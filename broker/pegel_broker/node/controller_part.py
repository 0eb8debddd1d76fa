"""The controller of a node: its options, and the checks when it starts."""

from __future__ import annotations

import logging
from collections.abc import Callable

from pegel.runtime.logging.log_events import Event
from pegel.text.parsing.addresses import is_loopback, write_address
from pegel_broker.config.logins import SECRET_FILE, authenticates_nodes, is_exposed_unnoticed
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.node.context import NodeContext
from pegel_broker.node.data_directory import DataDirectory
from pegel_broker.node.errors import NodeError
from pegel_broker.node.listening import OPEN_TO_ALL, Address, binding
from pegel_controller.control.options import ControllerOptions
from pegel_controller.node.controller_addresses import Controllers
from pegel_controller.node.node import ControllerNode
from pegel_controller.raft.options import RaftOptions
from pegel_controller.rpc.proof import NodeSecrets

_log = logging.getLogger("pegel.broker")


class ControllerPart:
    """Runs a ``ControllerNode``. ``on_controllers`` and ``on_suspicion`` are passed on to it."""

    def __init__(
        self,
        context: NodeContext,
        directory: DataDirectory,
        *,
        secrets: NodeSecrets | None,
        on_controllers: Callable[[Controllers], None],
        on_suspicion: Callable[[], None],
    ) -> None:
        self._context = context
        self._directory = directory
        config = context.config
        self.controller = ControllerNode(
            context.networks.between_controllers(encrypted=config.encrypts_controllers),
            config.node_id,
            directory.raft_path,
            config.controllers,
            cluster_id=directory.cluster_id,
            raft_options=_raft_options(config),
            options=_options(config),
            address=config.controller_listen,
            known=directory.controllers,
            on_controllers=on_controllers,
            on_suspicion=on_suspicion,
            on_fatal=self.on_metadata_log_failed,
            strangers_max=context.files.strangers,
            secrets=secrets,
            refusal_of=self._refusal_of,
            may_form=not directory.has_joined,
            log_id=directory.log_id,
            extension=context.controller_extension,
            is_cluster_id_chosen=bool(config.cluster_id),
            on_formed_again=self._on_formed_again,
            on_history_lost=self._on_history_lost,
        )

    async def start(self) -> Address:
        """Recover the metadata log, listen, and return the address.

        Raises:
            NodeError: the address is in use, or the metadata log is lost.
            RaftError: the metadata log cannot be opened.
        """
        config = self._context.config
        address, listens = self.controller.controllers[config.node_id], config.controller_address
        if not is_loopback(listens[0]) and not authenticates_nodes(config):
            _log.warning(
                "the controller listens on %s %s; let only the other nodes reach it",
                write_address(*listens),
                OPEN_TO_ALL,
            )
        with binding(address):
            await self.controller.start()
        if self._directory.has_joined and not self.controller.has_log:
            self._on_lost_log()
        self._directory.save_configured_controllers()
        self._context.process_stats.watch_raft(self._directory.raft_path)
        return address

    async def become_ready(self) -> None:
        """A node without a broker is ready as soon as the controllers have a leader."""
        await self.controller.leader_known.wait()
        self._context.ready.set()

    async def close(self) -> None:
        await self.controller.close()

    def _refusal_of(self, host: str) -> str:
        # Brokers create this secret only if they authenticate their clients.
        has_logins = bool(self.controller.image.inter_broker_secret)
        if has_logins and not is_loopback(host) and is_exposed_unnoticed(self._context.config):
            return f"this cluster has logins, so nodes on other hosts need a {SECRET_FILE}"
        return ""

    def _on_lost_log(self) -> None:
        """The metadata log is gone. This controller must not start an empty one.

        It would know none of the topics whose records are on this node.

        Raises:
            NodeError: no other controller has the log.
        """
        lost = f"the metadata log of this node, {self._directory.raft_path}, is missing"
        if set(self.controller.controllers) == {self._context.config.node_id}:
            raise NodeError(
                f"{lost}, and no other controller has one: restore it from a backup, or start a "
                "new cluster in another directory (--data-dir)"
            )
        _log.warning(
            "%s: the controller has no vote until it has copied the log from the others. If too "
            "few of them are left to elect a leader, restore the log from a backup",
            lost,
        )

    def _on_formed_again(self, reason: str) -> None:
        self._context.fail(self._directory.save_formed_again(reason))

    def _on_history_lost(self, reason: str) -> None:
        self._context.fail(self._directory.save_history_lost(reason))

    def on_metadata_log_failed(self, error: Exception) -> None:
        """Without its metadata log a node stops, as without any log directory."""
        self._context.process_stats.raft_offline = True
        _log.error(Event("log_directory_offline", dir=self._directory.raft_path, reason=error))
        self._context.fail(f"the metadata log failed: {error}")


def _raft_options(config: NodeConfig) -> RaftOptions:
    is_only_node = config.starts_with == frozenset({config.node_id})
    return RaftOptions(forming_wait=0.0 if is_only_node else config.forming_wait)


def _options(config: NodeConfig) -> ControllerOptions:
    number = config.number_at_start
    return ControllerOptions(
        lease=number("broker.lease.ms") / 1000,
        session_timeout=number("broker.session.timeout.ms") / 1000,
        recovery_timeout=number("unclean.recovery.timeout.ms") / 1000,
        balance_interval=number("leader.imbalance.check.interval.seconds"),
        static_configs=config.settings,
        mutation_span=number("controller.quota.window.num")
        * number("controller.quota.window.size.seconds"),
    )
