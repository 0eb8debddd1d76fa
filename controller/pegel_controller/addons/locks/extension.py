"""Locks and shared state, as a controller and the metadata see them."""

from __future__ import annotations

from functools import partial

from pegel_controller.addons.locks.control import StateControl
from pegel_controller.addons.locks.limits import StateLimits
from pegel_controller.addons.locks.messages import METHODS
from pegel_controller.addons.locks.records import RECORD_TYPES
from pegel_controller.addons.locks.requests import StateRequests
from pegel_controller.addons.locks.snapshot import decode_state
from pegel_controller.metadata.extension import MetadataExtension
from pegel_controller.node.extension import ControllerExtension

LOCKS_EXTENSION = ControllerExtension(
    metadata=MetadataExtension(RECORD_TYPES, decode_state),
    methods=METHODS,
    control=partial(StateControl, StateLimits()),
    requests=StateRequests,
)
