"""Explains partitions, groups and events in sentences, as ``pegel explain`` prints them."""
