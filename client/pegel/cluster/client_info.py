"""What interceptors may know about the producer or consumer that they belong to."""

from __future__ import annotations

from pegel.cluster.cluster import Cluster


class ClientInfo:
    """Describes one producer or consumer.

    Attributes:
        client_id: as in ``ClientOptions``.
        bootstrap: host and port of the brokers that the client was given.
        group: the consumer's group, if it has one.
    """

    def __init__(
        self, cluster: Cluster, bootstrap: tuple[tuple[str, int], ...], group: str | None = None
    ) -> None:
        self._cluster = cluster
        self.client_id, self.bootstrap, self.group = cluster.options.client_id, bootstrap, group

    @property
    def cluster_id(self) -> str | None:
        """The cluster's id; ``None`` until a broker has responded."""
        return self._cluster.metadata.view.cluster_id
