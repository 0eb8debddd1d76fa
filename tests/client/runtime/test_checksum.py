"""The choice of the implementation of CRC-32C. The Arm campaign tests it on an emulated board."""

import os
import random
import re
from types import SimpleNamespace

import crc32c as package
import pytest

from pegel.runtime import checksum
from tests.repository.sources import ROOT

CRC32, PMULL = 1 << 7, 1 << 4


def chosen_on(monkeypatch, machine, capabilities):
    library = SimpleNamespace(getauxval={16: capabilities}.get)
    with monkeypatch.context() as patch:
        patch.setattr("sys.platform", "linux")
        patch.setattr("os.uname", lambda: SimpleNamespace(machine=machine))
        patch.setattr("ctypes.CDLL", lambda name: library)
        return checksum._choose()


@pytest.mark.parametrize(("machine", "capabilities"), [("x86_64", 0), ("aarch64", CRC32 | PMULL)])
def test_most_processors_call_the_package_directly(monkeypatch, machine, capabilities):
    assert chosen_on(monkeypatch, machine, capabilities) is package.crc32c


@pytest.mark.parametrize("mode", [None, "auto"])
def test_arm_without_pmull_gets_the_same_checksums_from_software(monkeypatch, mode):
    monkeypatch.delenv("CRC32C_SW_MODE", raising=False)
    if mode:
        monkeypatch.setenv("CRC32C_SW_MODE", mode)
    function = chosen_on(monkeypatch, "aarch64", CRC32)
    assert not function.__self__.hardware_based
    assert os.environ.get("CRC32C_SW_MODE") == mode
    assert function(b"123456789") == 0xE3069283
    data = random.Random(1).randbytes(100_000)
    assert function(memoryview(data)[7:], function(data[:7])) == package.crc32c(data)


def test_no_other_module_imports_the_package():
    importing = re.compile(r'^\s*(from|import) crc32c\b|ImportModule\("crc32c', re.MULTILINE)
    found = [
        file.name
        for folder in ("addons", "bench", "broker", "client", "controller", "deploy", "tools")
        for pattern in ("*.py", "*.c")
        for file in (ROOT / folder).rglob(pattern)
        if importing.search(file.read_text())
    ]
    assert found == ["checksum.py"]
