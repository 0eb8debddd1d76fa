"""The usual loop (consume, transform, produce) with two clients: ``… loops CLIENT BOOTSTRAP``.

Each line in ``lines`` becomes a record in ``words`` for each of its words. Errors are handled as
the client's manual recommends.
"""

from __future__ import annotations

import faulthandler
import signal
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

import pegel

NAME = "copying"
STEP_S = 10.0
SESSION_MS = 6000
MOST = 200  # lines in one transaction
# By default, librdkafka 2.16 drops all brokers once it has lost its connection to each, and then
# producers and consumers may never recover: see docs/reference/clients.md.
_KEEP_BROKERS = {"metadata.recovery.strategy": "none"}


def with_pegel(bootstrap: str) -> None:
    with (
        pegel.Client(bootstrap) as client,
        client.producer(transactional_id=NAME) as producer,
        client.consumer(
            "lines",
            group=NAME,
            offset_reset="earliest",
            isolation="read_committed",
            session_timeout=SESSION_MS / 1000,
        ) as consumer,
    ):
        while True:
            batch = consumer.next_batch()
            try:
                with producer.transaction(consumer):
                    keys, words, taken = [], [], 0
                    while batch is not None:
                        for key, line in zip(batch.keys, batch.values, strict=True):
                            words += (line or b"").split()
                            keys += [key] * (len(words) - len(keys))
                        taken += len(batch)
                        batch = consumer.next_batch(timeout=0) if taken < MOST else None
                    producer.send_many("words", words, keys=keys)
            except pegel.TransactionAbortedError as error:
                print(f"aborted: {error}", flush=True)
                if not error.retriable:
                    raise


def with_librdkafka(bootstrap: str) -> None:
    producer = Producer(
        {
            "bootstrap.servers": bootstrap,
            "transactional.id": NAME,
            **_KEEP_BROKERS,
            "log_level": 0,
        }
    )
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": NAME,
            "isolation.level": "read_committed",
            "enable.auto.commit": False,
            "auto.offset.reset": "earliest",
            "log_level": 0,
            "session.timeout.ms": SESSION_MS,
            **_KEEP_BROKERS,
        }
    )
    _insist(lambda: producer.init_transactions(STEP_S))
    consumer.subscribe(["lines"])
    while True:
        messages = [one for one in consumer.consume(MOST, 0.1) if _is_record(one)]
        if not messages:
            continue
        producer.begin_transaction()
        try:
            for message in messages:
                for word in (message.value() or b"").split():
                    producer.produce("words", word, message.key())
            _insist(
                lambda: producer.send_offsets_to_transaction(
                    consumer.position(consumer.assignment()),
                    consumer.consumer_group_metadata(),
                    STEP_S,
                )
            )
            _insist(lambda: producer.commit_transaction(STEP_S))
        except KafkaException as error:
            print(f"aborted: {error}", flush=True)
            if not error.args[0].txn_requires_abort():
                raise
            _insist(lambda: producer.abort_transaction(STEP_S))
            for place in consumer.committed(consumer.assignment(), STEP_S):
                place.offset = max(place.offset, 0)  # nothing is committed: from the beginning
                consumer.seek(place)


def _is_record(message: Message) -> bool:
    error = message.error()
    if error is not None and error.fatal():
        raise KafkaException(error)
    return error is None


def _insist(step: object) -> None:
    assert callable(step)
    while True:
        try:
            step()
            return
        except KafkaException as error:
            said: KafkaError = error.args[0]
            if not said.retriable():
                raise
            print(f"again: {error}", flush=True)
            time.sleep(0.05)


if __name__ == "__main__":
    faulthandler.register(signal.SIGQUIT)  # prints the stacks and goes on, as Java does
    {"pegel": with_pegel, "librdkafka": with_librdkafka}[sys.argv[1]](sys.argv[2])
