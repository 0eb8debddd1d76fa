"""A wrong argument of the fixture is told at once, by its name. No broker is needed for that."""

import re
from collections.abc import Callable
from inspect import Parameter, isfunction, signature
from typing import Any

import pytest

from pegel.protocol.messages.fetch import FetchResponse
from pegel.protocol.messages.produce import ProduceRequest
from pegel.testing.suite.argument_checks import CHECKS
from pegel.testing.suite.control import Request
from pegel.testing.suite.faults import Broker, Faults
from pegel.testing.suite.kafka import Kafka
from pegel.testing.suite.messages.responses import error_named
from pegel.testing.suite.settings import ClientSettings

NOBODY: Any = None  # what is refused never reaches the cluster
REQUEST = Request(ProduceRequest(), "shop", lambda: 1)
# Checked by the method itself, by Pegel's client, or free: a flag, and what is passed on.
ELSEWHERE = {
    "self", "error", "response", "snapshot", "to", "file", "key", "values", "arguments", "more",
    "done", "exist_ok",
}  # fmt: skip
INTERNAL = {"arm", "story", "at", "begun"}


@pytest.mark.parametrize("cls", [Kafka, Faults, Broker, ClientSettings, Request])
def test_every_argument_of_every_public_method_is_checked(cls: type) -> None:
    names = {
        name
        for method, function in vars(cls).items()
        if isfunction(function) and not method.startswith("_") and method not in INTERNAL
        for name in signature(function).parameters
    }
    assert names <= CHECKS.keys() | ELSEWHERE | {"only_if"}


@pytest.mark.parametrize(
    ("call", "told"),
    [
        (lambda: Kafka.topic(NOBODY, 5), "name must be text, not int: 5"),
        (
            lambda: Kafka.topic(NOBODY, partitions="3"),
            "partitions must be a whole number, not str: '3'",
        ),
        (lambda: Kafka.topic(NOBODY, config=["a=1"]), "config must be a dict, such as"),
        (lambda: Kafka.user(NOBODY, "alice", b"x"), "password must be text, not bytes: b'x'"),
        (lambda: Kafka.user(NOBODY, ""), "a user has a name"),
        (
            lambda: Kafka.write(NOBODY, "a", b"1", partition=-1),
            "partition must be 0 or more, not -1",
        ),
        (
            lambda: Kafka.run(NOBODY, None),
            "program must be a function that is called later, not None",
        ),
        (lambda: Kafka.running(NOBODY, print, restarts=-1), "restarts must be 0 or more, not -1"),
        (lambda: Kafka.wait_until_done(NOBODY, 5), "group must be text, not int: 5"),
        (
            lambda: Kafka.wait_until_done(NOBODY, "a", timeout="x"),
            "timeout must be a number, not str",
        ),
        (
            lambda: Kafka.restore(NOBODY, 1),
            "snapshot must be what kafka.snapshot() returned, not 1",
        ),
        (
            lambda: Kafka.start_with(NOBODY, "orders"),
            "prepare must be a function that is called later",
        ),
        (lambda: Kafka.delay(NOBODY, "Fetch", -1), "seconds must be 0 to 3153600000, not -1"),
        (
            lambda: Kafka.delay(NOBODY, "Fetch", float("nan")),
            "seconds must be 0 to 3153600000, not nan",
        ),
        (lambda: Kafka.jump_time(NOBODY, "x"), "seconds must be a number, not str: 'x'"),
        (lambda: Kafka.fail(NOBODY, 5, "NONE"), "request must be text, not int: 5"),
        (lambda: Kafka.fail(NOBODY, "Produce", 6, 0), "times must be 1 or more, not 0"),
        (
            lambda: Kafka.fail(NOBODY, "Produce", 6, after=1.5),
            "after must be a whole number, not float",
        ),
        (
            lambda: Kafka.during(NOBODY, "OffsetCommit", 3),
            "do must be a function that is called later",
        ),
        (
            lambda: Kafka.control(NOBODY, "Produce", 3),
            "look must be a function that is called later",
        ),
        (lambda: Kafka.broker(NOBODY, "2"), "node_id must be a whole number, not str: '2'"),
        (lambda: Broker.slow(NOBODY, -1), "seconds must be 0 to 3153600000, not -1"),
        (lambda: ClientSettings.aiokafka(NOBODY, group=5), "group must be text, not int: 5"),
        (lambda: error_named(None), "error must be text, not NoneType: None"),
        (lambda: error_named(9999), "Kafka has no error 9999"),
        (lambda: REQUEST.delay(-1), "seconds must be 0 to 3153600000, not -1"),
        (
            lambda: REQUEST.answer(FetchResponse()),
            "response must be a ProduceResponse, as request.ref",
        ),
    ],
)
def test_what_makes_no_sense_is_told_at_once(call: Callable[[], object], told: str) -> None:
    with pytest.raises((TypeError, ValueError), match=f"^{re.escape(told)}"):
        call()


def test_python_itself_names_an_unknown_argument() -> None:
    with pytest.raises(TypeError, match=r"delay\(\) got an unexpected keyword argument 'second'"):
        Kafka.delay(NOBODY, "Fetch", second=1)
    assert signature(Kafka.delay).parameters["after"].kind is Parameter.KEYWORD_ONLY
