#!/bin/sh
# Installs or upgrades Pegel on this host, and starts it: run it as root. It may be run again.
# PYTHON=python3.12 chooses another Python than the system's. See also: sh install.sh --help
exec "${PYTHON:-python3}" "$(dirname "$0")/install.py" "$@"
