# Part of tests/run: records which suites have passed with which inputs, so that the full tier can be resumed.

TARGET=$(realpath -m "${CARGO_TARGET_DIR:-target}")
RECORDS=$(realpath -m "${MUCURA_RECORDS:-$TARGET/passed}")
# These variables say where things are, or how many tests run at a time. They do not change what is tested.
NEUTRAL_VARIABLES='^MUCURA_(ADVISORY_DB|ARM_RUST|CONSOLE|JS|RECORDS|TEST_DIR|TEST_LOGS|VENV|WORKERS)='
VARIABLES=$(env | grep -E '^(MUCURA_|CARGO_PROFILE_|RUSTFLAGS=|PYTEST_ADDOPTS=)' | grep -vE "$NEUTRAL_VARIABLES" |
    LC_ALL=C sort) || true

# The hash of each suite's inputs when the run began. A suite has none if only a part of it runs.
declare -A inputs=()

# Prints the inputs of a suite as pathspecs of git, one on each line. `programs` stands for what all Python tests share.
inputs_of() {
    local build=(Cargo.toml Cargo.lock .cargo tests/run tests/runner/{results,suites}.sh 'tests/runner/*-wrapper' ':!*.md')
    local crates=(node cluster-tools chaos) without_tests=':(exclude,glob)node/*/tests/**'
    local simulation=(node ':!node/'{admin-api,console,dav,files,import,manual,s3,server,server-http} tests/{sim,regressions})
    case $1 in
        repo) set -- . ;;
        lint) set -- . ':!docs' ':!*.md' ;;
        advisories) set -- Cargo.lock .cargo ;;
        unit) set -- "${build[@]}" "${crates[@]}" deploy tests/runner/rust_tests.py \
            tests/{Cargo.toml,fuzz,log-check,recorded,regressions,sim,speed/Cargo.toml,speed/src,src,tests} ;;
        sim | bugs) set -- "${build[@]}" "${simulation[@]}" "$without_tests" ;;
        seeds | few-seeds) set -- "${build[@]}" "${simulation[@]}" ;;
        fuzz) set -- "${build[@]}" node/{access,grid,identity,metadata,outbound,runtime,s3-wire,types} tests/fuzz "$without_tests" ;;
        arm) set -- "${build[@]}" "${crates[@]}" deploy/package ':!node/console/web' ;;
        packages | packaged-programs) inputs_of programs && set -- deploy ;;
        *) set -- "${build[@]}" "${crates[@]}" tests "$without_tests" ':!*.py' \
            ':!tests/'{fuzz,log-check,tests,ruff.toml,'runner/gate.*'} ;;
    esac
    printf '%s\n' "$@"
}

# Fails outside a git checkout.
hash_inputs() {
    local paths
    mapfile -t paths < <(inputs_of "$1")
    git rev-parse --git-dir &>/dev/null || return 1
    {
        # The archive has the names, the contents and the permission to execute, and nothing about this checkout.
        git ls-files -z --cached --others --exclude-standard -- "${paths[@]}" | LC_ALL=C sort --zero-terminated --unique |
            tar --create --null --files-from - --ignore-failed-read --mtime @0 --mode go= --owner 0 --group 0 \
                --numeric-owner 2>/dev/null
        rustc --version
        echo "$VARIABLES"
        case $1 in
            # The advisory database changes while the checkout does not.
            advisories) date --utc +%F ;;
            packaged-programs) package_build_command ;;
            repo | lint | unit | sim | bugs | seeds | few-seeds | fuzz | arm | programs) ;;
            *) env --chdir tests python3 -B -m runner.inputs "${REPOSITORY_TESTS[@]}" ;;
        esac
    } | sha256sum | cut -c1-64
}

has_passed() {
    [[ -n ${inputs[$1]:-} && -e $RECORDS/$1 && $(head -n 1 "$RECORDS/$1") == "${inputs[$1]}" ]]
}

describe_pass() {
    tail -n 1 "$RECORDS/$1"
}

# A run that fails or is interrupted must not leave an earlier pass in force.
forget_pass() {
    [[ -z ${inputs[$1]:-} ]] || rm -f "$RECORDS/$1" "$RECORDS/$1.exercised"
}

# Fails if the whole suite has run, but cannot be recorded.
record_pass() {
    ((${#arguments[@]} == 0)) && [[ $1 != selected ]] || return 0
    [[ -n ${inputs[$1]:-} && $(hash_inputs "$1") == "${inputs[$1]}" ]] && mkdir -p "$RECORDS" || return 1
    [[ ! -e $work/exercised ]] || sort --unique "$work/exercised" >"$RECORDS/$1.exercised"
    printf '%s\n' "${inputs[$1]}" "$2 passed on $(date --utc '+%F %R UTC')" >"$RECORDS/$1"
}

# Runs pytest with the plugin file_records.py. $1 names the programs under test, and the rest is the command.
with_file_records() {
    local programs=$1 status=0 options=()
    local folder=$RECORDS/files/${inputs[$programs]:-}
    shift
    rm -f "$work/resumed"
    if [[ $suite != repo && $(hash_inputs "$programs") == "${inputs[$programs]:-none}" ]]; then
        options=("--records=$folder")
        if $resume; then options+=("--resume=$work/resumed"); fi
    fi
    "$@" "${options[@]}" || status=$?
    if ((${#options[@]})) && [[ $(hash_inputs "$programs") != "${inputs[$programs]}" ]]; then rm -rf "$folder"; fi
    if [[ -s $work/resumed ]]; then
        echo "files skipped, because they have passed with the same inputs: $(sort --unique "$work/resumed" | wc --lines)"
        ((status != NO_TESTS)) || status=0
    fi
    return $status
}
