"""What operators run: the command line, health checks, balancing and the exporter."""

from pegel import _aliases
from pegel_tools import _former_names

_aliases.install(__name__, _former_names.MOVED, _former_names.SPLIT)
