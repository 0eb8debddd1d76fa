"""A job that cleans all events there are and ends; started again, it continues where it was."""

from __future__ import annotations

import signal
import sys

import pegel


def main(bootstrap: str) -> None:
    with (
        pegel.Client(bootstrap) as client,
        client.producer(transactional_id="cleaning-1") as producer,
        client.consumer(
            "events", group="cleaning", offset_reset="earliest", max_records=5000
        ) as consumer,
    ):
        signal.signal(signal.SIGTERM, lambda *_: consumer.stop())
        ends = consumer.end_offsets()
        while not consumer.reached(ends):
            batch = consumer.next_batch(timeout=1.0)
            if batch is None:
                if consumer.stopped:
                    sys.exit("stopped")
                continue
            try:
                with producer.transaction(consumer):
                    producer.send_many("clean", [(v or b"").strip() for v in batch.values])
                print(len(batch), "cleaned", flush=True)
            except pegel.TransactionAbortedError as error:
                if not error.retriable:
                    raise


main(sys.argv[1])
