"""The live page, as a node sees it: routes for browsers on its HTTP listener."""

from __future__ import annotations

from pegel_broker.addons.page.routes import new_page
from pegel_broker.extension.addon import AddOn

PAGE = AddOn(page=new_page)
