"""The version of this release. The build backend reads it from here too."""

# "0.2.0" in the commit that is released, "0.3.0.dev0" from the next one on.
NUMBER = "0.10.0.dev0"
