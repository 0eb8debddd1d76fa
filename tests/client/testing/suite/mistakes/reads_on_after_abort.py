"""Aborts a transaction and reads on: the records that it was made from are never handled."""

from typing import Any

from confluent_kafka import Consumer, KafkaException, Producer

FAULTS = ["write-failed"]
SAID = "aborted a transaction and read on"
ENDLESS = True


def transform(settings: dict[str, Any], *, goes_back: bool) -> None:
    producer = Producer(
        {
            "bootstrap.servers": settings["bootstrap.servers"],
            "transactional.id": "till",
            "client.id": "shop",
        }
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
            try:
                producer.produce("bills", order.value())
                producer.send_offsets_to_transaction(
                    consumer.position(consumer.assignment()), consumer.consumer_group_metadata()
                )
                producer.commit_transaction()
            except KafkaException as error:
                if not error.args[0].txn_requires_abort():
                    raise
                producer.abort_transaction()
                if goes_back:
                    for place in consumer.committed(consumer.assignment()):
                        place.offset = max(place.offset, 0)
                        consumer.seek(place)
    finally:
        consumer.close()


def wrong(settings: dict[str, Any], _: list[bytes]) -> None:
    transform(settings, goes_back=False)


def right(settings: dict[str, Any], _: list[bytes]) -> None:
    transform(settings, goes_back=True)
