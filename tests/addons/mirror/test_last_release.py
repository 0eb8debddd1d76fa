"""This release and a recent one take turns with a mirror and a backup: upgrade and rollback."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

import pegel
from dev.support.processes import PATIENT
from dev.support.upgrades import RECENT_CASES
from pegel.testing import LocalCluster
from pegel_bench.chaos.releases import Release, missing

# The installed entry points name today's modules, so the commands are called directly.
PROGRAM = """
import sys
try:
    from pegel_tools.addons.backups.command import backup
    from pegel_tools.addons.mirror.command import mirror
except ImportError:
    from pegel_addons.backups.cli.command import backup
    from pegel_addons.mirror.cli.command import mirror
{"backup": backup, "mirror": mirror}[sys.argv[1]](sys.argv[2:])
"""


def values(client: pegel.Client, topic: str, start: int = 0) -> list[bytes]:
    found = []
    with client.consumer(topic, offset_reset="earliest", isolation="read_committed") as consumer:
        consumer.wait_for_assignment()
        ends = consumer.end_offsets()
        while not consumer.reached(ends):
            found += consumer.next_batch(timeout=0.1) or ()
    return [record.value for record in found if record.offset >= start]


@pytest.mark.long
@pytest.mark.process
@pytest.mark.parametrize("commit", RECENT_CASES)
def test_each_release_continues_what_the_other_has_written(commit: str, tmp_path: Path) -> None:
    if reason := missing(commit):
        pytest.skip(reason)
    old = Release(commit, tmp_path / "release").environment()
    program, place, written = [sys.executable, "-c", PROGRAM], str(tmp_path / "backup"), []

    def run(env, *words: str) -> str:
        done = subprocess.run(
            [*program, *words], env=env, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    where = [sys.executable, "-c", "import pegel_tools; print(pegel_tools.__file__)"]
    assert subprocess.check_output(where, env=old, text=True).startswith(str(tmp_path))
    with (
        LocalCluster(1, settings=PATIENT) as a,
        LocalCluster(1, settings=PATIENT) as b,
        pegel.Client(a.bootstrap) as here,
        pegel.Client(b.bootstrap) as there,
    ):
        route = [f"a={a.bootstrap}", f"b={b.bootstrap}", "--timeout", "60"]
        here.create_topic("t", partitions=1)
        for turn, (env, other) in enumerate([(old, None), (None, old), (old, None)]):
            new = [b"%d-%d" % (turn, number) for number in range(3)]
            here.send_many("t", new)
            written += new
            with subprocess.Popen([*program, "mirror", "run", *route], env=env) as mirror:
                try:
                    assert f"equal, {len(written)} records" in run(other, "mirror", "check", *route)
                finally:
                    mirror.terminate()
            assert "beginning" not in run(env, "backup", "create", place, "-b", a.bootstrap)
        for env in old, None:  # at once, because a mirror that has long been silent is a problem
            assert "not compared" not in run(env, "mirror", "status", *route)
        for name, env in (("old", old), ("new", None)):
            here.admin.alter_group_offsets(name, {("t", 0): 4})
            run(env, "mirror", "switch", *route, "--group", name)
            (moved,) = there.admin.group_offsets(name).values()
            assert values(there, "a.t", moved.offset) == written[4:]
            run(env, "backup", "restore", place, "--topic", "t", "--as", name, "-b", b.bootstrap)
            assert values(there, name) == written
