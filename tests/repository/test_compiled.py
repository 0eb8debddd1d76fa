"""All three builds behave the same. The other tests run with the kernel alone."""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import sys
import sysconfig
from functools import partial
from pathlib import Path

import pytest

from dev.simulation.cluster.idle import has_full_follower

ROOT = Path(__file__).parents[2]
_COMPILER = shlex.split(sysconfig.get_config_var("CC") or "cc")[0]
_HEADER = Path(sysconfig.get_path("include"), "Python.h")

_READ = """
from itertools import islice
import asyncio
import pegel
from pegel.consumer.reading import cursor
from pegel.producer import batch, reservations, sender
from pegel.protocol.record_batch import encode, records as decoder, retain, series
from pegel.sync import open_chunks
from pegel.testing import LocalCluster
from pegel_broker.log import partition_log

of_clients = batch, cursor, decoder, encode, open_chunks, reservations, sender, series
for module in (*of_clients, partition_log, retain):
    assert not module.__file__.endswith(".py"), module
values = [b"x" * (i % 300) for i in range(3000)]
headers = [[("name", b"%d" % i)] if i % 7 == 0 else [] for i in range(3000)]
with LocalCluster(brokers=1) as cluster, pegel.Client(cluster.bootstrap) as client:
    client.create_topic("t", partitions=1)
    client.send_many("t", values, headers=headers)
    with client.producer() as producer:
        for value in values:
            producer.send_soon("t", value, key=value[:9] or None)
    async def send() -> None:
        async with pegel.AsyncClient(cluster.bootstrap) as client, client.producer() as producer:
            for value in values:
                await producer.send_soon("t", value, key=value[:9] or None)
    asyncio.run(send())
    with client.consumer("t", offset_reset="earliest") as consumer:
        records = list(islice(consumer, 9000))
assert [record.value for record in records] == values * 3
assert [list(record.headers) for record in records[:3000]] == headers
assert [record.key for record in records[3000:]] == [value[:9] or None for value in values] * 2
"""


# Of these tests, the first tier runs with the compiled modules.
_OF_ADDONS = [f"addons/{name}/broker" for name in ("backups", "locks", "page", "queues")]
_CORE = ("broker", *_OF_ADDONS, "client/protocol", "system/simulation")
# These handle single records, so their further cases run too.
_OF_LOGS = ("damaged_batches", "headers", "compaction", "compaction_rules", "timestamp_lookup")
_OF_CLIENTS = ("protocol/record_batch", "producer", "consumer", "sync", "test_serializers.py")
_RECORDS = (
    *(f"broker/log/test_{name}.py" for name in _OF_LOGS),
    *(f"client/{path}" for path in _OF_CLIENTS),
)


def _python(*arguments, installed=None, **variables):
    done = subprocess.run(
        [sys.executable, *map(str, arguments)],
        cwd=ROOT,
        env=os.environ | variables | ({"PYTHONPATH": str(installed)} if installed else {}),
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, f"{shlex.join(done.args)}\n{done.stdout}\n{done.stderr}"
    return done.stdout


@pytest.mark.long
@pytest.mark.timeout(2700)
@pytest.mark.skipif(not shutil.which(_COMPILER), reason=f"there is no C compiler {_COMPILER}")
@pytest.mark.skipif(not _HEADER.exists(), reason="Python's C headers are not installed")
def test_a_compiled_wheel_reads_and_writes_the_same_records(tmp_path: Path) -> None:
    installed = tmp_path / "installed"
    _python("-m", "pip", "wheel", "--no-deps", "--wheel-dir", tmp_path, ROOT)
    (wheel,) = tmp_path.glob("*.whl")
    _python("-m", "pip", "install", "--quiet", "--no-deps", "--target", installed, wheel)
    compiled = partial(_python, installed=installed)
    assert compiled("-m", "pegel", "--version").endswith(" (compiled)\n")
    compiled("-c", _READ)

    # The simulation cannot look inside compiled code, so the history has to equal a checked one.
    # With a full follower, it replaces a function of the disk.
    seeds = [f"--seed={seed}" for seed in range(6) if not has_full_follower(seed)]
    digests = ("-m", "dev.simulation.cluster", "--digest", *seeds)
    assert compiled(*digests) == _python(*digests)

    for paths, left_out in (_CORE, "ci or nightly"), (_RECORDS, "long or nightly or java"):
        options = (
            "-q",
            "-p",
            "no:cacheprovider",
            "-n",
            "2",
            "-m",
            f"not ({left_out} or interpreted)",
        )
        compiled("-m", "pytest", *options, *(ROOT / "tests" / path for path in paths))


@pytest.mark.long
@pytest.mark.timeout(1200)
def test_the_core_works_without_the_kernel() -> None:
    interpreted = partial(_python, PEGEL_KERNEL="0")
    build = "from pegel.protocol.build import BUILD; print(BUILD)"
    assert interpreted("-c", build) == "interpreted\n"
    digests = ("-m", "dev.simulation.cluster", "--digest", "--seed=0", "--seed=1", "--seed=2")
    assert interpreted(*digests) == _python(*digests)
    paths = ("broker/log", "broker/replication", "broker/network", "client/protocol/record_batch")
    options = "-q", "-p", "no:cacheprovider", "-m", "not (ci or nightly)"
    interpreted("-m", "pytest", *options, *(ROOT / "tests" / path for path in paths))
