"""The ways to call a worker's handler: in the event loop, on a thread, or in a child process."""
