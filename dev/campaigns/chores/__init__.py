"""A steady producer beside each chore of an operator, on slow and half-full disks."""
