"""Runs Pegel on the emulated processor of a Raspberry Pi 3 or 4."""
