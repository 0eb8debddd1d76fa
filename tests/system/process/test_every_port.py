"""However a cluster with logins is started, none of its ports serves a stranger."""

import asyncio
import os
import re
import ssl
import subprocess
import sys
from contextlib import ExitStack, closing, contextmanager, suppress
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from typing import NamedTuple

import psutil
import pytest
from click.testing import CliRunner

import pegel
from dev.support.certificates import AUTHORITY
from dev.support.manual import PAGES
from dev.support.node import free_port
from dev.support.waiting import wait_until
from dev.support.world import real_world
from pegel.runtime.tls.encryption import EncryptedNetwork
from pegel.runtime.version import NUMBER
from pegel.testing import LocalCluster
from pegel_controller.rpc.framing import RpcError
from pegel_controller.rpc.hello import ROLE_BROKER, HelloRequest, open_rpc
from pegel_tools.cli.main import pegel as command
from tests.controller.node.secret_owner import Owner
from tests.deploy.fake_host import first_package

pytestmark = [pytest.mark.process, pytest.mark.ci]

TOPIC, GROUP, USER = "dismissals", "works-council", "personnel"
PASSWORD = "a long password"
PATHS = (
    "/ /metrics /v1/node /v1/partitions /v1/groups /v1/quorum /v1/brokers /page/ /page/api/updates "
    f"/page/api/records?topic={TOPIC} /subjects /v3/kv/range"
).split()
PROBES = "/healthz", "/readyz", "/readyz?replicas=in-sync"


class Running(NamedTuple):
    pid: int
    bootstrap: str
    password: str
    authority: str | None = None


@contextmanager
def process(*words, environment=None):
    with subprocess.Popen(
        [sys.executable, "-m", "pegel", *map(str, words)], env=environment
    ) as own:
        try:
            yield own.pid
        finally:
            own.terminate()


@contextmanager
def up(folder):
    options = "--rights --brokers=1 --arbiters=1 --registry-port=0 --base-port=0 --json"
    words = [sys.executable, "-m", "pegel", "up", f"--data-dir={folder}", *options.split()]
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as own:
        try:
            bootstrap = re.search(r'"bootstrap": "(.*?)"', own.stdout.readline())[1]
            yield Running(own.pid, bootstrap, (folder / "admin.password").read_text().strip())
        finally:
            own.terminate()


@contextmanager
def fixture(folder):
    with LocalCluster(1, folder, sasl=True, tls=True) as cluster:
        password = cluster.credentials.password
        yield Running(cluster._up.pid, cluster.bootstrap, password, cluster.authority)


@contextmanager
def server(folder):
    """With the first settings of the guides on SASL and ACLs."""
    pages = ((PAGES / f"operations/{name}.md").read_text() for name in ("sasl", "acls"))
    text = "".join(re.search(r"```properties\n(.*?)```", page, re.S)[1] for page in pages)
    bootstrap = f"127.0.0.1:{free_port()}"
    text = text.replace(":9092", bootstrap).replace("/etc/pegel", str(folder))
    (folder / "server.properties").write_text(text)
    (folder / "users").write_text(f"admin:{PASSWORD}\n")
    (folder / "node.secret").write_text("0123456789abcdef")
    with process(
        *("server", "--node-id=1", f"--config={folder}/server.properties"),
        *(f"--data-dir={folder}/data", f"--controllers=1@127.0.0.1:{free_port()}"),
        f"--http=127.0.0.1:{free_port()}",
    ) as pid:
        yield Running(pid, bootstrap, PASSWORD)


@contextmanager
def image(folder):
    bootstrap, controller = (f"127.0.0.1:{free_port()}" for _ in range(2))
    variables = {
        "KAFKA_NODE_ID": "1",
        "KAFKA_LOG_DIRS": str(folder),
        "KAFKA_CONTROLLER_QUORUM_VOTERS": f"1@{controller}",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_LISTENERS": f"SASL_PLAINTEXT://{bootstrap},CONTROLLER://{controller}",
        "KAFKA_HTTP_LISTENER": f"127.0.0.1:{free_port()}",
        "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
        "KAFKA_SASL_JAAS_CONFIG": f'PlainLoginModule required user_admin="{PASSWORD}";',
    }
    with process("deploy", "container", environment=os.environ | variables) as pid:
        yield Running(pid, bootstrap, PASSWORD)


@contextmanager
def plan(folder):
    words = ["deploy", "plan", "127.0.0.1", *first_package(folder), f"--output={folder}"]
    assert CliRunner().invoke(command, words).exit_code == 0
    file = folder / "127.0.0.1/etc/server.properties"
    text = file.read_text().replace("/etc/pegel", str(file.parent))
    text = text.replace("/var/lib/pegel", str(folder / "data"))
    ports = {port: free_port() for port in ("9092", "9093", "9644")}
    file.write_text(re.sub(r":(9092|9093|9644)\b", lambda port: f":{ports[port[1]]}", text))
    password = (folder / "admin.password").read_text().strip()
    with process("server", f"--config={file}") as pid:
        yield Running(pid, f"127.0.0.1:{ports['9092']}", password, str(folder / "authority.pem"))


def ports_of(pid):
    family = [psutil.Process(pid), *psutil.Process(pid).children(recursive=True)]
    sockets = (each for member in family for each in member.net_connections("tcp"))
    return {each.laddr.port for each in sockets if each.status == psutil.CONN_LISTEN}


def visit(port, tls, method, path):
    """The status and the text of a page; None if the port does not speak this protocol."""
    link = HTTPConnection("127.0.0.1", port, timeout=2)
    if tls is not None:
        link = HTTPSConnection("127.0.0.1", port, timeout=2, context=tls)
    with closing(link), suppress(OSError, HTTPException):
        body = f'{{"topic": "{TOPIC}"}}' if method == "POST" else None
        link.request(method, path, body, {"x-pegel-page": "1"})
        response = link.getresponse()
        return response.status, response.read().decode()
    return None


def try_as_browser(port, tls):
    """Return whether the port has pages."""
    if visit(port, tls, "GET", "/metrics") is None:
        return False
    requests = [("GET", path) for path in PATHS] + [("POST", "/page/api/delete_topic")]
    answers = {path: visit(port, tls, method, path) for method, path in requests}
    # The schema registry answers / with an empty object, as clients test their connection there.
    assert {status for status, text in answers.values() if text.strip() != "{}"} == {401}, answers
    told = str([*answers.values(), *(visit(port, tls, "GET", path) for path in PROBES)])
    assert not [name for name in (TOPIC, GROUP, USER) if name in told]
    return True


async def try_as_node_and_client(port, tls, authority):
    network = real_world(1).network
    if tls is not None:
        network = EncryptedNetwork(network, to_connect=lambda: tls)
    hello = HelloRequest(9, ROLE_BROKER, version=NUMBER)
    with pytest.raises((RpcError, OSError)):  # TimeoutError is an OSError
        await asyncio.wait_for(open_rpc(network, Owner(), ("127.0.0.1", port), hello), 2)
    async with pegel.AsyncClient(f"127.0.0.1:{port}", tls=tls and authority) as client:
        for request in client.admin.list_topics, lambda **_: client.admin.delete_topic(TOPIC, **_):
            with pytest.raises(pegel.PegelError):
                await request(timeout=0.5)


@pytest.mark.parametrize(
    ("start", "ports", "with_pages"),
    [(up, 7, 4), (server, 3, 1), (image, 3, 1), (plan, 3, 1), (fixture, 4, 2)],
    ids=["up", "server", "image", "plan", "fixture"],
)
def test_a_stranger_learns_no_name_and_changes_nothing(start, ports, with_pages, tmp_path):
    with ExitStack() as stack:
        cluster = stack.enter_context(start(tmp_path))
        login = pegel.Scram512("admin", cluster.password)
        admin = pegel.Client(cluster.bootstrap, credentials=login, tls=cluster.authority)
        stack.enter_context(admin)

        def is_ready():
            with suppress(pegel.PegelError):
                return admin.admin.describe_cluster().brokers

        wait_until(is_ready, "the cluster serves")
        admin.create_topic(TOPIC)
        admin.admin.set_user(USER, PASSWORD)
        admin.send(TOPIC, b"a record")
        with admin.consumer(TOPIC, group=GROUP, offset_reset="earliest") as consumer:
            next(consumer)
            consumer.commit()

        opened, pages = ports_of(cluster.pid), set()
        trusting = ssl.create_default_context(cafile=cluster.authority or AUTHORITY)
        for port in opened:
            for tls in [None, trusting] if cluster.authority else [None]:
                if try_as_browser(port, tls):
                    pages.add(port)
                asyncio.run(try_as_node_and_client(port, tls, cluster.authority))
        assert (len(opened), len(pages)) == (ports, with_pages)
        assert TOPIC in admin.admin.list_topics()
