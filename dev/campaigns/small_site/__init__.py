"""One node with default settings, little memory and a small disk, beside faulty clients."""
