"""Tests a wheel before it is released: ``make release-gate``."""
