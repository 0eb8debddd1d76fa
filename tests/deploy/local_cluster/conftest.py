"""Settings for all tests of ``pegel up``: a machine that pauses for a moment fails none of them."""

from dev.support.steady_time import steady_time

__all__ = ["steady_time"]
