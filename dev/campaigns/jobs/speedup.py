"""Measure how much faster two child processes do jobs that compute than one does."""

from __future__ import annotations

import argparse
import subprocess
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

import pegel
from dev.campaigns.jobs.workers import ROOT
from pegel.testing import LocalCluster

# About a tenth of a second.
_STEPS = 2_000_000
_ROUNDS = 2


def compute(_job: object = None) -> tuple[float, float]:
    """Returns when it began and ended; the clock is the same for all processes."""
    began = time.time()
    sum(number * number for number in range(_STEPS))
    return began, time.time()


def handle(_job: pegel.Job) -> None:
    sys.stdout.write("{} {}\n".format(*compute()))


def _duration(calls: list[tuple[float, ...]]) -> float:
    return max(ended for _, ended in calls) - min(began for began, _ in calls)


def _with_pegel(bootstrap: str, group: str, processes: int, jobs: int) -> float:
    """Seconds from the start of the first job to the end of the last one."""
    command = [sys.executable, "-m", "pegel", "work", "dev.campaigns.jobs.speedup:handle"]
    command += f"-b {bootstrap} --topic jobs --group {group} --processes {processes}".split()
    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True) as worker:
        assert worker.stdout is not None
        try:
            lines = [worker.stdout.readline() for _ in range(jobs)]
        finally:
            worker.terminate()
    return _duration([tuple(map(float, line.split())) for line in lines])


def _without_pegel(processes: int, jobs: int) -> float:
    with ProcessPoolExecutor(processes, get_context("fork")) as pool:
        return _duration(list(pool.map(compute, range(jobs))))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=int, default=40, help="in each of the runs")
    jobs = parser.parse_args().jobs
    # What the machine allows: its two cores may be threads of one, or be shared with others.
    bare = _without_pegel(1, jobs) / _without_pegel(2, jobs)
    seconds = {1: 0.0, 2: 0.0}
    with LocalCluster(brokers=1) as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("jobs", partitions=1)
        client.send_many("jobs", [b"compute"] * jobs)
        for number, processes in enumerate([1, 2] * _ROUNDS):
            taken = _with_pegel(cluster.bootstrap, f"run-{number}", processes, jobs)
            print(f"--processes {processes}: {jobs} jobs in {taken:.2f} s", flush=True)
            seconds[processes] += taken
    print(
        f"two processes are {seconds[1] / seconds[2]:.2f} times as fast as one "
        f"({bare:.2f} times in a ProcessPoolExecutor, without a queue)"
    )


if __name__ == "__main__":
    main()
