# Part of tests/run: runs the suites, counts their results and prints the summary.
#
# Each suite runs in a subshell and has its own folder, $work. It leaves its totals there.

# So many lines about failed and skipped tests are repeated in the summary.
REASONS_MAX=25

# Runs a suite, and leaves its totals and its line of the summary in its folder.
run_suite() (
    suite=$1 work=$scratch/$1 start=$SECONDS result=passed
    passed=0 failed=0 skipped=0 preparation_s=0
    shift
    mkdir -p "$work"
    echo "=== $suite"
    forget_pass "$suite"
    "suite_${suite//-/_}" "$@" || result=failed
    if [[ $result == failed ]] || ((failed)); then
        result=failed
        # A suite that did not build, or found nothing to run, has counted no failure yet.
        ((failed)) || failed=1
        echo "$suite" >>"$scratch/failed"
    elif ((skipped)); then
        result="passed, but skipped $skipped"
    elif ! record_pass "$suite" "$passed"; then
        result="passed, but is not recorded: its inputs changed meanwhile, or git cannot list them"
    fi
    seconds=$((SECONDS - start - preparation_s))
    echo "=== $suite took $seconds s: $result"
    note_time "$suite" $seconds "$result"
    echo "$passed $failed $skipped" >>"$scratch/totals"
)

# Runs suites at the same time. Every line of output begins with the name of its suite.
run_side_by_side() {
    local suite background=()
    side_by_side=true
    for suite in "$@"; do
        (
            # Bash makes background commands ignore Ctrl-C, and the programs under test would inherit that.
            trap - INT QUIT
            run_suite "$suite" 2>&1 | sed --unbuffered "s/^/$(printf '%-6s' "$suite")| /"
        ) &
        background+=($!)
        echo $! >"$scratch/$suite.pid"
    done
    wait "${background[@]}"
    side_by_side=false
}

# Waits for the end of a suite that runs beside this one. The wait does not count as the time of this suite.
wait_for_suite() {
    local start=$SECONDS
    if $side_by_side && [[ -s $scratch/$1.pid ]]; then tail --pid "$(<"$scratch/$1.pid")" --follow /dev/null; fi
    preparation_s=$((preparation_s + SECONDS - start))
}

# Runs a preparation that suites share, such as the build, unless another suite has run it or is running it.
# Its time has a line of its own in the summary, and does not count as that of the suite.
once() {
    local name=$1 start=$SECONDS lock status=0 result=done
    shift
    exec {lock}>"$scratch/$name.lock"
    flock "$lock"
    if [[ ! -e $scratch/$name.status ]]; then
        local began=$SECONDS
        "$@" || { status=$? result=failed; }
        echo $status >"$scratch/$name.status"
        note_time "$name" $((SECONDS - began)) $result
    fi
    flock --unlock "$lock"
    exec {lock}>&-
    preparation_s=$((preparation_s + SECONDS - start))
    return "$(<"$scratch/$name.status")"
}

note_time() {
    printf '%-14s %3d:%02d  %s\n' "$1" $(($2 / 60)) $(($2 % 60)) "${3:-}" >>"$scratch/times"
}

# Runs a command that passes or fails as a whole.
check() {
    if "$@"; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
        echo "FAILED $*" >>"$scratch/reasons"
        return 1
    fi
}

# Counts one test that cannot run on this machine, for the given reason.
skip() {
    echo "SKIPPED $1" | tee -a "$scratch/reasons"
    add_skipped 1
}

add_skipped() {
    if $strict; then failed=$((failed + $1)); else skipped=$((skipped + $1)); fi
}

# Runs a test runner and adds up the totals in its closing lines. Returns the runner's exit status.
count() {
    local output=$work/output status=0
    "$@" 2>&1 | tee "$output" || status=$?
    passed=$((passed + $(total_of passed "$output")))
    failed=$((failed + $(total_of '(failed|errors?)' "$output")))
    add_skipped "$(total_of skipped "$output")"
    {
        ((status == 0)) || grep --no-group-separator -A 1 'panicked at' "$output"
        grep -E '^(E  |FAILED |ERROR |SKIPPED |replay with: )' "$output"
    } >>"$scratch/reasons" || true
    return $status
}

total_of() {
    { grep -E '^(test result:|=+ .* in |[0-9]+ [a-z]+.* in [0-9])' "$2" || true; } |
        { grep -oE "[0-9]+ $1\b" || true; } | awk '{ sum += $1 } END { print sum + 0 }'
}

has_failed() {
    [[ -s $scratch/failed ]]
}

print_summary() {
    local passed failed skipped
    note_time total $SECONDS
    cat "$scratch/times"
    if [[ -s $scratch/reasons ]]; then
        sed -n 's/^SKIPPED .* - \(Skipped: \)\?//p' "$scratch/reasons" | sort | uniq --count |
            sed -E 's/^ *([0-9]+) /SKIPPED \1 of the tests above: /'
        awk '!/^SKIPPED .* - / && !seen[$0]++' "$scratch/reasons" | cut -c1-300 | tail -n $REASONS_MAX
    fi
    ((${#suites_unchanged[@]} == 0)) ||
        echo "skipped, because they have passed with the same inputs: ${suites_unchanged[*]} (--rerun runs them)"
    [[ ! -s $scratch/gate.left ]] || echo "changed, but left to the full tier: $(paste --serial --delimiters ' ' "$scratch/gate.left")"
    ! has_failed || echo "failed: $(paste --serial --delimiters ' ' "$scratch/failed")"
    ((${#suites_not_run[@]} == 0)) || echo "not run: ${suites_not_run[*]} (--keep-going runs them)"
    touch "$scratch/totals"
    read -r passed failed skipped < <(awk '{ p += $1; f += $2; s += $3 } END { print p + 0, f + 0, s + 0 }' \
        "$scratch/totals")
    local totals="$passed passed, $failed failed"
    ((skipped == 0)) || totals+=", $skipped skipped"
    echo "$totals"
    ((failed == 0))
}
