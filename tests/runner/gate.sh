# Part of tests/run: the gate. gate.py selects its suites and tests by the rules in gate.toml.

plan_gate() {
    local base chosen
    command -v git >/dev/null || usage_error "the gate needs git"
    if [[ -z $since ]]; then
        since=$(git rev-parse --quiet --verify origin/main) || usage_error "name a commit with --since, as there is no origin/main"
    fi
    base=$(git merge-base "$since" HEAD 2>/dev/null) || usage_error "--since $since names no commit of this history"
    env --chdir tests python3 -B -m runner.gate "$base" "$scratch"
    mapfile -t chosen <"$scratch/gate.suites"
    add_suites "${chosen[@]}"
}

suite_few_seeds() {
    build && simulate --seeds 6..46
}

# The seeds are fixed, so that the gate judges the change. The full tier plays new ones.
suite_short_collaboration() {
    suite_collaboration --minutes 5 --first-seed 0 --shrink-minutes 2
}

# The tests that the gate has selected. Only their files are recorded, because the selection differs from run to run.
suite_selected() {
    local tests together=0 alone=0
    mapfile -t tests <"$scratch/gate.tests" && prepare_full_tier || return 1
    # The build of a release would starve the nodes of a test beside it.
    if [[ ${tests[*]} == *compat/test_upgrade* ]]; then
        once old-release env --chdir tests "$PYTHON" -c 'from harness import releases; releases.old_programs()' || return 1
    fi
    pytest_side_by_side -m "not alone and not drill and $(<"$scratch/gate.markers")" "${tests[@]}" || together=$?
    pytest -m "(alone or drill) and not packaged" "${tests[@]}" || alone=$?
    # A changed file need not have any slow test.
    [[ $together$alone =~ ^[0$NO_TESTS]{2}$ ]]
}
