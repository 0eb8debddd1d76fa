"""Settings for all fuzz tests: a target keeps its leases however long the machine pauses."""

from dev.support.steady_time import steady_time

__all__ = ["steady_time"]
