"""``pegel monitor`` follows the nodes that join and leave."""

import json

from pegel_deploy.local_cluster.layout import Layout, NodeLayout
from pegel_deploy.monitor import configuration
from pegel_deploy.monitor.discovery import Brokers, Discovery, RegisteredBrokers, in_directory


def test_a_node_that_is_added_to_a_local_cluster_gets_into_prometheus_file(tmp_path):
    file = tmp_path / configuration.NODES_FILE
    file.parent.mkdir()
    discovery = Discovery(tmp_path, ["127.0.0.1:3"], in_directory(tmp_path))
    assert list(discovery.refresh()) == [], "a directory that is gone changes nothing"
    Layout("id", {1: NodeLayout((1, 2, 3)), 2: NodeLayout((4, 5, 6))}).save(tmp_path)
    assert list(discovery.refresh()) == ["found a node at http://127.0.0.1:6/"]
    assert json.loads(file.read_text())[0]["targets"] == ["127.0.0.1:3", "127.0.0.1:6"]
    assert list(discovery.refresh()) == []


def test_a_registered_broker_is_scraped_once_and_until_it_is_removed():
    registered = {1: "a:1", 2: "b:1", 3: "c:1", 4: "d:1"}
    # Node 1 was named with another spelling; at the address of 3 is another node; 4 is silent.
    answering = {"alias:1": 1, "a:1": 1, "b:1": 2, "c:1": 9}

    def read(listener):
        return Brokers(answering[listener], False, registered) if listener in answering else None

    find = RegisteredBrokers(["alias:1"], read)
    scraped = find(["alias:1"])
    assert scraped == ["alias:1", "b:1"]
    del answering["b:1"]
    assert find(scraped) == scraped, "an alert has to report the dead broker"
    del registered[2]
    assert find(scraped) == ["alias:1"]


def test_an_outdated_node_removes_no_target():
    find = RegisteredBrokers(["a:1"], lambda _listener: Brokers(1, True, {}))
    assert find(["a:1", "b:1"]) == ["a:1", "b:1"]
