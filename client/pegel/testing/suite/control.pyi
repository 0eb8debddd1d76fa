# Type checkers cannot follow an entry point.
from pegel_addons.fixture.suite.control import Request

__all__ = ["Request"]
