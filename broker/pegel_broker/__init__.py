"""The broker of a Pegel cluster: logs, replication, request handlers, node."""

from pegel import _aliases
from pegel_broker import _former_names

_aliases.install(__name__, _former_names.MOVED, _former_names.SPLIT)
