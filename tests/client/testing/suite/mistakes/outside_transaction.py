"""Writes in a transaction, and commits offsets beside it: one can happen without the other."""

from typing import Any

from confluent_kafka import Consumer, KafkaException, Producer

FAULTS = ["program-dies"]
SAID = "billing committed its offsets outside of the transaction"
ENDLESS = True


def transform(settings: dict[str, Any], *, together: bool) -> None:
    producer = Producer(
        {"bootstrap.servers": settings["bootstrap.servers"], "transactional.id": "till"}
    )
    producer.init_transactions()
    consumer = Consumer(settings | {"enable.auto.commit": False})
    consumer.subscribe(["orders"])
    try:
        while True:
            order = consumer.poll(0.2)
            if order is None:
                continue
            if order.error():
                raise KafkaException(order.error())
            producer.begin_transaction()
            producer.produce("bills", order.value())
            if together:
                producer.send_offsets_to_transaction(
                    consumer.position(consumer.assignment()), consumer.consumer_group_metadata()
                )
            producer.commit_transaction()
            if not together:
                consumer.commit(order, asynchronous=False)
    finally:
        consumer.close()


def wrong(settings: dict[str, Any], _: list[bytes]) -> None:
    transform(settings, together=False)


def right(settings: dict[str, Any], _: list[bytes]) -> None:
    transform(settings, together=True)
