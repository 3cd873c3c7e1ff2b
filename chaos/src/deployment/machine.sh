# The functions that faults use on every machine. STATE names a directory of the drill's own. The testbed or the
# inventory defines start_node, stop_node, kill_node, node_pid and node_log.

is_running() {
    pid=$(node_pid) && [ "${pid:-0}" != 0 ] && [ -e "/proc/$pid" ]
}

# Calls a function while no other shell of a drill does. Processes that it starts do not inherit the lock.
locked() {
    flock --close --wait 150 "$STATE/lock" sh -ec '. "$0"; "$@"' "$STATE/functions" "$@"
}

# Installs the fault $1 by the script $2, but first sets the timer that runs the script $3 after $4 seconds of silence.
install_fault() {
    if grep -qsx "$1" "$STATE/cancelled"; then return 1; fi
    (set -C && printf '%s\n' "$3" >"$STATE/undo")
    setsid sh -c '. "$0"; dead_man "$1"' "$STATE/functions" "$4" >/dev/null 2>&1 &
    eval "$2"
}

# Prints "undone" if there was a fault. If the fault $1 is still on its way here, it will not be installed.
undo_fault() {
    [ $# = 0 ] || echo "$1" >"$STATE/cancelled"
    [ -e "$STATE/undo" ] || return 0
    . "$STATE/undo" >&2
    rm "$STATE/undo"
    echo undone
}

# Undoes the fault once the drill has not touched its file for $1 seconds, and tries again if that fails.
dead_man() {
    while touched=$(stat --format=%Y "$STATE/undo"); do
        [ $(($(date +%s) - touched)) -le "$1" ] || locked undo_fault || sleep "$1"
        sleep 1
    done
}

# Gives the site to the drill $1 for $2 seconds, unless another drill has it. Two at once could take its majority.
lease() {
    mkdir -p "$STATE"
    exec 9<>"$STATE/lease"
    flock --wait 10 9
    if read -r holder until <&9 && [ "$holder" != "$1" ] && [ "$until" -gt "$(date +%s)" ]; then
        echo "another drill is being held on this site" >&2
        return 1
    fi
    echo "$1 $(($(date +%s) + $2))" >"$STATE/lease"
}
