"""The README's examples, in its order, against the cluster that it starts."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from dev.support.processes import PATIENT
from pegel.testing import LocalCluster
from tests.system.process.command import pegel_command

pytestmark = [pytest.mark.process, pytest.mark.long]

README = (Path(__file__).parents[3] / "README.md").read_text()


def _example(heading: str) -> str:
    section = README.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    (code,) = re.findall(r"^```\w+\n(.*?)^```", section, re.DOTALL | re.MULTILINE)
    return str(code)


def test_a_record_is_read_back_and_a_killed_leader_loses_nothing(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with LocalCluster(brokers=3, settings=PATIENT, data_dir=tmp_path / "pegel-data") as cluster:
        two = ",".join(cluster.nodes[node].client for node in (1, 2))
        program = _example("Produce and consume").replace("localhost:9092,localhost:9093", two)
        assert two in program
        exec(program, {})
        assert capsys.readouterr().out.endswith(" 0 b'alice' b'hello'\n")

        elsewhere = "--data-dir", str(tmp_path)
        code, _, said = pegel_command(cluster, "cluster", "kill-leader", "greetings", *elsewhere)
        assert code == 1
        assert "is not the one in" in said

        commands = re.findall(r"^\$ (.*)$", _example("Kill a leader"), re.MULTILINE)
        path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        shown = subprocess.check_output(
            ["sh", "-ec", "\n".join(commands)],
            cwd=tmp_path,
            env=os.environ | {"PATH": path, "PEGEL_BOOTSTRAP": cluster.bootstrap},
            text=True,
        )
        killed = re.search(r"^killed broker (\d), the leader of orders-0$", shown, re.MULTILINE)
        assert killed is not None, shown
        assert f"pegel server --config pegel-data/node-{killed[1]}/server.properties" in shown
        assert "2000" in shown.split()
        assert f"because broker {killed[1]}, the previous leader, was killed" in shown

        add, health, drain = re.findall(
            r"^\$ pegel (.*?) +#", _example("Replace a lost broker"), re.MULTILINE
        )
        adding = [sys.executable, "-m", "pegel", *add.split()]
        with subprocess.Popen(adding, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as spare:
            try:
                assert "node 4 serves" in spare.stdout.readline()
                assert (
                    f"pegel cluster drain {killed[1]}" in pegel_command(cluster, *health.split())[1]
                )
                code, out, err = pegel_command(cluster, *drain.replace("2", killed[1]).split())
                assert (code, f"broker {killed[1]} is empty" in out) == (0, True), err

                exec(program, {})
                assert capsys.readouterr().out.endswith(" 1 b'alice' b'hello'\n")
            finally:
                spare.terminate()
