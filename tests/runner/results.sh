# Part of tests/run: counts the results of the suites and prints the summary.

# So many lines about failed and skipped tests are repeated in the summary.
REASONS_MAX=25

passed=0
failed=0
skipped=0
failed_suites=()
suites_not_run=()
suite_times=()

run_suite() {
    local suite=$1 start=$SECONDS result=passed failed_before=$failed
    shift
    echo "=== $suite"
    "suite_${suite//-/_}" "$@" || result=failed
    if [[ $result == failed ]] || ((failed > failed_before)); then
        result=failed
        failed_suites+=("$suite")
        # A suite that did not build, or found nothing to run, has counted no failure yet.
        ((failed > failed_before)) || failed=$((failed + 1))
    fi
    local seconds=$((SECONDS - start))
    echo "=== $suite $result in $seconds s"
    suite_times+=("$(printf '%-10s %3d:%02d  %s' "$suite" $((seconds / 60)) $((seconds % 60)) $result)")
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
    local output=$scratch/output status=0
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

print_summary() {
    printf '%s\n' "${suite_times[@]}"
    if [[ -s $scratch/reasons ]]; then
        awk '!seen[$0]++' "$scratch/reasons" | cut -c1-300 | tail -n $REASONS_MAX
    fi
    ((${#failed_suites[@]} == 0)) || echo "failed: ${failed_suites[*]}"
    ((${#suites_not_run[@]} == 0)) || echo "not run: ${suites_not_run[*]} (--keep-going runs them)"
    local totals="$passed passed, $failed failed"
    ((skipped == 0)) || totals+=", $skipped skipped"
    echo "$totals"
    ((failed == 0))
}
