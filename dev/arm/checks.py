"""What has to work on the board. An instruction that it lacks ends a process with SIGILL."""

from __future__ import annotations

import contextlib
import ctypes
import importlib
import io
import os
import random
import subprocess
import sys
from tempfile import TemporaryDirectory

import pegel
from dev.fuzz import kernel as fuzz
from pegel.protocol.record_batch.kernel import HAS_KERNEL
from pegel.runtime.checksum import crc32c
from pegel.testing import LocalCluster

_AT_HWCAP, _CRC32, _PMULL = 16, 1 << 7, 1 << 4
_CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
# Emulation makes everything ten times slower, or more.
_PATIENCE = 300.0


def processor() -> None:
    """Without this, a QEMU that emulates more than the board has would pass all other checks."""
    assert ctypes.CDLL(None).getauxval(_AT_HWCAP) & (_CRC32 | _PMULL) == _CRC32


def checksums() -> None:
    data, expected = random.Random(0).randbytes(40_000), 0
    assert crc32c(b"123456789") == 0xE3069283
    for end in range(100, len(data) + 1, 100):
        expected = crc32c(data[end - 100 : end], expected)
        assert crc32c(data[:end]) == expected


def kernel() -> None:
    assert HAS_KERNEL
    for seed in range(100):
        fuzz.compare(importlib.import_module("_pegel_kernel"), seed)


def libraries() -> None:
    """Use the compiled dependencies that brokers and clients do not need for a failover."""
    import fastavro
    import jsonschema
    import obstore.store
    import re2
    from google.protobuf.wrappers_pb2 import BytesValue
    from grpc_tools import protoc

    data = os.urandom(10_000)
    assert re2.fullmatch("orders-.*", "orders-" + data.hex())
    assert BytesValue.FromString(BytesValue(value=data).SerializeToString()).value == data
    file = io.BytesIO()
    fastavro.schemaless_writer(file, "bytes", data)
    assert fastavro.schemaless_reader(io.BytesIO(file.getvalue()), "bytes", None) == data
    jsonschema.validate(data.hex(), {"$ref": "#/$defs/a", "$defs": {"a": {"type": "string"}}})
    store = obstore.store.MemoryStore()
    store.put("piece", data)
    assert store.get("piece").bytes() == data
    with TemporaryDirectory() as folder, contextlib.chdir(folder):
        with open("a.proto", "w") as schema:
            schema.write('syntax = "proto3"; message A { bytes value = 1; }')
        assert protoc.main(["protoc", "--descriptor_set_out=a.bin", "a.proto"]) == 0


def failover() -> None:
    """Records of 10 KB in each codec, over TLS and SCRAM, before and after a leader is killed."""
    with (
        LocalCluster(brokers=3, tls=True, sasl=True) as cluster,
        pegel.Client(
            cluster.bootstrap, credentials=cluster.credentials, tls=cluster.authority
        ) as client,
    ):
        client.create_topic("readings", partitions=1, timeout=_PATIENCE)
        written = _write(client)
        cluster.kill(cluster.leader_of("readings", 0))
        written += _write(client)
        with client.consumer("readings", group="readers", offset_reset="earliest") as consumer:
            assert [next(consumer).value for _ in written] == written
            consumer.commit()


def _write(client: pegel.Client) -> list[bytes]:
    values = [os.urandom(5_000).hex().encode() for _ in _CODECS]
    for codec, value in zip(_CODECS, values, strict=True):
        with client.producer(compression=codec, delivery_timeout=_PATIENCE) as producer:
            producer.send("readings", value)
    return values


def failover_without_kernel() -> None:
    command = [sys.executable, "-m", "dev.arm.checks", "failover"]
    subprocess.run(command, env={**os.environ, "PEGEL_KERNEL": "0"}, check=True)


def bench() -> None:
    subprocess.run([sys.executable, "-m", "pegel", "bench", "--seconds", "2"], check=True)


_CHECKS = (processor, checksums, kernel, libraries, failover, failover_without_kernel, bench)


def main() -> None:
    by_name = {check.__name__: check for check in _CHECKS}
    for name in sys.argv[1:] or by_name:
        by_name[name]()
        print(f"passed on Arm: {name}", flush=True)


if __name__ == "__main__":
    main()
