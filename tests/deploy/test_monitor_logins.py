"""``pegel monitor`` logs in to nodes that ask for it, with what the user already has."""

import asyncio
from contextlib import closing

import pytest
import yaml

from dev.support.node import running_node
from pegel.runtime.networks.free_ports import Ports
from pegel.testing import LocalCluster
from pegel.text.parsing.addresses import write_address
from pegel_deploy.monitor import command, configuration, discovery, logins, stack
from pegel_deploy.monitor.processes import MonitorError, Processes, status_of


async def test_the_users_login_is_sent_only_to_nodes_that_ask(monkeypatch):
    for name in "PEGEL_USER", "PEGEL_PASSWORD_FILE", "PEGEL_TOKEN_FILE":
        monkeypatch.delenv(name, raising=False)
    async with running_node(users="alice:₹", pages=True) as node, running_node(pages=True) as other:
        guarded, unguarded = (write_address(*each.node.addresses.http) for each in (node, other))
        with pytest.raises(MonitorError, match="needs a login: set PEGEL_USER"):
            await asyncio.to_thread(logins.of_nodes, [guarded])
        monkeypatch.setenv("PEGEL_USER", "alice")
        monkeypatch.setenv("PEGEL_PASSWORD", "wrong")
        with pytest.raises(MonitorError, match="refuses the password of alice"):
            await asyncio.to_thread(logins.of_nodes, [guarded])
        monkeypatch.setenv("PEGEL_PASSWORD", "₹")
        login = await asyncio.to_thread(logins.of_nodes, [guarded])
        assert await asyncio.to_thread(discovery.read_brokers, guarded, login.header)
        assert await asyncio.to_thread(logins.of_nodes, [unguarded]) is None


@pytest.mark.process
@pytest.mark.ci
@pytest.mark.parametrize(("rights", "way"), [(False, "authorization:"), (True, "basic_auth:")])
def test_the_nodes_of_pegel_up_need_no_further_step(rights, way):
    with LocalCluster(1, arbiters=1, sasl=True, rights=rights) as cluster:
        targets = command._local_cluster(cluster.data_dir).targets
        assert way in configuration.prometheus_yml(targets)
        urls = [f"http://{node}/metrics" for node in targets.nodes]
        assert [status_of(url, targets.login.header) for url in urls] == [200, 200]


@pytest.mark.process
@pytest.mark.ci
def test_the_exporter_lends_its_login_only_to_prometheus(tmp_path, monkeypatch):
    scraped = []

    def start_prometheus(_self, targets):
        scraped.extend(yaml.safe_load(configuration.prometheus_yml(targets))["scrape_configs"])
        return "", ""

    monkeypatch.setattr(stack.programs, "find", lambda _name: None)
    monkeypatch.setattr(stack.Stack, "_start_prometheus", start_prometheus)
    processes = Processes(tmp_path, lambda: False)
    with LocalCluster(1, sasl=True) as cluster, closing(Ports()) as free:
        started = stack.Stack(processes, tmp_path, {"exporter": 0}, free)
        try:
            list(started.start(command._local_cluster(cluster.data_dir)))
            (job,) = (each for each in scraped if each["job_name"] == "pegel-exporter")
            url = f"http://{job['static_configs'][0]['targets'][0]}/metrics"
            assert status_of(url) == 401
            assert status_of(url, f"Bearer {job['authorization']['credentials']}") == 200
        finally:
            processes.stop()
