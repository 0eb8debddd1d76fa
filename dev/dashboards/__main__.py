"""Draws every dashboard into pictures/dashboards, as pictures and text.

By default, a cluster first goes through six phases, from idle to dead and back, which takes eight
minutes. Needs npm and Chromium.
"""

from __future__ import annotations

import argparse
import base64
import json
import shutil
import time
from dataclasses import asdict
from typing import TYPE_CHECKING

from dev.dashboards import drawing, scenario
from dev.install_programs import install
from grafana.boards import CLUSTER
from grafana.programs import ROOT

if TYPE_CHECKING:
    from playwright.sync_api import Page

OUTPUT = ROOT / "pictures" / "dashboards"
_DATA = OUTPUT / "prometheus"
_PLAYED = _DATA / "played.json"
_README_PICTURE = ROOT / "docs" / "images" / "dashboard.webp"
_FIRST_SCREEN_ROWS = 28


def main() -> None:
    parser = argparse.ArgumentParser(prog="dashboards", description=__doc__)
    source = parser.add_mutually_exclusive_group()
    source.add_argument("--prometheus", metavar="URL", help="draw what this Prometheus has now")
    source.add_argument("--again", action="store_true", help="use the data of the last scenario")
    parser.add_argument("--phase", choices=scenario.PHASES, action="append", help="draw only this")
    parser.add_argument("--readme", action="store_true", help="also replace the README's picture")
    options = parser.parse_args()
    if options.again and not _PLAYED.exists():
        parser.error("no scenario has been played yet: leave --again out")
    if options.prometheus and (options.phase or options.readme):
        parser.error("--phase and --readme need the scenario: leave --prometheus out")
    if missing := install("browser") or (not options.prometheus and install("prometheus")):
        parser.error(missing)
    html = drawing.build_page()
    if options.prometheus:
        with drawing.opened(html) as page:
            drawing.draw_all(page, options.prometheus, int(time.time()), OUTPUT / "now")
    else:
        if not options.again:
            shutil.rmtree(_DATA, ignore_errors=True)
            _PLAYED.write_text(json.dumps(asdict(scenario.play(_DATA))))
        ends = json.loads(_PLAYED.read_text())["ends"]
        with scenario.recorded(_DATA) as stack, drawing.opened(html) as page:
            for phase in options.phase or ends:
                drawing.draw_all(page, stack.url, ends[phase], OUTPUT / phase)
            if options.readme:
                drawing.draw(page, CLUSTER, stack.url, ends["one-dead"], minutes=4)
                _README_PICTURE.write_bytes(_first_screen(page))
    print(f"wrote {OUTPUT}")


def _first_screen(page: Page) -> bytes:
    size = {"width": drawing.WIDTH, "height": _FIRST_SCREEN_ROWS * drawing.ROW_HEIGHT + 8}
    wanted = {"format": "webp", "quality": 80, "clip": {"x": 0, "y": 0, "scale": 1, **size}}
    taken = page.context.new_cdp_session(page).send("Page.captureScreenshot", wanted)
    return base64.b64decode(taken["data"])


if __name__ == "__main__":
    main()
