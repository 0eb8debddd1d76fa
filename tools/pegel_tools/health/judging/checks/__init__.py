"""The checks behind a verdict. Each returns problems, with a command that helps."""
