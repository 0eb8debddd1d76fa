"""Checks the manifests of `pegel deploy kubernetes`: their pods, and their acceptance."""
