"""What `install.sh` asks of the real host, and how it starts."""

import asyncio
import fcntl
import socket
import ssl
import sys
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import ANY, Mock

import pytest

from dev.support.certificates import NODE
from dev.support.node import free_port
from pegel_deploy import install
from pegel_deploy.install import InstallError, System


@pytest.mark.process
def test_a_program_that_fails_ends_the_installation_unless_that_is_expected():
    command = "sh", "-c", "pwd; exit 3"
    done = System().run(*command, check=False, cwd="/")
    assert (done.returncode, done.stdout) == (3, "/\n")
    assert System().run("true").returncode == 0
    with pytest.raises(InstallError):
        System().run(*command)
    assert System().has("sh")
    assert not System().has("no such program")


def test_it_knows_its_own_address_and_who_listens():
    assert System().is_own("127.0.0.1")
    with socket.create_server(("127.0.0.1", 0)) as server:
        assert System().listens(server.getsockname())
    assert not System().listens(("127.0.0.1", free_port()))


async def test_a_node_is_ready_only_if_its_page_says_so(monkeypatch):
    monkeypatch.setattr("ssl.SSLContext.load_default_certs", Mock())  # slow, and not used

    async def ask(port: int) -> str | None:
        return await asyncio.to_thread(System().why_not_ready, f"https://127.0.0.1:{port}/readyz")

    responses = [b"200 OK\r\n\r\n", b'503 Unavailable\r\n\r\n{"reason": "catching up"}']

    async def respond(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.0 " + responses.pop(0))
        writer.close()

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(NODE)
    async with await asyncio.start_server(respond, "127.0.0.1", 0, ssl=context) as server:
        _, port = server.sockets[0].getsockname()
        assert [await ask(port), await ask(port)] == ["", "catching up"]
    assert await ask(free_port()) is None


def test_polls_end_when_the_time_is_up(monkeypatch):
    pauses = [100]
    monkeypatch.setattr(
        install, "time", SimpleNamespace(monotonic=lambda: sum(pauses), sleep=pauses.append)
    )
    assert list(System().polls(0)) == [0]
    assert list(System().polls(2 * install.POLL_INTERVAL)) == [0, 0, install.POLL_INTERVAL]


@pytest.fixture
def installer(monkeypatch, tmp_path) -> Mock:
    """Lets ``main`` run as if by root, without touching this host."""
    monkeypatch.setattr(sys, "argv", ["install.py"])
    monkeypatch.setattr(install, "Installer", Mock())
    monkeypatch.setattr(install, "os", Mock(geteuid=lambda: 0))
    monkeypatch.setattr(install, "signal", Mock())
    files = {"/run/pegel-install.lock": tmp_path / "lock"}
    monkeypatch.setattr(install, "open", lambda path, mode: files[path].open(mode), raising=False)
    return install.Installer


@pytest.mark.parametrize("option", ["--now", "--discard-edits"])
def test_each_option_turns_off_only_its_own_check(installer, option):
    sys.argv.append(option)
    install.main()
    folder = Path(install.__file__).resolve().parent
    installer.assert_called_once_with(
        folder, Path("/"), ANY, now=option == "--now", discard_edits=option == "--discard-edits"
    )
    install.os.umask.assert_called_once_with(0o022)
    signal = install.signal
    signal.signal.assert_called_once_with(signal.SIGTERM, signal.default_int_handler)


def test_a_second_installation_waits_for_the_first(installer, monkeypatch):
    monkeypatch.setattr(fcntl, "flock", flock := Mock(side_effect=[BlockingIOError, None]))
    install.main()
    (file, first), second = (call.args for call in flock.call_args_list)
    assert (first, second) == (fcntl.LOCK_EX | fcntl.LOCK_NB, (file, fcntl.LOCK_EX))


@pytest.mark.parametrize("error", [InstallError, KeyError, KeyboardInterrupt])
def test_no_failure_lets_the_next_host_stop(installer, error):
    installer.return_value.install.side_effect = error
    with pytest.raises(SystemExit) as end:
        install.main()
    assert end.value.code
