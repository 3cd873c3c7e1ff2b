# Part of tests/run: records which suites have passed with which inputs, so that the full tier can be resumed.

TARGET=$(realpath -m "${CARGO_TARGET_DIR:-target}")
RECORDS=$(realpath -m "${MUCURA_RECORDS:-$TARGET/passed}")
# These suites run no Python and read no page of the manual.
RUST_SUITES=" sim seeds bugs fuzz arm "
# These variables say where things are, or how many tests run at a time. They do not change what is tested.
NEUTRAL_VARIABLES='^MUCURA_(ADVISORY_DB|ARM_RUST|CONSOLE|JS|RECORDS|TEST_DIR|TEST_LOGS|VENV|WORKERS)='
VARIABLES=$(env | grep -E '^(MUCURA_|CARGO_PROFILE_|RUSTFLAGS=|PYTEST_ADDOPTS=)' | grep -vE "$NEUTRAL_VARIABLES" |
    LC_ALL=C sort) || true

# The hash of each suite's inputs when the run began. A suite has none if only a part of it runs.
declare -A inputs=()

# Every file that git does not ignore is an input, unless it is excluded here. Fails outside a git checkout.
hash_inputs() {
    local paths=(.)
    [[ $RUST_SUITES != *" $1 "* ]] || paths+=(':!docs' ':!*.md' ':!*.py')
    git ls-files -z --cached --others --exclude-standard -- "${paths[@]}" >"$scratch/$1.inputs" 2>/dev/null &&
        [[ -s $scratch/$1.inputs ]] || return 1
    {
        # The archive has the names, the contents and the permission to execute, and nothing about this checkout.
        LC_ALL=C sort --zero-terminated --unique "$scratch/$1.inputs" |
            tar --create --null --files-from - --ignore-failed-read --mtime @0 --mode go= --owner 0 --group 0 \
                --numeric-owner 2>/dev/null
        rustc --version
        echo "$VARIABLES"
        # The advisory database changes while the checkout does not.
        [[ $1 != advisories ]] || date --utc +%F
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
    ((${#arguments[@]} == 0)) || return 0
    [[ -n ${inputs[$1]:-} && $(hash_inputs "$1") == "${inputs[$1]}" ]] && mkdir -p "$RECORDS" || return 1
    [[ ! -e $work/exercised ]] || sort --unique "$work/exercised" >"$RECORDS/$1.exercised"
    printf '%s\n' "${inputs[$1]}" "$2 passed on $(date --utc '+%F %R UTC')" >"$RECORDS/$1"
}
