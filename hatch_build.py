"""Compiles the modules that each record passes through, if asked to; see ``make compiled``."""

from __future__ import annotations

from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

# None with classes that users subclass or pickle, and none that checks their arguments: compiled
# code enforces annotations first. Code that runs once per request gains nothing.
_MODULES = [
    f"client/pegel/{name}.py"
    for name in (
        "consumer/cursor",
        "consumer/subscription",
        "producer/batch",
        "producer/headers",
        "producer/reservations",
        "producer/sparse_columns",
        "producer/partitioner",
        "producer/row",
        "protocol/record_batch/encode",
        "protocol/record_batch/fields",
        "protocol/record_batch/records",
        "protocol/record_batch/series",
        "protocol/record_batch/varint",
        "sync/pending_record",
        "sync/open_rows",
    )
]


class CompileHook(BuildHookInterface[Any]):
    """Adds extension modules to a wheel, beside their sources; leaves nothing in the checkout."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if version == "editable":  # it would go on using them after the sources have changed
            return
        from setuptools import Distribution  # before mypyc, which adapts to it
        from mypyc.build import mypycify  # isort: skip

        self._folder = TemporaryDirectory()
        sources, built = Path(self._folder.name, "sources"), Path(self._folder.name, "built")
        extensions = mypycify(
            ["--config-file=", "--ignore-missing-imports", *_MODULES],
            target_dir=str(sources),
            group_name="pegel",
            opt_level="2",
            debug_level="0",
        )
        command: Any = Distribution({"ext_modules": extensions}).get_command_obj("build_ext")
        command.build_lib, command.build_temp = str(built), str(sources)
        command.ensure_finalized()
        command.run()
        for module in built.rglob("*.so"):
            build_data["force_include"][str(module)] = str(module.relative_to(built))
        build_data["infer_tag"], build_data["pure_python"] = True, False

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        if version != "editable":
            self._folder.cleanup()
