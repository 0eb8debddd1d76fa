"""The state that an add-on keeps on a broker, and the events that the broker tells it about."""

from __future__ import annotations

from contextlib import AbstractAsyncContextManager, nullcontext

from pegel_controller.metadata import MetadataImage


class BrokerService:
    """Base class for the state of an add-on. Its methods do nothing; override those you need."""

    def on_metadata(self, image: MetadataImage) -> None:
        """Requests see this image from now on. The replicas have not applied it yet."""

    def on_disconnected(self, peer: str) -> None:
        """The connection of the client at this host:port has closed."""

    def on_node_suspected(self) -> None:
        """Another node may have died. Work that can wait should let elections go first."""

    def commit(self) -> AbstractAsyncContextManager[None]:
        """Encloses the commit of a transaction, which begins once the block is entered."""
        return nullcontext()

    async def close(self) -> None:
        """The broker stops. Its coordinators are closed already, its replicas are not."""
