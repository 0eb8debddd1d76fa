"""Waiting for input, whatever the number of a descriptor."""

import fcntl
import os
import resource

import pytest

from pegel.runtime.processes.readiness import readable


@pytest.mark.parametrize("lowest", [0, 1500])
def test_only_files_with_input_are_returned(lowest):
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(limits[0], 2048), limits[1]))
    pipe, writing = os.pipe()
    reading = fcntl.fcntl(pipe, fcntl.F_DUPFD, lowest)
    try:
        assert readable([reading], 0) == []
        os.write(writing, b"x")
        assert readable([reading]) == [reading]
    finally:
        for descriptor in (pipe, writing, reading):
            os.close(descriptor)
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
