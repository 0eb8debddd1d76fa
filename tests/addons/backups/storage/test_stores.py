"""Directories and S3-compatible stores contain the same files."""

from __future__ import annotations

import errno
import os
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from pegel.runtime.disks.disk import RealDisk
from pegel_addons.backups.creating.create import create
from pegel_addons.backups.restoring.restore import restore
from pegel_addons.backups.storage.contents import data_files, next_number
from pegel_addons.backups.storage.format import BackupError, DamagedFileError
from pegel_addons.backups.storage.stores import DirectoryStore, Store, open_store
from pegel_addons.backups.upkeep.prune import prune
from pegel_addons.backups.upkeep.verify import verify
from tests.addons.backups.cluster import new_cluster, records_of

# These tests connect only to this machine, with these keys.
KEYS = {"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_REGION": "us-east-1"}
Open = Callable[..., Store]


@pytest.fixture(scope="module")
def endpoint() -> Iterator[str]:
    from moto.server import ThreadedMotoServer  # `make test` does not install it

    server = ThreadedMotoServer("127.0.0.1", 0, verbose=False)
    server.start()
    host, port = server.get_host_and_port()
    yield f"http://{host}:{port}"
    server.stop()


@pytest.fixture(params=["directory", pytest.param("s3", marks=pytest.mark.long)])
def open_it(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Open:
    """Returns a function that opens the same store each time."""
    if request.param == "directory":
        return lambda **options: open_store(str(tmp_path / "backup"), **options)
    for name in ("http_proxy", "HTTP_PROXY", "all_proxy", "ALL_PROXY"):
        monkeypatch.delenv(name, raising=False)
    url = request.getfixturevalue("endpoint")
    bucket = f"{url}/{tmp_path.name.replace('_', '-')}"
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    direct.open(urllib.request.Request(bucket, method="PUT")).close()
    place = f"s3://{tmp_path.name.replace('_', '-')}/some/folder"
    environment = KEYS | {"AWS_ENDPOINT_URL": url}
    return lambda **options: open_store(place, environment=environment, **options)


@pytest.mark.parametrize("is_root", [True, False])
def test_what_root_writes_belongs_to_the_owner_of_the_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_root: bool
) -> None:
    if os.geteuid() == 0:
        os.chown(tmp_path, 12345, -1)
    owner, given = tmp_path.stat().st_uid, dict[Path, int]()
    monkeypatch.setattr(os, "geteuid", lambda: 0 if is_root else owner)
    monkeypatch.setattr(os, "lchown", lambda path, user, _: given.update({Path(path): user}))
    store = DirectoryStore(str(tmp_path), create=True)
    store.create("data/000000001.json", [b"{}"])
    store.close()
    assert given == (dict.fromkeys(tmp_path.rglob("*"), owner) if is_root else {})


def test_a_file_of_another_user_is_explained(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> bytes:
        raise PermissionError

    store = DirectoryStore(str(tmp_path), create=True)
    monkeypatch.setattr(RealDisk, "read_file", refuse)
    with pytest.raises(BackupError, match=r"may not read /.*000000001\.json.*chown -R"):
        store.read("data/000000001.json")
    store.close()


def test_files(open_it: Open) -> None:
    with pytest.raises(BackupError, match="there is no backup in"):
        open_it()
    store = open_it(create=True)
    assert store.names("data") == []
    store.create("data/000000002.batches", [b"ab", memoryview(b"cd")])
    store.create("data/000000001.json", [b""])
    assert store.names("data") == ["data/000000001.json", "data/000000002.batches"]
    assert next_number(store) == 3
    assert store.read("data/000000002.batches") == b"abcd"
    assert store.read("data/000000002.batches", 1, 2) == b"bc"
    assert store.read("data/000000002.batches", 1, 0) == b""
    with pytest.raises(BackupError, match="exists already"):
        store.create("data/000000002.batches", [b"other"])
    with pytest.raises(BackupError, match="data/000000009"):
        store.read("data/000000009.json")
    store.remove("data/000000001.json")
    assert store.names("data") == ["data/000000002.batches"]
    store.close()


@pytest.mark.long
def test_a_missing_bucket_is_named_in_the_words_of_the_store(endpoint: str) -> None:
    environment = KEYS | {"AWS_ENDPOINT_URL": endpoint}
    with pytest.raises(BackupError, match=r"^s3://none/at-all: .*: .*bucket does not exist$"):
        open_store("s3://none/at-all", environment=environment)


async def test_a_whole_backup(open_it: Open) -> None:
    store = open_it(create=True)
    async with new_cluster() as client:
        await client.create_topic("orders", partitions=2)
        for _ in range(3):
            await client.send_many("orders", [b"x" * 100] * 50)
            await create(client, store, timeout=60)
        before = await records_of(client)
    assert verify(store).problems == []
    async with new_cluster() as client:
        await restore(client, store, timeout=60)
        assert await records_of(client) == before
    newest = max(moment for moment in store.names("moments"))
    removed, _ = prune(store, 2**60, execute=True)
    assert removed == 2
    assert store.names("moments") == [newest]
    assert verify(store).problems == []  # the last snapshot needs all the data
    store.remove("data/000000002.json")
    assert [file.number for file in data_files(store)] == [1, 3]
    assert "a data file was lost" in verify(store).problems[0]
    store.close()


async def test_a_backup_may_end_while_another_one_is_verified(tmp_path: Path) -> None:
    store = open_store(str(tmp_path), create=True)
    async with new_cluster() as client:
        await client.create_topic("orders")
        await client.send("orders", b"1")
        await create(client, store, timeout=60)
        await client.send("orders", b"2")
        await create(client, store, timeout=60)
    newest = store.names("moments")[-1], "data/000000002.json", "data/000000002.batches"
    later = {name: store.read(name) for name in newest}
    for name in newest:
        store.remove(name)

    class Growing(DirectoryStore):
        def read(self, name: str, start: int = 0, size: int | None = None) -> bytes:
            while later:
                path, content = later.popitem()
                store.create(path, [content])
            return super().read(name, start, size)

    assert verify(Growing(str(tmp_path))).problems == []
    assert len(store.names("moments")) == 2
    store.close()


async def test_corrupt_records_are_detected_and_never_restored(tmp_path: Path) -> None:
    store = open_store(str(tmp_path), create=True)
    async with new_cluster() as client:
        await client.create_topic("orders")
        await client.send("orders", b"x" * 100)
        await create(client, store, timeout=60)
    path = tmp_path / "data" / "000000001.batches"
    path.write_bytes(path.read_bytes().replace(b"xxx", b"xyx", 1))
    assert verify(store).problems == ["data/000000001.batches is damaged: its checksum is wrong"]
    async with new_cluster() as client:
        with pytest.raises(BackupError, match="damaged"):
            await restore(client, store, timeout=60)
        assert await client.admin.list_topics() == []
    store.close()


def test_one_backup_at_a_time(tmp_path: Path) -> None:
    store = open_store(str(tmp_path), create=True)
    with pytest.raises(BackupError, match=f"pid {os.getpid()}"):
        open_store(str(tmp_path), create=True)
    open_store(str(tmp_path)).close()  # reading is allowed
    store.close()
    open_store(str(tmp_path), create=True).close()


@pytest.mark.parametrize("missing", ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"])
def test_credentials_are_required(missing: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def never(*_: object, **__: object) -> None:
        raise AssertionError("no store may be opened without a key")

    monkeypatch.setattr("pegel_addons.backups.storage.s3_client.S3Store", never)
    environment = {name: value for name, value in KEYS.items() if name != missing}
    with pytest.raises(BackupError, match="set AWS_ACCESS_KEY_ID"):
        open_store("s3://bucket/folder", environment=environment)


def test_an_empty_name_is_not_the_root_of_the_file_system() -> None:
    with pytest.raises(BackupError, match="is empty: write"):
        open_store("", create=True)


def test_only_the_owner_may_read_a_file(tmp_path: Path) -> None:
    store = DirectoryStore(str(tmp_path), create=True)
    store.create("data/1", [b"secret"])
    (tmp_path / "data/2.tmp").touch()
    (tmp_path / "data/0").symlink_to("removed meanwhile")
    assert store.sizes("data") == {"data/1": 6}
    assert (tmp_path / "data/1").stat().st_mode & 0o777 == 0o600
    store.close()


def test_failures_of_the_disk_name_the_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    store = DirectoryStore(str(tmp_path), create=True)
    store.close()
    for method in "read_file", "write_file", "remove", "make_directories":
        monkeypatch.setattr(RealDisk, method, Mock(side_effect=OSError(errno.EIO, "broken")))
    with pytest.raises(DamagedFileError, match="data/1"):
        store.read("data/1")
    with pytest.raises(BackupError, match="data/1"):
        store.create("data/1", [])
    with pytest.raises(BackupError, match="data/1"):
        store.remove("data/1")
    with pytest.raises(BackupError, match=tmp_path.name):
        DirectoryStore(str(tmp_path), create=True)
