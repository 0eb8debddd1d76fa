"""A real browser for tests of the live page: Chromium, driven by Playwright."""

from __future__ import annotations

import os
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from playwright.async_api import Page

MISSING = "there is no Chromium: install it, or name one in PEGEL_TEST_BROWSER"
# It must not contact anything except the page under test.
FLAGS = [
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
]
# Timeout for waits; only failing tests reach it.
PATIENCE_MS = 120_000


def installed_browser() -> str | None:
    """The path of Chromium, if there is one."""
    named = os.environ.get("PEGEL_TEST_BROWSER", "")
    names = [named] if named else ["chromium", "chromium-browser", "google-chrome"]
    return next(filter(None, map(shutil.which, names)), None)


def find_browser() -> str:
    """The path of Chromium; ends the program if there is none."""
    found = installed_browser()
    if found is None:
        raise SystemExit(MISSING)
    return found


@asynccontextmanager
async def open_page(
    url: str, *, width: int = 1440, height: int = 900, **context: object
) -> AsyncIterator[Page]:
    """Start to load a page. Errors in its scripts fail the test."""
    from playwright.async_api import async_playwright

    program = find_browser()
    errors: list[str] = []
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(
            executable_path=program, args=FLAGS, timeout=PATIENCE_MS
        )
        try:
            opened = await browser.new_context(
                viewport={"width": width, "height": height},
                **context,  # type: ignore[arg-type]
            )
            opened.set_default_timeout(PATIENCE_MS)
            page = await opened.new_page()
            page.on("pageerror", lambda error: errors.append(str(error)))
            await page.goto(url)
            yield page
        finally:
            await browser.close()
    assert not errors, errors
