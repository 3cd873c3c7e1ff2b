# What stands in for systemd on a machine of the testbed. DIR is the machine's directory, ENGINE its metadata engine,
# and TRANSPORT its transport for shards.

STATE=$DIR/fault
CPU=${CPU_CGROUP:+$CPU_CGROUP/${DIR##*/}}
MEMORY=${MEMORY_CGROUP:+$MEMORY_CGROUP/${DIR##*/}}

node_pid() { cat "$DIR/pid" 2>/dev/null; }
node_log() { cat "$DIR/log" 2>/dev/null; }
stop_node() { end_node TERM; }
kill_node() { end_node KILL; }

start_node() {
    # Earlier releases reject the variables of settings that they do not have.
    example=$("$DIR/mucura" serve --print-example-config) || true
    (
        case $example in *redb*) export MUCURA_METADATA_ENGINE="$ENGINE" ;; esac
        case $example in *shard_transport*) export MUCURA_MESH_SHARD_TRANSPORT="$TRANSPORT" ;; esac
        for group in "$CPU" "$MEMORY"; do
            [ -z "$group" ] || echo 0 >"$group/cgroup.procs"
        done
        export MUCURA_BOOT_ID="$(cat "$DIR/boot")"
        if [ -e "$DIR/clock" ]; then
            export FAKETIME_TIMESTAMP_FILE="$DIR/clock" FAKETIME_CACHE_DURATION=1 FAKETIME_DONT_FAKE_MONOTONIC=1
            export LD_PRELOAD="$(ls /usr/lib/*/faketime/libfaketimeMT.so.1 | head -n 1)"
        fi
        exec setsid "$DIR/mucura" serve --config "$DIR/system/node/mucura.toml"
    ) >>"$DIR/log" 2>&1 &
    echo $! >"$DIR/pid"
}

end_node() {
    if is_running; then kill -"$1" "$(node_pid)" || true; fi
    while is_running; do sleep 0.05; done
    rm -f "$DIR/pid"
}

# A node tells a power cut from a crash by the new boot id.
boot() { cat /proc/sys/kernel/random/uuid >"$DIR/boot"; }

# Puts the wall clock of the node $1 seconds ahead. The number needs its sign.
set_clock() { echo "$1" >"$DIR/clock.new" && mv "$DIR/clock.new" "$DIR/clock"; }

# Gives the node $1 percent of a core.
limit_cpu() {
    if [ -e "$CPU/cpu.max" ]; then echo "${1}000 100000" >"$CPU/cpu.max"; else echo "${1}000" >"$CPU/cpu.cfs_quota_us"; fi
}

# Gives the node $1 KiB, the cache of its files included.
limit_memory() {
    if [ -e "$MEMORY/memory.max" ]; then echo "${1}K" >"$MEMORY/memory.max"; else echo "${1}K" >"$MEMORY/memory.limit_in_bytes"; fi
}

# These print how often the node has run into its limit.
cpu_limit_hits() { sed -n 's/^nr_throttled //p' "$CPU/cpu.stat"; }
memory_limit_hits() { sed -n 's/^max //p' "$MEMORY/memory.events" 2>/dev/null || cat "$MEMORY/memory.failcnt"; }

usual_limits() {
    if [ -n "$CPU" ]; then mkdir -p "$CPU" && limit_cpu 100; fi
    if [ -n "$MEMORY" ]; then mkdir -p "$MEMORY" && limit_memory 2097152; fi
}

# Serves the image of disk1 as filtered/disk. Reads fail while the file read-errors exists, and the file rate holds its bit/s.
filter_disk() {
    mkdir "$DIR/filtered"
    echo 100G >"$DIR/rate"
    nbdfuse --pidfile "$DIR/filter.pid" "$DIR/filtered/disk" --command nbdkit --single --filter=error --filter=rate \
        file "$DIR/disk1.img" error-pread-rate=100% error-pread-file="$DIR/read-errors" rate=100G rate-file="$DIR/rate" \
        >"$DIR/filter.log" 2>&1 &
    until [ -s "$DIR/filter.pid" ]; do
        kill -0 $! || { cat "$DIR/filter.log" >&2; return 1; }
        sleep 0.05
    done
}
