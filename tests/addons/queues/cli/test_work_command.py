"""``pegel work`` calls a function of the user's module for each job."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.process


def test_each_job_is_done_and_a_signal_ends_the_worker(kafka, tmp_path):
    (tmp_path / "tasks.py").write_text("def run(job): print(job.value.decode(), flush=True)")
    kafka.write("jobs", b"tea", b"coffee")
    command = [sys.executable, "-m", "pegel", "work", "tasks:run", "--topic=jobs", "--group=g"]
    command += ["-b", kafka.bootstrap]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as worker:
        try:
            kafka.wait_until_done("g")
        finally:
            worker.terminate()
        assert sorted(worker.communicate()[0].split()) == ["coffee", "tea"]
    assert worker.returncode == 0
