"""A node that finds no active controller says where it has looked, in each role."""

import subprocess
import sys
import urllib.error
import urllib.request
from contextlib import closing

import pytest

from dev.support.processes import PATIENT
from dev.support.waiting import wait_until
from pegel.runtime.networks.free_ports import Ports
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.ci]


@pytest.fixture(scope="module")
def other():
    with LocalCluster(brokers=1, settings=PATIENT) as cluster:
        yield cluster.nodes[1]


def readyz(address):
    try:
        with urllib.request.urlopen(f"http://{address}/readyz", timeout=60):
            return "ready"
    except urllib.error.HTTPError as refusal:
        with refusal:
            return refusal.read().decode()
    except OSError:
        return ""


@pytest.mark.parametrize("roles", ["broker", "controller", "broker,controller"])
def test_wrong_addresses_are_named_with_the_likely_mistake(roles, other, tmp_path):
    with closing(Ports()) as ports:
        closed, own, http, client = (f"127.0.0.1:{port}" for port in ports.find(4))
        controllers = f"1@{other.client},2@{closed}" + f",4@{own}" * ("controller" in roles)
        log = tmp_path / "node.log"
        log.touch()
        line = (
            f"server --node-id 4 --roles {roles} --data-dir {tmp_path / 'data'} --http {http} "
            f"--controllers {controllers} --log-file {log} --until-eof"
        ) + f" --listen {client}" * ("broker" in roles)
        findings = (
            f"1@{other.client} (it accepts connections, but no controller answers; is that a port",
            f"2@{closed} (nothing listens there)",
        )
        command = [sys.executable, "-m", "pegel", *line.split()]
        with subprocess.Popen(command, stdin=subprocess.PIPE):
            for read in lambda: readyz(http), log.read_text:
                wait_until(lambda read=read: all(f in read() for f in findings), "both are named")


def test_a_controller_that_has_lost_its_majority_names_the_others():
    with LocalCluster(brokers=1, arbiters=2, settings=PATIENT) as cluster:
        arbiter = next(node for node in cluster.nodes.values() if not node.client)
        others = [node for node in cluster.nodes.values() if node is not arbiter]
        for node in others:
            cluster.kill(node.node_id)
        names = ", ".join(f"{node.node_id}@{node.controller}" for node in others)
        wanted = f"{names} (nothing listens there)"
        wait_until(lambda: wanted in cluster.log_of(arbiter.node_id), "the log names both")
