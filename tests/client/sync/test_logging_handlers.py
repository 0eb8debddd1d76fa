"""A logging handler may send to Pegel, although the client logs lines of its own."""

import logging
import re
import threading
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path

import pytest

import pegel
from dev.support.node import free_port
from dev.support.waiting import wait_until
from pegel.sync import log_relay
from pegel.sync.portal import Portal
from tests.client.producer.harness import values_in
from tests.client.sync.served import served

_log = logging.getLogger("pegel.client")


@contextmanager
def _handled_by(emit):
    handler, logger = logging.Handler(), logging.getLogger("pegel")
    handler.emit = emit
    logger.addHandler(handler)
    try:
        yield
    finally:
        logger.removeHandler(handler)


@pytest.fixture
def portal():
    running = Portal()
    yield running
    running.stop()


@pytest.mark.parametrize("call", ["send", "send_soon"])
def test_the_lines_of_the_program_and_of_the_client_are_stored(call, caplog):
    caplog.set_level(logging.INFO, "pegel")
    with (
        served() as cluster,
        pegel.Client(f"127.0.0.1:{free_port()},{cluster.bootstrap}") as client,
    ):
        cluster.add_topic("t")
        send = getattr(client.producer(), call)
        with _handled_by(lambda record: send("t", record.getMessage().encode())):
            _log.info("started")
            wait_until(lambda: any(b"no connection to" in line for line in values_in(cluster)))
        assert values_in(cluster)[0] == b"started"


def test_a_handler_has_the_context_of_the_line(portal):
    request, seen = ContextVar("request"), []
    request.set(7)
    with _handled_by(lambda record: seen.append((request.get(), record.threadName))):
        portal.run(_log.warning, "line")
        wait_until(lambda: seen)
    assert seen == [(7, "pegel-client")]


def test_the_error_of_a_handler_does_not_reach_the_client(portal, capsys):
    def fail(record):
        seen.append(record.msg)
        raise LookupError("of the handler")

    seen = []
    with _handled_by(fail):
        portal.run(lambda: [_log.warning(line) for line in ("first", "second")])
        portal.stop()
    assert seen == ["first", "second"]
    assert "LookupError: of the handler" in capsys.readouterr().err


def test_a_stuck_handler_gets_a_limited_number_of_lines_in_order(portal, monkeypatch):
    def emit(record):
        is_stuck.set()
        assert may_go_on.wait(60)
        seen.append(record.args[0])

    monkeypatch.setattr(log_relay, "_LINES_MAX", 3)
    is_stuck, may_go_on, seen = threading.Event(), threading.Event(), []
    with _handled_by(emit):
        for number in range(10):
            portal.run(_log.warning, "%d", number)
            assert is_stuck.wait(60)
        may_go_on.set()
        portal.stop()
    assert seen == [0, 1, 2, 3]


def test_a_line_is_not_lost_if_no_thread_can_start(portal, monkeypatch, caplog):
    def refuse(_thread):
        raise RuntimeError("can't start new thread")

    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", refuse)
        portal.run(_log.warning, "line")
    assert caplog.messages == ["line"]


def test_all_loggers_of_the_client_are_relayed():
    sources = Path(pegel.__file__).parent.rglob("*.py")
    text = "".join(path.read_text() for path in sources if "testing" not in path.parts)
    of_servers = {"pegel.http", "pegel.node"}
    assert set(re.findall(r'getLogger\("(.+?)"\)', text)) - of_servers <= set(log_relay.LOGGERS)
