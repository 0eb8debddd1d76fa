"""The Raft-replicated controller of a Pegel cluster."""

from pegel import _aliases
from pegel_controller import _former_names

_aliases.install(__name__, _former_names.MOVED, _former_names.SPLIT)
