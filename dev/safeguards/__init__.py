"""Removes the lines that keep data safe, one at a time, to show that tests would notice."""
