"""Common code of consumer and share groups, in which the coordinator assigns the partitions."""
