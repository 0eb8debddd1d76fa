"""The picture of the live page in the README: ``make tool NAME=page-picture``.

A real cluster under load, some seconds after one of its brokers was killed. The link to the page's
other language needs a Chinese font, such as Debian's ``fonts-wqy-microhei``.
"""

from __future__ import annotations

import argparse
import base64
import sys
import time
from pathlib import Path
from threading import Event, Thread

from dev.support.browser import FLAGS, find_browser
from pegel import Client
from pegel.testing import LocalCluster

TARGET = Path(__file__).resolve().parents[2] / "docs/images/live-page.webp"
TOPICS = {"orders": 2, "payments": 1}
WIDTH, HEIGHT = 1280, 850
# Browsers write smaller pictures than any library that we have.
_SMALLER = """async (png) => {
  const image = new Image();
  image.src = `data:image/png;base64,${png}`;
  await image.decode();
  const canvas = document.createElement("canvas");
  [canvas.width, canvas.height] = [image.width, image.height];
  canvas.getContext("2d").drawImage(image, 0, 0);
  return canvas.toDataURL("image/webp", 0.82).split(",")[1];
}"""


def _write(client: Client, stopped: Event) -> None:
    number = 0
    while not stopped.wait(0.05):
        for topic in TOPICS:
            number += 1
            client.send_many(topic, [b"%d" % number] * 9, keys=[b"%d" % n for n in range(9)])


def main() -> None:
    argparse.ArgumentParser(description=__doc__).parse_args()
    from playwright.sync_api import sync_playwright

    patient = {"replica.lag.time.max.ms": "30000"}
    with LocalCluster(settings=patient) as cluster, Client(cluster.bootstrap) as client:
        for topic, partitions in TOPICS.items():
            client.create_topic(topic, partitions=partitions, replication=3)
        stopped = Event()
        writer = Thread(target=_write, args=(client, stopped))
        writer.start()
        with sync_playwright() as playwright:
            browser = playwright.chromium.launch(executable_path=find_browser(), args=FLAGS)
            page = browser.new_page(
                viewport={"width": WIDTH, "height": HEIGHT}, locale="en", color_scheme="light"
            )
            page.goto(cluster.page)
            page.locator(".gauge").nth(2).wait_for()
            time.sleep(20)
            cluster.kill(cluster.leader_of("orders", 0))
            page.locator(".broker.gone").wait_for()
            time.sleep(8)
            # A check that the kill has interrupted is reported until its next turn.
            page.get_by_text("Could not check").first.wait_for(state="hidden")
            taken = base64.b64encode(page.screenshot()).decode()
            blank = browser.new_page()
            TARGET.write_bytes(base64.b64decode(blank.evaluate(_SMALLER, taken)))
            browser.close()
        stopped.set()
        writer.join()
    sys.stdout.write(f"wrote {TARGET}: {TARGET.stat().st_size:,} bytes\n")


if __name__ == "__main__":
    main()
