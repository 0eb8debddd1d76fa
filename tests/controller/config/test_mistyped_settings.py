"""A typo in a broker's setting is refused, but the setting of a plug-in is not."""

import pytest

from pegel_controller.config import validate_broker_configs
from pegel_controller.config.keys import InvalidConfigError


@pytest.mark.parametrize("name", ["write.cacheing", "write.cache", "log.write.caching"])
def test_a_near_miss_is_refused(name):
    with pytest.raises(InvalidConfigError, match=r"did you mean write\.caching"):
        validate_broker_configs({name: "false"})


@pytest.mark.parametrize(
    "name", ["audit.reporter.topic", "cruise.control.metrics.topic", "opa.authorizer.url"]
)
def test_a_setting_of_a_plug_in_is_accepted(name):
    assert validate_broker_configs({name: "audit"}) is None


def test_an_empty_value_is_called_so():
    with pytest.raises(InvalidConfigError, match=r"write\.caching cannot be empty: write true"):
        validate_broker_configs({"write.caching": ""})
