"""The same cluster for tests in other languages."""

from __future__ import annotations

import json
import subprocess
import sys
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

import pytest
from confluent_kafka import Producer

pytestmark = pytest.mark.process

COMMAND = "from pegel_tools.addons.fixture.command import testing; testing()"


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    """Of the command, as a test framework starts it."""
    command = [sys.executable, "-c", COMMAND, "--port=0", "--json", "--until-eof"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        yield json.loads(process.stdout.readline())["url"]
        process.communicate(timeout=300)
    assert process.returncode == 0


def ask(url: str, path: str, method: str = "POST", **arguments: Any) -> dict[str, Any]:
    body = json.dumps(arguments).encode()
    request = urllib.request.Request(f"{url}/{path}", body, method=method)
    try:
        with urllib.request.urlopen(request, timeout=100) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        return json.load(error)


def test_tests_begin_break_and_end_by_http(url: str) -> None:
    begun = ask(url, "tests")
    other = ask(url, "tests")
    test = f"tests/{begun['test']}"
    assert ask(url, f"{test}/topic", name="orders", partitions=1) == {"result": "orders"}

    lost = ask(url, f"{test}/lose_answer", request="Produce")
    producer = Producer({"bootstrap.servers": begun["bootstrap"]})
    producer.produce("orders", b"1")
    assert producer.flush(60) == 0
    assert len(ask(url, f"{test}/read", topic="orders")["result"]) == 2
    assert "not idempotent" in ask(url, f"{test}/deliveries")["result"]["problems"][0]

    cut = ask(url, f"{test}/cut", topic="orders")
    assert "cut off" in cut["text"]
    for fault in (lost["fault"], cut["fault"]):
        assert ask(url, f"{test}/faults/{fault}", "DELETE") == {"result": None}
    assert "there is no topic" in ask(url, f"tests/{other['test']}/read", topic="orders")["error"]
    for one in (begun, other):
        assert ask(url, f"tests/{one['test']}", "DELETE") == {"result": None}
    assert "no test" in ask(url, f"{test}/read", topic="orders")["error"]


@pytest.mark.ci
def test_a_test_returns_to_what_another_has_kept(url: str) -> None:
    first = f"tests/{ask(url, 'tests')['test']}"
    ask(url, f"{first}/write", topic="orders", values=["1"])
    kept = ask(url, f"{first}/snapshot")["snapshot"]
    ask(url, first, "DELETE")
    test = f"tests/{ask(url, 'tests')['test']}"
    for _ in range(2):
        assert ask(url, f"{test}/restore", snapshot=kept) == {"result": None}
        assert [r["value"] for r in ask(url, f"{test}/read", topic="orders")["result"]] == ["1"]
        ask(url, f"{test}/write", topic="orders", values=["2"])
    assert ask(url, f"{test}/restore", snapshot=99) == {"error": "there is no snapshot 99"}
    ask(url, test, "DELETE")


@pytest.mark.ci
def test_a_program_finds_the_address_and_its_exit_code_is_that_of_the_command() -> None:
    code = "import os, sys, urllib.request as u; sys.exit("
    code += "7 if u.urlopen(os.environ['PEGEL_TESTING'] + '/tests', b'').status == 200 else 1)"
    run = [sys.executable, "-c", COMMAND, sys.executable, "-c", code]
    assert subprocess.run(run, check=False).returncode == 7


@pytest.mark.ci
def test_what_makes_no_sense_is_told(url: str) -> None:
    test = f"tests/{ask(url, 'tests')['test']}"
    assert "there is no call 'explode'; the calls are" in ask(url, f"{test}/explode")["error"]
    assert "missing a required argument: 'request'" in ask(url, f"{test}/fail")["error"]
    assert "say which broker" in ask(url, f"{test}/kill")["error"]
    assert ask(url, f"{test}/kill", broker="2")["error"].startswith("broker must be a whole number")
    with pytest.raises(urllib.error.HTTPError) as caught:
        urllib.request.urlopen(f"{url}/{test}/heal", b"{topic: orders}")
    assert "the arguments must be a JSON object: " in json.load(caught.value)["error"]
    for values in ("10 euros", [{"euros": 10}]):
        told = ask(url, f"{test}/write", topic="orders", values=values)["error"]
        assert told.startswith("write: values must be a list of strings")
    assert ask(url, f"{test}/delay", request="Fetch", seconds="2")["error"] == (
        "seconds must be a number, not str: '2'"
    )
    assert (
        "no client has this group"
        in ask(url, f"{test}/wait_until_done", group="billing", timeout=0)["error"]
    )
    assert "there is no POST /" in ask(url, "")["error"]
    assert "calls are POST" in ask(url, f"{test}/deliveries", "GET")["error"]
    assert "no request that can fail" in ask(url, f"{test}/fail", request="X", error=6)["error"]
    assert "has no fault 7" in ask(url, f"{test}/faults/7", "DELETE")["error"]
    ask(url, test, "DELETE")
