"""The client's recipes can be run twice, and in a group the second run repeats no record."""

from __future__ import annotations

import re

import pytest

import pegel
from dev.support.manual import PAGES
from dev.support.page_steps import Save, steps
from dev.support.processes import PATIENT
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.ci, pytest.mark.process]


def test_each_recipe_runs_twice(monkeypatch):
    page = (PAGES / "guides" / "python-client.md").read_text()
    recipes = [step for step in steps(page) if isinstance(step, Save)]
    leave, positions = pegel.Consumer.__exit__, {}

    def note_positions(consumer, *error):
        positions.update({tp: consumer.position(tp) for tp in consumer.assignment})
        leave(consumer, *error)

    monkeypatch.setattr(pegel.Consumer, "__exit__", note_positions)
    checked = 0
    with (
        LocalCluster(brokers=1, settings=PATIENT) as cluster,
        pegel.Client(cluster.bootstrap) as it,
    ):
        for recipe in recipes:
            code = recipe.text.replace("localhost:9092", cluster.bootstrap)
            group = re.search(r'group="(\w+)"', code)
            for _ in range(2):
                positions.clear()
                exec(code, {})
                if group:
                    committed = it.admin.group_offsets(group[1])
                    read = {tp: offset for tp, offset in positions.items() if offset}
                    assert read, recipe.line
                    assert {tp: committed[tp].offset for tp in read} == read, recipe.line
            checked += bool(group)
    assert checked >= 3
