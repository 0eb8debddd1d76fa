"""A topic as a work queue: a member of a share group (KIP-932)."""
