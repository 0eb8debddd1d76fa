"""Client libraries, each called as its users would: a module has a function for each task."""
