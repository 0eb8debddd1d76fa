"""The cluster that all test processes share: how they find it, and take turns in breaking it."""
