"""Simulates a whole cluster: real node and client code, with simulated time, network and disks."""
