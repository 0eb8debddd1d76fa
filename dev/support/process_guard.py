"""A pytest plugin that fails a test which starts a process without having a marker for that.

``make test`` relies on the marker ``process``, and so does ``steady_time``.
"""

from __future__ import annotations

import os
import subprocess
import threading
import traceback
from collections.abc import Callable, Generator
from typing import Any

import pytest

# Each of these markers implies that the test may start processes.
MARKERS = frozenset(
    {"process", "interop", "java", "prometheus", "browser", "monitoring", "long", "nightly"}
)


def _is_incidental() -> bool:
    """Whether a program is asked for a reason that is not the test's.

    A module may ask one when it is imported, by whichever test needs it first. On macOS, every
    page of metrics asks ``ps``.
    """
    files = (frame.f_code.co_filename for frame, _ in traceback.walk_stack(None))
    return any(
        file.startswith("<frozen importlib")
        or file.endswith("runtime/processes/portable_process.py")
        for file in files
    )


def _guarded(start: Callable[..., Any]) -> Callable[..., Any]:
    def start_or_fail(*arguments: Any, **options: Any) -> Any:
        # Other threads may belong to a fixture that earlier tests have started.
        if threading.current_thread() is threading.main_thread() and not _is_incidental():
            pytest.fail("this test starts a process: give it the marker `process`")
        return start(*arguments, **options)

    return start_or_fail


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, None, None]:
    with pytest.MonkeyPatch.context() as patch:
        if MARKERS.isdisjoint(marker.name for marker in item.iter_markers()):
            patch.setattr(subprocess.Popen, "__init__", _guarded(subprocess.Popen.__init__))
            patch.setattr(os, "fork", _guarded(os.fork))
        return (yield)


# Fixtures start most clusters.
pytest_runtest_setup = pytest_runtest_call
