"""The manual's example exports the metrics of a program, and its queries use what is exported."""

import re
import subprocess
import sys

import pytest

from dev.support.node import free_port
from grafana.programs import ROOT
from pegel.testing import LocalCluster

PROGRAM = """
import sys, urllib.request, pegel

with pegel.Client(sys.argv[1]) as client:
    client.create_topic("orders", partitions=1)
    client.send_many("orders", [b"x"] * 3)
    with client.consumer("orders", group="billing") as consumer:
        consumer.next_batch(timeout=60)
        print(urllib.request.urlopen("http://127.0.0.1:9311/").read().decode())
"""


@pytest.mark.ci
@pytest.mark.process
def test_the_example_serves_every_metric_that_its_queries_use():
    manual = (ROOT / "docs" / "operations" / "monitoring.md").read_text()
    (example,) = re.findall(r"```python\n(.*?ClientCollector.*?)```", manual, re.DOTALL)
    queried = set(re.findall(r"pegel_(?:producer|consumer)_\w+", manual))
    program = (example + PROGRAM).replace("9311", str(free_port()))
    with LocalCluster(brokers=1) as cluster:
        command = [sys.executable, "-c", program, cluster.bootstrap]
        page = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    assert "pegel_producer_records_total 3.0" in page
    assert len(queried) == 4
    assert {name for name in queried if name not in page} == set()
