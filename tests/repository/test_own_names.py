"""Nothing tells people or programs to fetch `pegel` from a public index, where it is not ours."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BY_BARE_NAME = re.compile(
    r"""(pip3?|pipx|uv tool) install( -\S+)* ['"]?pegel(?![-\w/])|uvx pegel|\bpegel\[\w|\bpegel=="""
    r"""|image[:= ] ?['"]?pegel(?![-\w/])|(docker|podman) (run|pull)( -\S+( \S+)?)* pegel(:\S+)?$"""
    r"""|(Container|parse)\("pegel""",
    re.MULTILINE,
)


def test_no_text_installs_pegel_by_its_bare_name():
    folders = [
        "addons",
        "bench",
        "broker",
        "client",
        "controller",
        "deploy",
        "docs",
        "grafana",
        "tools",
    ]
    files = [ROOT / "README.md", ROOT / "Makefile"]
    files += [file for name in folders for file in (ROOT / name).rglob("*") if is_text(file)]
    found = {str(file): BY_BARE_NAME.search(file.read_text()) for file in files}
    assert {name: match[0] for name, match in found.items() if match} == {}


def is_text(file):
    return file.suffix in {".md", ".py", ".sh", ".yml", ".yaml", ".go", ".java", ".service"}
