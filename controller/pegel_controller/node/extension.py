"""What an add-on contributes to a controller. The controller knows it only by these interfaces."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from pegel.runtime.clock import Clock
from pegel_controller.control.controller import Controller
from pegel_controller.control.extension import NewControlExtension
from pegel_controller.metadata.extension import MetadataExtension
from pegel_controller.metadata.records import EXTENSION_RECORD_TYPES
from pegel_controller.metadata.wire import Wire
from pegel_controller.node.leadership import Leadership
from pegel_controller.node.propagation import MetadataPropagation
from pegel_controller.rpc.messages import EXTENSION_METHODS, Methods


class RequestExtension(Protocol):
    """Serves an add-on's requests while this controller is active."""

    def handles(self, request: Wire) -> bool: ...

    async def serve(self, request: Wire, request_id: bytes) -> Wire:
        """The response. ``request_id`` is empty unless it is a change. Raises RpcRefusedError."""
        ...

    def is_retriable(self, response: Wire) -> bool:
        """Whether the same request may be carried out later, so this must not be remembered."""
        ...

    def on_broker_suspected(self) -> None:
        """A broker may have died, so its partitions may need new leaders in a moment."""
        ...


@dataclass(frozen=True, slots=True, kw_only=True)
class ControllerExtension:
    """An add-on's part of a controller.

    Attributes:
        metadata: decodes its records and its state.
        methods: its RPCs.
        control: creates its part of the pure controller.
        requests: creates what serves its RPCs.
    """

    metadata: MetadataExtension
    methods: Methods
    control: NewControlExtension
    requests: Callable[[Controller, Leadership, MetadataPropagation, Clock], RequestExtension]

    def __post_init__(self) -> None:
        assert self.metadata.record_types.keys() <= EXTENSION_RECORD_TYPES, "not reserved"
        assert self.methods.keys() <= EXTENSION_METHODS, "not reserved"
