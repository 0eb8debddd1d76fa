"""What the image installs, checked without building it."""

from __future__ import annotations

import re
import tomllib

from grafana.programs import ROOT


def test_the_image_has_all_extras_except_the_one_for_applications():
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"][
        "optional-dependencies"
    ]
    (installed,) = re.findall(r"/src\[(.*)]", (ROOT / "deploy" / "Containerfile").read_text())
    assert set(installed.split(",")) == extras.keys() - {"opentelemetry"}
