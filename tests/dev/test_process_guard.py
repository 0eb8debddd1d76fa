"""A test may start a process only if it has a marker for that."""

import os
import subprocess
import sys

import pytest


def test_a_test_without_a_marker_cannot_start_a_process():
    with pytest.raises(pytest.fail.Exception, match="marker `process`"):
        subprocess.run([sys.executable, "-c", ""], check=True)
    with pytest.raises(pytest.fail.Exception, match="marker `process`"):
        os.fork()


@pytest.mark.process
def test_a_test_with_the_marker_can():
    assert subprocess.run([sys.executable, "-c", ""], check=False).returncode == 0
