"""The ``process_`` metrics of dashboards and alerts on systems without ``/proc``, such as macOS.

``prometheus_client`` has them only on Linux.
"""

from __future__ import annotations

import os
import resource
import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress

from prometheus_client import PROCESS_COLLECTOR
from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.registry import Collector

_PS_SECONDS = 1.0


def process_collector() -> Collector:
    """Return the library's collector if it works on this system."""
    return PROCESS_COLLECTOR if list(PROCESS_COLLECTOR.collect()) else PortableProcessCollector()


class PortableProcessCollector(Collector):
    """Leaves out what it cannot find out."""

    def collect(self) -> Iterator[Metric]:
        yield CounterMetricFamily("process_cpu_seconds_total", "CPU time.", time.process_time())
        limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        yield GaugeMetricFamily("process_max_fds", "The limit of file descriptors.", limit)
        with suppress(OSError):
            used = len(os.listdir("/dev/fd"))
            yield GaugeMetricFamily("process_open_fds", "Open file descriptors.", used)
        # getrusage knows only the peak.
        with suppress(OSError, ValueError, subprocess.SubprocessError):
            command = ["ps", "-o", "rss=", "-p", str(os.getpid())]
            resident = 1024 * int(subprocess.check_output(command, timeout=_PS_SECONDS))
            yield GaugeMetricFamily("process_resident_memory_bytes", "Resident memory.", resident)
