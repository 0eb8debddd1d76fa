# Type checkers cannot tell which add-on is installed.
from pegel_addons.fixture.suite.control import Request

__all__ = ["Request"]
