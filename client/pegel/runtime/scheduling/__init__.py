"""Shares one event loop fairly: timers, time limits, and long work in short steps."""
