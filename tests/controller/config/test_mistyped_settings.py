"""A typo in a broker's setting is refused, but the setting of a plug-in is not."""

import pytest

from pegel_controller.config import validate_broker_configs
from pegel_controller.config.keys import InvalidConfigError


@pytest.mark.parametrize("name", ["write.cacheing", "log.write.caching"])
def test_a_near_miss_is_refused(name):
    with pytest.raises(InvalidConfigError, match=r"did you mean write\.caching"):
        validate_broker_configs({name: "false"})


def test_a_setting_of_a_plug_in_is_accepted():
    assert validate_broker_configs({"audit.reporter.topic": "audit"}) is None
