"""S3-compatible stores that fail, or that do less than Amazon's."""

from __future__ import annotations

import socket
import struct
import threading
import time
from collections.abc import Iterator
from datetime import datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest.mock import Mock
from urllib.parse import parse_qs, urlsplit

import pytest

from pegel.runtime.clock import RealClock
from pegel_addons.backups.storage import s3, s3_client
from pegel_addons.backups.storage.format import BackupError
from pegel_addons.backups.storage.s3 import Lease
from pegel_addons.backups.storage.s3_client import S3Client
from pegel_addons.backups.storage.stores import Store, open_store
from pegel_addons.backups.storage.writing import FILE_BYTES

# These tests connect only to this machine, with these keys.
KEYS = {"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret"}
MEGABYTE = 1 << 20
# Seconds that stand for the 15 minutes for which a store may be silent.
SILENCE = 1.0


class Bucket(ThreadingHTTPServer):
    """``faults``: what the next requests get instead of their responses."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Requests)
        self.conditions = "honoured"
        self.faults: list[str] = []
        self.objects: dict[str, tuple[bytes, int]] = {}
        self.minute = 0
        self.has_object_lock = False  # with it, checksums are required; without it, refused
        self.signature = ""
        self.environment = KEYS | {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{self.server_port}"}

    def open(self) -> Store:
        return open_store("s3://bucket", create=True, environment=self.environment)


class Requests(BaseHTTPRequestHandler):
    server: Bucket

    def do_GET(self) -> None:
        bucket = self.server
        bucket.signature = self.headers["Authorization"]
        fault = bucket.faults.pop(0) if bucket.faults else ""
        body = self._receive(pause=SILENCE / 8 if fault == "slow" else 0)
        if fault == "silent":
            self.rfile.read()  # until the client gives up
            return
        if fault[:3].isdigit():
            status, content = int(fault[:3]), f"<Error><Code>{fault[4:]}</Code></Error>".encode()
        elif fault != "reset before":
            status, content = self._answer(body)
        if fault.startswith("reset"):
            self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.rfile.close()
            self.connection.close()
            return
        self.send_response(status)
        self.send_header("ETag", '"1"')
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content[:1] if fault == "cut" else content)

    do_PUT = do_DELETE = do_GET

    def _receive(self, pause: float) -> bytes:
        """Read the body, with a pause in seconds before each megabyte."""
        portions = []
        for left in range(int(self.headers.get("Content-Length", 0)), 0, -MEGABYTE):
            time.sleep(pause)
            portions.append(self.rfile.read(min(left, MEGABYTE)))
        return b"".join(portions)

    def _answer(self, body: bytes) -> tuple[int, bytes]:
        bucket, url = self.server, urlsplit(self.path)
        key = url.path.removeprefix("/bucket").lstrip("/")
        if self.command == "PUT":
            if ("x-amz-checksum-sha256" in self.headers) != bucket.has_object_lock:
                return 400, b""
            if self.headers["If-None-Match"] and bucket.conditions == "refused":
                return 501, b""
            if self.headers["If-None-Match"] and bucket.conditions == "honoured":  # noqa: SIM102
                if key in bucket.objects:
                    return 412, b""
            bucket.objects[key] = body, bucket.minute
            return 200, b""
        if self.command == "DELETE":
            del bucket.objects[key]
            return 204, b""
        if key:
            return (200, bucket.objects[key][0]) if key in bucket.objects else (404, b"")
        listed = "".join(
            f"<Contents><Key>{name}</Key><Size>{len(data)}</Size>"
            f"<LastModified>2026-01-01T00:{minute:02}:00Z</LastModified></Contents>"
            for name, (data, minute) in bucket.objects.items()
            if name.startswith(parse_qs(url.query)["prefix"][0])
        )
        return 200, f"<ListBucketResult>{listed}</ListBucketResult>".encode()

    def log_message(self, *_: object) -> None:
        pass


@pytest.fixture
def bucket(monkeypatch: pytest.MonkeyPatch) -> Iterator[Bucket]:
    for name in ("http_proxy", "HTTP_PROXY", "all_proxy", "ALL_PROXY"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr("pegel_addons.backups.storage.s3_client._PAUSES", (0.0,) * 5)
    with Bucket() as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.mark.parametrize(
    "fault",
    ["reset before", "reset after", "cut", "503 SlowDown", "400 RequestTimeout", "409 Conflict"],
)
def test_requests_are_repeated(bucket: Bucket, fault: str) -> None:
    store = bucket.open()
    bucket.faults = [fault]
    store.create("data/1", [b"records"])
    bucket.faults = [fault] * 2
    assert store.read("data/1") == b"records"
    bucket.faults = [fault] * 2
    assert store.names("data") == ["data/1"]


@pytest.mark.parametrize(
    ("fault", "attempts", "message"),
    [("403 AccessDenied", 1, "403"), ("301 Moved", 1, "set AWS_REGION"), ("500 Error", 6, "500")],
)
def test_attempts_are_limited(bucket: Bucket, fault: str, attempts: int, message: str) -> None:
    store = bucket.open()
    bucket.faults = [fault] * 10
    with pytest.raises(BackupError, match=message):
        store.create("data/1", [b"records"])
    assert len(bucket.faults) == 10 - attempts


@pytest.mark.parametrize("conditions", ["ignored", "refused"])
def test_without_conditional_writes_one_backup_writes_at_a_time(
    bucket: Bucket, conditions: str
) -> None:
    bucket.conditions = conditions
    first = bucket.open()
    with pytest.raises(BackupError, match="is used by another backup"):
        bucket.open()
    first.create("data/1", [b"records"])
    first.close()
    second = bucket.open()
    assert second.read("data/1") == b"records"
    second.close()
    assert second.names("leases") == []


def test_a_lease_that_is_not_renewed_passes_on(bucket: Bucket) -> None:
    class SameTime(RealClock):
        def wall_ms(self) -> int:
            return bucket.minute * 60_000

    client = S3Client("bucket", bucket.environment)
    first = Lease(client, SameTime())
    bucket.minute = 4
    with pytest.raises(BackupError, match="could not renew"):
        first.require()
    with pytest.raises(BackupError, match="is used by another backup"):
        Lease(client, SameTime())
    bucket.minute = 5
    second = Lease(client, SameTime())
    second.require()
    assert len(client.list("leases")) == 1
    second.release()


def test_variables_as_other_tools_and_editors_leave_them(bucket: Bucket) -> None:
    given = KEYS | {
        "AWS_ENDPOINT_URL_S3": bucket.environment["AWS_ENDPOINT_URL"],
        "AWS_ENDPOINT_URL": "https://127.0.0.1:1",
        "AWS_REGION": "",
        "AWS_DEFAULT_REGION": "eu-north-1",
    }
    environment = {name: f"{value}\r" for name, value in given.items()}
    open_store("S3://bucket/", create=True, environment=environment).close()
    assert "Credential=key/" in bucket.signature
    assert "/eu-north-1/" in bucket.signature


@pytest.mark.parametrize("url", ["", "127.0.0.1:9000", "http://", "http://127.0.0.1:port"])
def test_a_wrong_address_is_refused(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pegel_addons.backups.storage.s3_client.S3Store", None)
    with pytest.raises(BackupError, match=r"AWS_ENDPOINT_URL is .*: write an address"):
        open_store("s3://bucket", environment=KEYS | {"AWS_ENDPOINT_URL": url})


def test_what_would_make_the_library_panic_is_refused(bucket: Bucket) -> None:
    with pytest.raises(BackupError, match="not the name of a bucket"):
        open_store("s3://my bucket", environment=bucket.environment)
    with pytest.raises(BackupError, match="does not belong there"):
        open_store("s3://bucket", environment=bucket.environment | {"AWS_ACCESS_KEY_ID": "k\ney"})


@pytest.mark.parametrize("place", ["gs://bucket/folder", "s3:/bucket", "https://127.0.0.1/bucket"])
def test_a_url_does_not_become_a_directory(place: str) -> None:
    with pytest.raises(BackupError, match="is not a valid backup location"):
        open_store(place)


@pytest.mark.parametrize("conditions", ["honoured", "refused"])
@pytest.mark.parametrize("has_object_lock", [True, False])
def test_checksums_are_sent_where_they_are_required(
    bucket: Bucket, conditions: str, has_object_lock: bool
) -> None:
    bucket.conditions, bucket.has_object_lock = conditions, has_object_lock
    for name in "data/1", "data/2":
        store = bucket.open()
        store.create(name, [b"records"])
        store.close()
    assert store.sizes("data") == {"data/1": 7, "data/2": 7}


def test_a_data_file_has_time_for_a_slow_link(bucket: Bucket, monkeypatch) -> None:
    store, timeouts, new_store = bucket.open(), [], s3_client.S3Store

    def noting(*arguments, **options):
        timeouts.append(options["client_options"])
        return new_store(*arguments, **options)

    monkeypatch.setattr(s3_client, "S3Store", noting)
    store.create("data/1", [bytes(FILE_BYTES)])
    (options,) = timeouts
    assert options["timeout"].total_seconds() > 8 * FILE_BYTES / 10_000
    assert "read_timeout" not in options, "that would expire before the upload has ended"


@pytest.fixture
def impatient(bucket: Bucket, monkeypatch: pytest.MonkeyPatch) -> Store:
    monkeypatch.setattr(s3_client, "_TIMEOUT", timedelta(seconds=SILENCE))
    return bucket.open()


@pytest.mark.long
def test_a_slow_upload_outlasts_the_timeout(bucket: Bucket, impatient: Store) -> None:
    bucket.faults = ["slow", "403 SecondAttempt"]
    impatient.create("data/1", [bytes(FILE_BYTES)])
    assert len(bucket.objects["data/1"][0]) == FILE_BYTES


@pytest.mark.long
def test_an_upload_without_an_answer_is_repeated(bucket: Bucket, impatient: Store) -> None:
    bucket.faults = ["silent"]
    impatient.create("data/1", [b"records"])
    assert impatient.read("data/1") == b"records"


def test_a_file_is_never_replaced_and_is_removed_alone(bucket: Bucket) -> None:
    writer = bucket.open()
    writer.create("moments/1", [b"fir", b"st"])
    writer.create("moments/2", [b"second"])
    with pytest.raises(BackupError):
        writer.create("moments/1", [b"other"])
    reader = open_store("s3://bucket", environment=bucket.environment)
    reader.create("data/note", [b"damaged"])
    reader.remove("moments/2")
    assert (reader.sizes("moments"), reader.sizes("data")) == ({"moments/1": 5}, {"data/note": 7})
    reader._client.get_range = lambda name, start, size: reader.read(name)[start : start + size]
    assert (reader.read("moments/1", 1, 2), reader.read("missing", 1, 0)) == (b"ir", b"")


def test_a_lease_lasts_as_long_as_it_is_renewed_in_time(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(s3, "threading", threads := Mock())
    client, clock = Mock(), Mock(**{"wall_ms.return_value": 0})
    client.list = lambda _: {client.put.call_args.args[0]: datetime(2026, 1, 1)}
    lease, minutes = Lease(client, clock), [2, 4, 7]

    def pause(seconds: float) -> bool:
        assert seconds <= 60
        lease.require()
        clock.wall_ms.return_value = minutes.pop(0) * 60_000
        return False

    threads.Event().wait = pause
    threads.Thread.call_args.kwargs["target"]()
    assert client.put.mock_calls == client.put.mock_calls[:1] * 3
    with pytest.raises(BackupError):
        lease.require()
