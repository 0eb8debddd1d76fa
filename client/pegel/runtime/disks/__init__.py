"""The disk interface, and what its users need for disks that are slow, full or hung."""
