"""Some modules can be compiled: the result behaves like the source that it is made of."""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
_COMPILER = shlex.split(sysconfig.get_config_var("CC") or "cc")[0]
_HEADER = Path(sysconfig.get_path("include"), "Python.h")

_READ = """
from itertools import islice
import asyncio
import pegel
from pegel.consumer import cursor
from pegel.producer import batch, reservations
from pegel.protocol.record_batch import encode, records as decoder, retain, series, walk
from pegel.sync import open_rows
from pegel.testing import LocalCluster
from pegel_broker.log.compaction import key_table

of_clients = batch, cursor, decoder, encode, open_rows, reservations, series
for module in (*of_clients, key_table, retain, walk):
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


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.skipif(not shutil.which(_COMPILER), reason=f"there is no C compiler {_COMPILER}")
@pytest.mark.skipif(not _HEADER.exists(), reason="Python's C headers are not installed")
def test_a_compiled_wheel_reads_and_writes_the_same_records(tmp_path: Path) -> None:
    installed = tmp_path / "installed"
    python = [sys.executable, "-m"]

    def run(*command: str, **environment: str) -> str:
        done = subprocess.run(
            command,
            cwd=ROOT,
            env=os.environ | environment,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, f"{shlex.join(command)}\n{done.stdout}\n{done.stderr}"
        return done.stdout

    run(
        *python,
        "pip",
        "wheel",
        "--no-deps",
        "--wheel-dir",
        str(tmp_path),
        str(ROOT),
    )
    (wheel,) = tmp_path.glob("*.whl")
    run(*python, "pip", "install", "--quiet", "--no-deps", "--target", str(installed), str(wheel))
    used = {"PYTHONPATH": str(installed)}
    assert run(*python, "pegel", "--version", **used).endswith(" (compiled)\n")
    run(sys.executable, "-c", _READ, **used)
    tests = ("protocol/record_batch", "producer", "consumer", "sync", "test_serializers.py")
    # These replace functions that compiled code calls directly.
    chosen = "not (encodes_a_bounded_number or nobody_foresaw or where_nobody_leads_another)"
    paths = [str(ROOT / "tests" / "client" / path) for path in tests]
    of_logs = ("damaged_batches", "headers", "compaction", "compaction_rules", "timestamp_lookup")
    paths += [str(ROOT / "tests" / "broker" / "log" / f"test_{name}.py") for name in of_logs]
    run(*python, "pytest", "-q", "-p", "no:cacheprovider", "-n", "2", "-k", chosen, *paths, **used)
