"""Locks and shared state, as a controller and the metadata see them."""

from __future__ import annotations

from functools import partial

from pegel_addons.locks.controller.control import StateControl
from pegel_addons.locks.controller.limits import StateLimits
from pegel_addons.locks.controller.messages import METHODS
from pegel_addons.locks.controller.records import RECORD_TYPES
from pegel_addons.locks.controller.requests import StateRequests
from pegel_addons.locks.controller.snapshot import decode_state
from pegel_controller.metadata.extension import MetadataExtension
from pegel_controller.node.extension import ControllerExtension

LOCKS_EXTENSION = ControllerExtension(
    metadata=MetadataExtension(RECORD_TYPES, decode_state),
    methods=METHODS,
    control=partial(StateControl, StateLimits()),
    requests=StateRequests,
)
