"""How long the live page searches among ten million records: ``make page-search``.

For a key that only the oldest record has, and for a key, a text and a field that none has.
"""

from __future__ import annotations

import argparse
import sys
import time

from dev.support.asking import ask_page
from pegel import Client, Producer
from pegel.testing import LocalCluster

PARTITIONS, AT_ONCE = 12, 100_000
SEARCHES = {
    "a key, found in the oldest record": {"key": "customer-0"},
    "a key that is not there": {"key": "customer-x"},
    "a text that is not there": {"text": "lost"},
    "a field that is not there": {"field": "customer.id=-1"},
}


def _fill(producer: Producer, records: int) -> None:
    """JSON of some 100 bytes, with a key each."""
    for number, start in enumerate(range(0, records, AT_ONCE)):
        numbers = range(start, min(records, start + AT_ONCE))
        values = [
            b'{"customer":{"id":%d,"name":"Ada Lovelace"},"items":[{"sku":"A-%d","count":%d}],'
            b'"total":"%d.50"}' % (n, n % 997, n % 7, n % 300)
            for n in numbers
        ]
        producer.send_many(
            "t", values, keys=[b"customer-%d" % n for n in numbers], partition=number % PARTITIONS
        )


def _search(address: str, wanted: dict[str, str]) -> tuple[int, int, int]:
    """Ask as the page does; how many records were found and read, and in how many requests."""
    cursor, found, read, requests = "", 0, 0, 0
    while True:
        asked = "&".join(f"{name}={value}" for name, value in wanted.items())
        page = ask_page(address, f"records?topic=t&{asked}&cursor={cursor}")
        requests += 1
        found, read = found + len(page["records"]), read + page["scanned"]
        if found or page["at_end"]:
            return found, read, requests
        cursor = ",".join(f"{p}:{offset}" for p, offset in page["cursor"].items())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--records", type=int, default=10_000_000)
    parser.add_argument("--compression", default="lz4")
    given = parser.parse_args()
    with LocalCluster() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t", partitions=PARTITIONS, replication=1)
        began = time.monotonic()
        with client.producer(compression=given.compression) as producer:
            _fill(producer, given.records)
        sys.stdout.write(f"{given.records:,} records written in {time.monotonic() - began:.0f} s\n")
        for server, address in (
            ("the page of pegel up", cluster.page),
            ("the page of a broker", f"http://{cluster.nodes[1].http}/"),
        ):
            for name, wanted in SEARCHES.items():
                began = time.monotonic()
                found, read, requests = _search(address, wanted)
                sys.stdout.write(
                    f"{server}, {name}: {time.monotonic() - began:.1f} s, {read:,} records read, "
                    f"{found} found, {requests} requests\n"
                )
                sys.stdout.flush()


if __name__ == "__main__":
    main()
