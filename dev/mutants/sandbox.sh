#!/bin/sh
# Usage: sandbox.sh RESULTS PYTHON ARGUMENT...
# A mutant may delete the wrong folder or signal the wrong process. So the command runs as nobody,
# on a copy of the project, with its own processes, network and /tmp. Only what it writes to
# /tmp/results is kept, in the folder RESULTS.
set -eu
if [ $$ != 1 ]; then
    exec unshare --mount --net --pid --mount-proc --kill-child sh "$0" "$@"
fi
project=$(cd "$(dirname "$0")/../.." && pwd)
python=$("$2" -c 'import sys; print(sys.base_prefix)')
install -d -o nobody "$1"

# The new /tmp is prepared elsewhere, because the project may be in the old one.
scratch=/dev/shm
mount -t tmpfs -o size=4g tmpfs $scratch
mkdir $scratch/results $scratch/project $scratch/project/.venv $scratch/home $scratch/python
tar -C "$project" --exclude './.*_cache' --exclude ./.venv --exclude ./.mutants -c . | tar -C $scratch/project -x
chown -R nobody $scratch/project $scratch/home
mount --bind "$1" $scratch/results
mount --bind -o ro "$project/.venv" $scratch/project/.venv
mount --rbind "$python" $scratch/python
mount --rbind $scratch /tmp

# Root's home is closed to other users, but Python may be in it, as with pyenv and uv. So an empty
# folder covers the home, and gets only Python.
mount -t tmpfs -o mode=755 tmpfs ~root
mkdir -p "$python"
mount --rbind /tmp/python "$python"

# The copy takes the place of the project, where the editable installation looks for it.
mkdir -p "$project"
mount --rbind /tmp/project "$project"
mount -t tmpfs -o size=2g tmpfs /dev/shm
mount -o remount,bind,ro /
ip link set lo up
cd "$project"
shift

# This shell stays, to reap orphans.
HOME=/tmp/home TMPDIR=/tmp prlimit --data=4000000000 --core=0 \
    setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups --no-new-privs "$@" || exit
