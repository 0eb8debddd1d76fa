"""A test or the nightly tier runs each campaign that CI has the programs for."""

import pytest

from dev.tools import TOOLS
from tests.repository.sources import ROOT

FOLDER = ROOT / "dev" / "campaigns"
NIGHTLY = TOOLS["test-campaigns"]
RUN_BY_TESTS = {
    "aged": "system/campaigns/test_aged.py",
    "bit_flips": "system/campaigns/test_bit_flips.py",
    "crash_points": "system/campaigns/test_crash_points.py",
    "exactly_once": "system/campaigns/test_exactly_once.py",
    "jobs": "system/campaigns/test_jobs.py",
    "mirror.verdicts": "tools/addons/mirror/test_campaign.py",
    "schema_changes": "tools/addons/registry/test_sameness.py",
    "shared_state": "system/campaigns/test_shared_state.py",
    "shop": "client/testing/suite/test_applications.py",
    "sinks": "system/campaigns/test_sinks.py",
}
# These need programs that CI does not have.
BY_HAND = ("kubernetes.api_server", "programs.engines")
STARTED_BY_CAMPAIGNS = {
    "exactly_once.loops",
    "ordinary_life.consumer",
    "sinks.loops",
}


def test_each_campaign_is_scheduled():
    programs = {
        ".".join(file.relative_to(FOLDER).with_suffix("").parts).removesuffix(".__main__")
        for file in FOLDER.rglob("*.py")
        if file.stem == "__main__" or '__name__ == "__main__"' in file.read_text()
    }
    nightly = [step.split()[0].removeprefix("dev.campaigns.") for step in NIGHTLY.steps]
    assert programs == {*nightly, *RUN_BY_TESTS, *STARTED_BY_CAMPAIGNS, *BY_HAND}


@pytest.mark.parametrize("campaign", RUN_BY_TESTS)
def test_the_named_test_uses_its_campaign(campaign):
    source = (ROOT / "tests" / RUN_BY_TESTS[campaign]).read_text()
    assert f"dev.campaigns.{campaign}" in source.replace(" import ", ".")
