"""Turns automatic commits off, and never commits: all comes again after each start."""

from typing import Any

import pegel

CLIENT = "pegel"
FAULTS = ["coordinator-moves"]
SAID = "and never committed an offset"
ENDLESS = True


def handle(settings: dict[str, Any], database: list[bytes], *, commits: bool) -> None:
    with (
        pegel.Client(**settings) as client,
        client.consumer(
            "orders",
            group="billing",
            offset_reset="earliest",
            commit="manual",
            heartbeat_interval=0.2,
        ) as consumer,
    ):
        for order in consumer:
            if order.value not in database:
                database.append(order.value or b"")
            if commits:
                consumer.commit()


def wrong(settings: dict[str, Any], database: list[bytes]) -> None:
    handle(settings, database, commits=False)


def right(settings: dict[str, Any], database: list[bytes]) -> None:
    handle(settings, database, commits=True)
