#!/bin/sh
# Lock the development tools to their newest versions, in dev/constraints.txt.
set -eu
cd "$(dirname "$0")/.."
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"${PYTHON:-python3}" -m venv "$folder"
"$folder/bin/python" -m pip install --quiet --upgrade 'pip>=25.1'
PEGEL_COMPILE=0 "$folder/bin/python" -m pip install --quiet --editable . --group dev
{ echo '# Written by dev/lock.sh.'; "$folder/bin/python" -m pip freeze --exclude-editable; } > dev/constraints.txt
