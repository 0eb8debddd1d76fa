"""Commits what it had in hand after a rebalance, though another member has gone on since."""

from typing import Any

from confluent_kafka import Consumer, TopicPartition

FAULTS = ["coordinator-moves"]
SAID = "committed for a partition that belongs to"


def handle(settings: dict[str, Any], database: list[bytes], *, keeps_back: bool) -> None:
    # Of two members, the range assignor gives a single partition to the first by name.
    old = Consumer(settings | {"client.id": "till", "enable.auto.commit": False})
    new = Consumer(settings | {"client.id": "desk", "enable.auto.commit": False})
    mine: list[TopicPartition] = []
    old.subscribe(
        ["orders"],
        on_assign=lambda _, places: mine.extend(places),
        on_revoke=lambda *_: mine.clear(),
    )
    while (first := old.poll(0.1)) is None:
        pass
    new.subscribe(["orders"])
    while database != [b"1", b"2", b"3"]:
        old.poll(0.05)
        order = new.poll(0.05)
        if order is not None:
            database.append(order.value())
            new.commit(order, asynchronous=False)
    if mine or not keeps_back:
        old.commit(first, asynchronous=False)
    new.close()
    old.close()


def wrong(settings: dict[str, Any], database: list[bytes]) -> None:
    handle(settings, database, keeps_back=False)


def right(settings: dict[str, Any], database: list[bytes]) -> None:
    handle(settings, database, keeps_back=True)
