"""The HTTP server of programs without an event loop."""

import socket
from http.server import BaseHTTPRequestHandler
from unittest.mock import Mock

import pytest

from pegel.runtime.networks.threaded_http import ThreadedHttpServer


def test_a_server_does_not_look_up_its_name(monkeypatch):
    monkeypatch.setattr(socket, "gethostbyaddr", Mock(side_effect=AssertionError))
    with ThreadedHttpServer(("127.0.0.1", 0), BaseHTTPRequestHandler) as server:
        assert (server.server_name, server.server_port) == server.socket.getsockname()


@pytest.mark.parametrize(("error", "is_printed"), [(BrokenPipeError, False), (KeyError, True)])
def test_a_client_that_hangs_up_causes_no_traceback(error, is_printed, capsys):
    with ThreadedHttpServer(("127.0.0.1", 0), Mock(side_effect=error)) as server:
        server.process_request_thread(Mock(), ("127.0.0.1", 1))
    assert ("Traceback" in capsys.readouterr().err) is is_printed
