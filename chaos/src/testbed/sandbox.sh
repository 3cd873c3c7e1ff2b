# Runs a command with a network, mounts and process numbers of its own. When it ends, however that happens, the kernel
# ends its processes and removes its mounts and links. This script removes the rest: one directory, and the cgroups.

# A signal to all processes must not end this script before it has cleaned up.
trap : INT TERM HUP PIPE
TESTBED=$(mktemp --directory "${TMPDIR:-/var/tmp}/mucura-chaos.XXXXXX") || exit 3

# Makes a cgroup with the controller $1 and prints its path, or nothing if this machine has no such cgroups.
make_cgroup() {
    if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
        group=/sys/fs/cgroup/${TESTBED##*/}
        grep -qw "$1" /sys/fs/cgroup/cgroup.subtree_control && mkdir -p "$group" &&
            echo "+$1" >"$group/cgroup.subtree_control" && echo "$group"
    else
        own=$(grep -E "[:,]$1[:,]" /proc/self/cgroup | cut -d: -f3)
        group=/sys/fs/cgroup/$1${own%/}/${TESTBED##*/}
        mkdir "$group" && echo "$group"
    fi 2>/dev/null
}
CPU_CGROUP=$(make_cgroup cpu)
MEMORY_CGROUP=$(make_cgroup memory)
export TESTBED CPU_CGROUP MEMORY_CGROUP

# The inner shell stays as process 1, where it reaps nodes that have ended. What the machine unmounts meanwhile goes here,
# too, if its mounts are shared, as under systemd.
unshare --net --mount --propagation slave --pid --fork --kill-child --mount-proc sh -c '"$@"; exit $?' sh "$@"
status=$?

for group in "$CPU_CGROUP" "$MEMORY_CGROUP"; do
    [ ! -d "$group" ] || find "$group" -depth -type d -delete
done
rm -rf --one-file-system "$TESTBED"
exit $status
