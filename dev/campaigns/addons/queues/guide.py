"""The service of "Coming from Celery", as it stands there, while its mail service is down."""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler
from pathlib import Path

import pegel
from dev.campaigns.runner import Program, until
from dev.support.manual import PAGES
from dev.support.processes import PATIENT
from pegel.runtime.networks.threaded_http import ThreadedHttpServer
from pegel.testing import LocalCluster

_PAGE = (PAGES / "guides/celery.md").read_text()
_FILE = re.compile(r"^```python\n(# (\w+\.py)\n.*?)^```", re.DOTALL | re.MULTILINE)
_CUSTOMERS = """
import sys
from fastapi.testclient import TestClient
from shop import app

with TestClient(app) as shop:
    for number in range(int(sys.argv[1])):
        order = {"order": number, "email": "ada@example.com"}
        assert shop.post("/invoices", json=order).status_code == 202
"""


def _save_files(folder: Path) -> None:
    for code, name in _FILE.findall(_PAGE):
        (folder / name).write_text(code)


def _commands(beginning: str) -> list[list[str]]:
    lines = re.findall(rf"^\$ ({beginning}.*)$", _PAGE.replace("\\\n", " "), re.MULTILINE)
    return [[sys.executable, "-m", *shlex.split(line, comments=True)] for line in lines]


class MailService(ThreadedHttpServer):
    """Responds with 503 until ``is_up``."""

    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Mail)
        self.is_up = False
        self.refused: list[int] = []
        self.sent: list[int] = []


class _Mail(BaseHTTPRequestHandler):
    server: MailService

    def do_POST(self) -> None:
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["order"]
        is_up = self.server.is_up
        (self.server.sent if is_up else self.server.refused).append(order)
        self.send_response(200 if is_up else 503)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        """Nothing is printed."""


def survive_outage(folder: Path, orders: int, seconds: float) -> int:
    """The outage lasts so long after each order has failed. Returns the failed attempts.

    Raises:
        ClusterError: an invoice is missing.
        AssertionError: an invoice is a dead letter, or the worker stops with an error.
    """
    _save_files(folder)
    with LocalCluster(brokers=1, settings=PATIENT) as cluster, MailService() as mail:
        threading.Thread(target=mail.serve_forever, daemon=True).start()
        variables = {
            "PEGEL_BOOTSTRAP": cluster.bootstrap,
            "MAIL_URL": f"http://127.0.0.1:{mail.server_port}/",
            "no_proxy": "127.0.0.1",
        }
        env = os.environ | variables
        customers = [sys.executable, "-c", _CUSTOMERS, str(orders)]
        for command in [*_commands("pegel topics create"), customers]:
            subprocess.run(command, cwd=folder, env=env, check=True, stdout=subprocess.DEVNULL)
        (command,) = _commands("pegel work")
        worker = Program(command, folder / "worker.log", cwd=folder, env=env)
        try:
            until(lambda: len(set(mail.refused)) == orders, "each order has failed")
            time.sleep(seconds)
            mail.is_up = True
            until(lambda: len(set(mail.sent)) == orders, "each invoice is sent")
            worker.process.terminate()
            assert worker.wait() == 0
        finally:
            worker.kill()
            mail.shutdown()
        with pegel.Client(cluster.bootstrap) as client, client.consumer("failed-invoices") as dead:
            assert sum(dead.end_offsets().values()) == 0
            assert [lag.records for lag in client.admin.group_lag("billing")] == [0]
        return len(mail.refused)
