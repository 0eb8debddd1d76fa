"""A process that loses records at its end exits with a code other than 0."""

from __future__ import annotations

import subprocess
import sys

import pytest

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from tests.client.sync.served import served

pytestmark = pytest.mark.process

_START = """
import atexit, multiprocessing, sys
atexit.register(lambda: print("handler", file=sys.stderr, flush=True))
import pegel
def send():
    global client
    client = pegel.Client(sys.argv[1])
    client.producer(linger_ms=60_000).send_soon("t", b"last")
def begin():
    global producer
    producer = pegel.Client(sys.argv[1]).producer(transactional_id="x")
    producer.begin_transaction()
    producer.send("t", b"last")
"""
_HANDLED = """
send()
try:
    client.close()
except pegel.PegelError:
    pass
else:
    sys.exit("no error")
"""
_IN_CHILD = """
if __name__ == "__main__":
    child = multiprocessing.get_context({!r}).Process(target=send)
    child.start()
    child.join()
    sys.exit(child.exitcode)
"""


@pytest.mark.parametrize(
    ("ending", "is_lost", "code"),
    [
        ("send()", False, 0),
        ("send()", True, 120),
        ("send(); sys.exit(0)", True, 120),
        ("send(); 1 / 0", True, 1),
        (_HANDLED, True, 0),
        (_IN_CHILD.format("fork"), False, 0),
        (_IN_CHILD.format("fork"), True, 120),
        (_IN_CHILD.format("spawn"), True, 120),
        ("begin()", False, 120),
        ("begin(); producer.commit_transaction()", False, 0),
    ],
    ids=[
        "stored",
        "lost",
        "exit(0)",
        "exception",
        "handled",
        "stored by a fork",
        "fork",
        "spawn",
        "open transaction",
        "committed",
    ],
)
def test_the_exit_code_is_chosen_after_the_other_handlers(tmp_path, ending, is_lost, code):
    script = tmp_path / "script.py"
    script.write_text(_START + ending)
    with served() as cluster:
        cluster.add_topic("t")
        if is_lost:
            cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
        command = [sys.executable, script, cluster.bootstrap]
        ended = subprocess.run(command, capture_output=True, text=True, timeout=100, check=False)
    assert (ended.returncode, ended.stderr.splitlines()[-1]) == (code, "handler")
