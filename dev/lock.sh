#!/bin/sh
# Lock the versions of everything in .venv, for all systems and Pythons, in dev/constraints.txt.
# Locked versions stay if they still fit. Options go to `uv pip compile`: --upgrade takes the newest.
set -eu
cd "$(dirname "$0")/.."

PYTHONS='3.11 3.12 3.13 3.14 3.15'
# From this version on, pip chooses freely, because the locked versions have no wheels for it.
FIRST_UNLOCKED=3.16
SYSTEMS='x86_64-manylinux_2_28 aarch64-manylinux_2_28 x86_64-apple-darwin aarch64-apple-darwin'

folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"${PYTHON:-python3}" -m venv "$folder"
"$folder/bin/python" -m pip install --quiet --only-binary :all: uv
resolve() {
    "$folder/bin/uv" pip compile --quiet --python "$folder/bin/python" --no-header --no-annotate \
        pyproject.toml "$@" > /dev/null
}

cp dev/constraints.txt "$folder/resolved.txt"
resolve --universal --python-version "${PYTHONS%% *}" --group dev --group wheels \
    --output-file "$folder/resolved.txt" "$@"
# Unlike python_full_version, python_version also matches release candidates.
{
    echo '# Written by dev/lock.sh.'
    sed -E -e "s/python_full_version ([<>=!]+) '(3\.[0-9]+)(\.\*)?'/python_version \1 '\2'/g" \
        -e "s/ ; (.*)/ ; (\1) and/" -e "/ ; /! s/$/ ;/" \
        -e "s/$/ python_version < '$FIRST_UNLOCKED'/" "$folder/resolved.txt"
} > "$folder/constraints.txt"

# `make demo` and `make test` must not need a compiler.
for python in $PYTHONS; do
    # For Python 3.15, google-re2 has no wheels for an earlier macOS.
    case $python in 3.1[1-4]) macos=13.0 ;; *) macos=15.0 ;; esac
    for system in $SYSTEMS; do
        echo "checking the wheels for Python $python on $system"
        MACOSX_DEPLOYMENT_TARGET=$macos resolve --group test --only-binary :all: \
            --constraints "$folder/constraints.txt" --python-version "$python" --python-platform "$system"
    done
done
cp "$folder/constraints.txt" dev/constraints.txt
