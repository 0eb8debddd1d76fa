"""A cluster of 0.9.0 with logins gets a node secret as it is upgraded, under load and scrapes."""

import asyncio
from contextlib import closing

import pytest

import pegel
from dev.support.load import Load
from dev.support.upgrades import ROOT, Nodes, sources_of
from pegel.runtime.networks.free_ports import Ports
from pegel_bench.chaos.releases import COMMITS
from pegel_controller.config.broker_keys import STANDARD_AUTHORIZER
from pegel_deploy.monitor.processes import status_of

pytestmark = [pytest.mark.process, pytest.mark.long]

PASSWORD = "zwölf €"


def test_an_upgrade_adds_a_node_secret_and_no_client_notices(tmp_path):
    files = {"users": f"admin:{PASSWORD}", "tokens": "prometheus:t0ken", "secret": "s" * 32}
    for name, text in files.items():
        (tmp_path / name).write_text(text, "utf-8")
    before = [
        "sasl.enabled.mechanisms=SCRAM-SHA-512",
        f"sasl.bootstrap.users.file={tmp_path}/users",
        f"authorizer.class.name={STANDARD_AUTHORIZER}",
        "super.users=User:admin",
        f"http.tokens.file={tmp_path}/tokens",
    ]
    after = [*before, f"node.secret.file={tmp_path}/secret"]
    old = sources_of(COMMITS["0.9.0"], tmp_path / "old")

    def start(n, sources, settings):
        nodes.start(n, sources, f"--http={pages[n]}", *(f"--set={each}" for each in settings))

    async def scrape(login):
        urls = [f"http://{address}/metrics" for address in pages.values()]
        return [await asyncio.to_thread(status_of, url, login) for url in urls]

    async def main():
        for n in nodes.clients:
            start(n, old, before)
        for n in nodes.clients:
            await asyncio.to_thread(nodes.ready, n)
        login = pegel.Scram512("admin", PASSWORD)
        async with pegel.AsyncClient(nodes.bootstrap, credentials=login) as client:
            config = {"min.insync.replicas": 2}
            await client.admin.create_topic("t", partitions=3, replication=3, config=config)
            await client.admin.allow("prometheus", "describe", cluster=True)
            async with Load(client, "t", 3) as load:
                for settings in [*after, "node.secret.required=false"], after:
                    for n in nodes.clients:
                        await asyncio.to_thread(nodes.stop, n)
                        start(n, ROOT, settings)
                        await asyncio.to_thread(nodes.ready, n)
                        await load.more(100)
                        assert await scrape("Bearer t0ken") == [200] * 3
            assert await load.findings(client) == []
            assert await scrape("") == [401] * 3

    with Ports() as ports, closing(Nodes(tmp_path, ports)) as nodes:
        pages = {n: f"127.0.0.1:{port}" for n, port in enumerate(ports.find(3), 1)}
        asyncio.run(main())
