"""Ordinary events with ordinary clients, compared with an earlier release."""
