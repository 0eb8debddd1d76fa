"""What is measured beside the load: processor time, the disk's flushes, and the machine."""
