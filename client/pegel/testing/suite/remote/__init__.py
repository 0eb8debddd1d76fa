"""The fixture for tests in other languages, over HTTP."""
