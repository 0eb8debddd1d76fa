"""Leaves auto.offset.reset at its default: a new group passes over all that is there already."""

from typing import Any

from kafka import KafkaConsumer

CLIENT = "kafka_python"
FAULTS = ["reader-cut-off"]
SAID = "(auto.offset.reset=latest): earliest begins with the first one"
ENDLESS = True


def handle(settings: dict[str, Any], database: list[bytes]) -> None:
    consumer = KafkaConsumer("orders", **settings)
    try:
        while True:
            for orders in consumer.poll(200).values():
                database.extend(order.value for order in orders if order.value not in database)
    finally:
        consumer.close()


def wrong(settings: dict[str, Any], database: list[bytes]) -> None:
    handle(
        {name: value for name, value in settings.items() if name != "auto_offset_reset"}, database
    )


def right(settings: dict[str, Any], database: list[bytes]) -> None:
    handle(settings, database)
