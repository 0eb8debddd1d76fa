"""Reports failed replicas of this broker to the controller until the metadata contains them."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping
from uuid import UUID

from pegel_controller.metadata import MetadataImage
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.channel import ControllerChannel
from pegel_controller.rpc.framing import RpcError, RpcRefusedError

_log = logging.getLogger("pegel.broker")

REPORT_TIMEOUT = 5.0
RETRY_INTERVAL = 0.100


class OfflineReport:
    """Compares the failed replicas with the metadata, and reports the whole list if they differ.

    So a report that was lost is repeated, to whichever controller is active by then, and so is one
    that a new registration has reset.
    """

    def __init__(
        self,
        node_id: int,
        channel: ControllerChannel,
        broker_epoch: Callable[[], int],
        offline: Callable[[], Mapping[tuple[UUID, int], str]],
    ) -> None:
        """``offline``: failed replicas and their reasons ("" if the whole directory failed)."""
        self._node_id = node_id
        self._channel = channel
        self._broker_epoch = broker_epoch
        self._offline = offline
        self._due = asyncio.Event()
        self._known: tuple[tuple[UUID, int], ...] = ()  # according to the metadata

    def wake(self) -> None:
        """A replica has gone offline or has returned."""
        self._due.set()

    def on_metadata(self, image: MetadataImage) -> None:
        broker = image.brokers.get(self._node_id)
        if broker is not None:
            self._known = broker.offline_replicas
            if self.pending():
                self._due.set()

    def pending(self) -> bool:
        """Whether the metadata is missing some failed replicas.

        One of them could be elected leader.
        """
        return self._known != tuple(sorted(self._offline()))

    async def run(self) -> None:
        while True:
            await self._due.wait()
            self._due.clear()
            if not await self._report():
                await asyncio.sleep(RETRY_INTERVAL)
                self._due.set()

    async def _report(self) -> bool:
        """Returns whether the controller has committed the report."""
        failed = sorted(self._offline().items())
        request = m.UpdateOfflineReplicasRequest(
            self._node_id,
            self._broker_epoch(),
            (),
            tuple(key for key, _ in failed),
            tuple(reason for _, reason in failed),
        )
        try:
            response = await self._channel.call("update_offline_replicas", request, REPORT_TIMEOUT)
        except (RpcError, RpcRefusedError) as error:
            _log.warning("cannot report offline replicas to the controller yet: %s", error)
            return False
        assert isinstance(response, m.UpdateOfflineReplicasResponse)
        return not response.error  # stale epoch: this broker is about to register again
