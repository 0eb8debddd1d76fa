"""Share groups (KIP-932): members, and the partitions that they work on together."""
