"""Draws every dashboard into pictures/dashboards, as pictures and text.

By default, a cluster first goes through six phases, from idle to dead and back, which takes eight
minutes. The README's picture has a scenario of its own, a plain failover of four minutes.
Needs npm and Chromium.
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
from grafana.boards.cluster import CLUSTER
from grafana.programs import ROOT

if TYPE_CHECKING:
    from playwright.sync_api import Page

OUTPUT = ROOT / "pictures" / "dashboards"
_README_PICTURE = ROOT / "docs" / "images" / "dashboard.webp"
_FIRST_SCREEN_ROWS = 28


def main() -> None:
    parser = argparse.ArgumentParser(prog="dashboards", description=__doc__)
    source = parser.add_mutually_exclusive_group()
    source.add_argument("--prometheus", metavar="URL", help="draw what this Prometheus has now")
    source.add_argument("--again", action="store_true", help="use the data of the last scenario")
    part = parser.add_mutually_exclusive_group()
    part.add_argument("--phase", choices=scenario.PHASES, action="append", help="draw only this")
    part.add_argument("--readme", action="store_true", help="only replace the README's picture")
    options = parser.parse_args()
    data = OUTPUT / ("prometheus-failover" if options.readme else "prometheus")
    played = data / "played.json"
    if options.again and not played.exists():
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
            shutil.rmtree(data, ignore_errors=True)
            play = scenario.play_failover if options.readme else scenario.play
            played.write_text(json.dumps(asdict(play(data))))
        ends = json.loads(played.read_text())["ends"]
        with scenario.recorded(data) as stack, drawing.opened(html) as page:
            if options.readme:
                drawing.draw(page, CLUSTER, stack.url, ends["one-dead"], scenario.FAILOVER_MINUTES)
                _README_PICTURE.write_bytes(_first_screen(page))
            else:
                for phase in options.phase or ends:
                    drawing.draw_all(page, stack.url, ends[phase], OUTPUT / phase)
    print(f"wrote {_README_PICTURE if options.readme else OUTPUT}")


def _first_screen(page: Page) -> bytes:
    size = {"width": drawing.WIDTH, "height": _FIRST_SCREEN_ROWS * drawing.ROW_HEIGHT + 8}
    wanted = {"format": "webp", "quality": 80, "clip": {"x": 0, "y": 0, "scale": 1, **size}}
    taken = page.context.new_cdp_session(page).send("Page.captureScreenshot", wanted)
    return base64.b64decode(taken["data"])


if __name__ == "__main__":
    main()
