"""Records from Confluent's serializers, on the page of `pegel up` and on the command line."""

from __future__ import annotations

import json
import subprocess
import sys
import urllib.request

import pytest
from confluent_kafka import Producer

import pegel
from dev.support.schema_registry import schema_registry
from pegel.testing import LocalCluster
from tests.client.schemas.written import (
    ADDRESS,
    Headers,
    avro,
    json_schema,
    protobuf,
)

pytestmark = [pytest.mark.interop, pytest.mark.process, pytest.mark.ci]


def test_every_kind_of_schema() -> None:
    with schema_registry() as registry:
        settings = {"schema.registry.url": registry.url}
        values = [
            avro(registry, ADDRESS, {"city": "Köln"}),
            protobuf(registry, "shop.Address", city="Köln"),
            json_schema(registry, {"title": "Address", "type": "object"}, {"city": "Köln"}),
        ]
        headers: Headers = []
        by_header = avro(registry, ADDRESS, {"city": "Köln"}, headers=headers)
        with LocalCluster(brokers=1, settings=settings) as cluster:
            with pegel.Client(cluster.bootstrap) as client:
                client.create_topic("cities")
            producer = Producer({"bootstrap.servers": cluster.bootstrap})
            for value in values:
                producer.produce("cities", value)
            producer.produce("cities", by_header, headers=headers)
            producer.flush()
            with urllib.request.urlopen(
                f"{cluster.page}page/api/records?topic=cities&at=oldest", timeout=60
            ) as answer:
                found = [record["value"] for record in json.load(answer)["records"]]
            printed = subprocess.run(
                [
                    sys.executable,
                    "-m",
                    "pegel",
                    "consume",
                    "cities",
                    "-b",
                    cluster.bootstrap,
                    "--from-beginning",
                    "--exit-at-end",
                    "--json",
                    "--schema-registry",
                    registry.url,
                ],
                capture_output=True,
                check=True,
                timeout=300,
            )
            lines = printed.stdout.splitlines()
            assert [json.loads(line)["value"] for line in lines] == [{"city": "Köln"}] * 4
            assert [(each["name"], json.loads(each["text"])) for each in found] == [
                (name, {"city": "Köln"})
                for name in ("shop.Address", "shop.Address", "Address", "shop.Address")
            ]
