"""In Django's tests, a worker's child process gets only databases that were created for them."""

from unittest.mock import Mock

import pytest

from pegel.queues.calls.django_tests import _is_shared_test_database


@pytest.mark.parametrize("vendor", ["postgresql", "mysql"])
@pytest.mark.parametrize(
    ("name", "name_for_tests", "is_shared"),
    [
        ("test_shop", None, True),
        ("shop", None, False),
        ("scratch", "scratch", True),
        ("shop", "scratch", False),
        ("test_results", "scratch", False),
    ],
)
def test_the_real_database_of_a_server_is_never_shared(vendor, name, name_for_tests, is_shared):
    settings = {"NAME": name, "TEST": {"NAME": name_for_tests}}
    assert _is_shared_test_database(Mock(vendor=vendor, settings_dict=settings)) is is_shared
