"""However a client or a command is told to use TLS, it accepts only the right certificate."""

import ssl
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest
from click.testing import CliRunner

import pegel
from dev.support.certificates import ALICE, AUTHORITY, ELSEWHERE, EXPIRED, NODE, STRANGER
from dev.support.node import free_port
from pegel.config import ClientOptions
from pegel.runtime.networks.web import WebError, fetch
from pegel.runtime.tls.encryption import EncryptedNetwork
from pegel.security.tls import client_contexts
from pegel_bench.load.access import of_librdkafka
from pegel_bench.load.encryption import encrypt_all, tls_settings
from pegel_tools.cli.main import pegel as command_line

FILES = {
    "bare.properties": "security.protocol=SSL",
    "java.properties": "security.protocol=SSL\nssl.truststore.location={ca}",
    "kcat.properties": "security.protocol=ssl\nssl.ca.location={ca}",
    "plain.properties": "security.protocol=PLAINTEXT",
    "routes.toml": """
        sites.a = {{ bootstrap = "{broker}", tls = true }}
        sites.b = {{ bootstrap = "{broker}", tls = true }}
        routes = [{{ from = "a", to = "b" }}]""",
}
# Variables come first, as in a shell.
WAYS = [
    "{command} --tls",
    "{command} --tls-ca {ca}",
    "{command} --tls-certificate {alice}",
    "PEGEL_TLS=1 {command}",
    "PEGEL_TLS_CA={ca} {command}",
    "PEGEL_TLS_CERTIFICATE={alice} {command}",
    "{command} -F bare.properties",
    "{command} -F java.properties",
    "{command} -F kcat.properties",
    "{command} -F bare.properties --tls-ca {ca}",
    "{command} -F plain.properties --tls",
]
# The first stands for all that use ``connect``; the others create their clients themselves.
COMMANDS = ["topics list", "exporter --listen {listen}", "registry --open --listen {listen}"]
MIRRORS = [
    "a={broker} b={broker} --from-tls --to-tls",
    "a={broker} b={broker} --from-tls-ca {ca} --to-tls-ca {ca}",
    (
        "a={broker} b={broker} --from-command-config bare.properties "
        "--to-command-config java.properties"
    ),
    "--routes routes.toml",
]


class Encrypted(BaseException):
    """Ends a client before it connects, and carries its TLS context."""


@pytest.fixture(autouse=True)
def _stop_before_connecting(monkeypatch):
    def stop(_self, _network, *, to_connect):
        raise Encrypted(to_connect())

    monkeypatch.setattr(EncryptedNetwork, "__init__", stop)
    monkeypatch.setenv("SSL_CERT_FILE", AUTHORITY)  # the CAs of the system


def accepts(context, certificate):
    serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    serving.load_cert_chain(certificate)
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = context.wrap_bio(back, there, server_hostname="localhost")
    for side in client, serving.wrap_bio(there, back, server_side=True):
        with suppress(ssl.SSLWantReadError):
            side.do_handshake()
    try:
        client.do_handshake()
    except ssl.SSLCertVerificationError:
        return False
    return True


def check(context):
    offered = NODE, ELSEWHERE, STRANGER, EXPIRED
    assert [one for one in offered if accepts(context, one)] == [NODE]
    assert context.minimum_version >= ssl.TLSVersion.TLSv1_2


@pytest.mark.parametrize(
    "line",
    [way.replace("{command}", command) for command in COMMANDS for way in WAYS]
    + [f"mirror status {arguments}" for arguments in MIRRORS],
)
def test_commands(line, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    broker, listen = (f"127.0.0.1:{free_port()}" for _ in range(2))
    names = {"ca": AUTHORITY, "alice": ALICE, "broker": broker, "listen": listen}
    for name, text in FILES.items():
        Path(name).write_text(text.format(**names))
    words = [word.format(**names) for word in line.split()]
    variables = dict([words.pop(0).split("=", 1)]) if line.startswith("PEGEL_") else {}
    with pytest.raises(Encrypted) as stopped:
        print(
            CliRunner()
            .invoke(command_line, words, env={"PEGEL_BOOTSTRAP": broker, **variables})
            .output
        )
    check(*stopped.value.args)


@pytest.mark.parametrize("client", [pegel.Client, pegel.AsyncClient])
@pytest.mark.parametrize(
    "arguments",
    [
        {"tls": True},
        {"tls": AUTHORITY},
        {"tls": pegel.Tls()},
        {"tls": pegel.Tls(ca=AUTHORITY, certificate=ALICE)},
        {"options": ClientOptions(tls=pegel.Tls())},
        {"options": ClientOptions(tls=pegel.Tls()), "credentials": pegel.Plain("alice", "a")},
        {"options": ClientOptions(), "tls": True},
    ],
)
def test_clients(client, arguments):
    with pytest.raises(Encrypted) as stopped:
        client(f"127.0.0.1:{free_port()}", **arguments)
    check(*stopped.value.args)


@pytest.mark.parametrize("given", [AUTHORITY, pegel.Tls()], ids=["file", "settings"])
def test_the_load_generators_of_the_bench(given, monkeypatch):
    monkeypatch.setenv("PEGEL_BENCH_TLS", "")  # so that it is restored
    encrypt_all(given)
    check(client_contexts(tls_settings())())
    assert of_librdkafka().keys() <= {"security.protocol", "ssl.ca.location"}
    assert of_librdkafka()["security.protocol"] == "SSL"


@pytest.mark.parametrize("certificate", [NODE, ELSEWHERE, STRANGER], ids=["ok", "name", "signer"])
def test_requests_for_tokens_and_keys(certificate):
    serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    serving.load_cert_chain(certificate)
    with HTTPServer(("127.0.0.1", 0), BaseHTTPRequestHandler) as server:
        server.socket = serving.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.handle_request, daemon=True).start()
        # This server answers every request with 501.
        with pytest.raises(WebError, match="501" if certificate == NODE else "verify failed"):
            fetch(f"https://127.0.0.1:{server.server_port}/", timeout=120)
