# Part of tests/run: one function for each suite. `set -e` has no effect in them, because their caller tests
# their status. A failure that `check` or `count` has counted fails the suite whatever it returns.

# All suites share this one build, so that nothing is compiled twice.
BUILD=(--locked --profile checked --workspace --features planted-bugs --all-targets)
# Without the planted bugs, like the code that is shipped.
CLIPPY=(cargo clippy --locked --profile checked --workspace --all-targets -- -D warnings)
TARGET=$(realpath -m "${CARGO_TARGET_DIR:-target}")
# How many test programs, or files of Python tests, run at a time.
WORKERS=${MUCURA_WORKERS:-2}
SIMULATION_LIMIT_S=1800
# The status of pytest when it has found no test to run.
NO_TESTS=5
# These make the compiler record coverage and comparisons for libFuzzer.
FUZZER_FLAGS="-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4 \
-Cllvm-args=-sanitizer-coverage-inline-8bit-counters -Cllvm-args=-sanitizer-coverage-pc-table \
-Cllvm-args=-sanitizer-coverage-trace-compares -Ccodegen-units=1"

# The default tier.

suite_unit() {
    build || return 1
    PROPTEST_RNG_SEED=${MUCURA_SEED:-1} RUST_BACKTRACE=0 TMPDIR=$scratch \
        count python3 tests/runner/rust_tests.py "$WORKERS" "$scratch/build.json" "$@"
}

suite_sites() {
    install_python && install_provider && install_web_tools && build && pytest_side_by_side -m "not full" "$@"
}

suite_sim() {
    build || return 1
    if (($#)); then simulate "$@"; else simulate && simulate --sites && simulate --moves; fi
}

suite_lint() {
    install_python || return 1
    check "$PYTHON" -m ruff check --config tests/ruff.toml --no-cache .
    check "$PYTHON" -m ruff format --config tests/ruff.toml --no-cache --diff .
    lint_web || return 1
    if ! has_pinned_rust; then
        skip "rustfmt and clippy: they need Rust $RUST_VERSION (rustup toolchain install $RUST_VERSION)"
        return
    fi
    check cargo fmt --all --check
    # If clippy was started in the background, cargo now only has to check the crates that failed there.
    wait
    check "${CLIPPY[@]}"
}

# The types of the APIs come from the OpenAPI documents that mucuractl prints.
lint_web() {
    if ! command -v npm >/dev/null; then
        skip "tsc and biome: npm is missing"
        return
    fi
    install_web_tools && build && npm --prefix "$WEB" run --silent api-types -- "$TARGET/checked/mucuractl" || return 1
    check env --chdir "$WEB" node_modules/.bin/tsc
    check env --chdir "$WEB" node_modules/.bin/biome ci --error-on-warnings
}

# The suites that the full tier adds.

suite_advisories() {
    if ! command -v cargo-audit >/dev/null; then
        skip "advisories: cargo-audit is missing (cargo install --locked cargo-audit)"
        return
    fi
    local database=${MUCURA_ADVISORY_DB:-${XDG_CACHE_HOME:-$HOME/.cache}/mucura/advisory-db}
    if [[ -z ${MUCURA_ADVISORY_DB:-} ]] && ! fetch_advisories "$database"; then
        skip "advisories: the RustSec database cannot be fetched; set MUCURA_ADVISORY_DB to a copy of it"
        return
    fi
    echo "advisory database: $database, last changed $(git -C "$database" log -1 --format=%cs 2>&1)"
    check cargo-audit audit --db "$database" --no-fetch --deny warnings
}

fetch_advisories() {
    if [[ -d $1/.git ]]; then
        timeout 120 git -C "$1" pull --quiet --ff-only
    else
        timeout 120 git clone --quiet --depth 1 https://github.com/RustSec/advisory-db "$1"
    fi
}

suite_seeds() {
    build && simulate --coverage && simulate --sites --seeds 1..61 && simulate --moves --coverage
}

suite_bugs() {
    build && simulate --bugs
}

# An input that makes a target fail belongs into tests/fuzz/examples, which `unit` reads.
suite_fuzz() {
    local target folder=$TARGET/fuzz platform
    # With an explicit target, build scripts and macros are compiled without the fuzzer's flags.
    platform=$(rustc --print host-tuple)
    RUSTFLAGS=$FUZZER_FLAGS cargo build --locked --profile fuzz --target "$platform" --target-dir "$folder" \
        --package mucura-fuzz --features libfuzzer || return 1
    for target in tests/fuzz/examples/*; do
        mkdir -p "$folder/found/${target##*/}"
        MUCURA_FUZZ=${target##*/} check "$folder/$platform/fuzz/mucura-fuzz" \
            -max_total_time="${MUCURA_FUZZ_S:-8}" -timeout=10 -rss_limit_mb=1024 -verbosity=0 \
            -print_final_stats=1 -artifact_prefix="$folder/" "$folder/found/${target##*/}" "$target"
    done
}

# MUCURA_ARM_RUST may name the bin directory of another toolchain that has this target.
suite_arm() {
    local target=aarch64-unknown-linux-gnu linker=aarch64-linux-gnu-gcc
    local -x PATH=${MUCURA_ARM_RUST:+$MUCURA_ARM_RUST:}$PATH CARGO_PROFILE_DEV_DEBUG=false CARGO_INCREMENTAL=0
    local -x CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=$linker
    local emulator=(qemu-aarch64 -L /usr/aarch64-linux-gnu)
    local -x CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUNNER=${emulator[*]}
    local options=(--locked --ignore-rust-version --target "$target" --target-dir "$TARGET/arm") program
    if [[ ! -d $(rustc --print target-libdir --target "$target") ]]; then
        skip "arm: Rust lacks the target (rustup target add $target)"
        return
    fi
    if ! command -v "$linker" >/dev/null || ! command -v qemu-aarch64 >/dev/null; then
        skip "arm: $linker or qemu-aarch64 is missing (tests/run arm --install)"
        return
    fi
    cargo build "${options[@]}" || return 1
    for program in "$TARGET/arm/$target"/debug/{mucura,mucuractl,mucura-chaos}; do
        check "${emulator[@]}" "$program" --version
        check deploy/package/check-glibc "$program"
    done
    count cargo test "${options[@]}" --package mucura-chunks --lib --test simd --test drive -- codec:: golden vector
}

suite_extended() {
    prepare_full_tier && pytest_side_by_side --ignore-glob 'compat/*' -m "full and not alone and not drill" "$@"
}

# These tests compile the last release, which would starve the nodes of a test beside them.
# The other suites exclude them with a glob, because --ignore has no effect on a folder in `testpaths`.
suite_upgrade() {
    install_python && build && pytest compat -m full "$@"
}

suite_alone() {
    prepare_full_tier && pytest --ignore-glob 'compat/*' -m "alone and not drill" "$@"
}

suite_drills() {
    prepare_full_tier && pytest --ignore-glob 'compat/*' -m drill "$@"
}

# Folders of Python tests.

suite_accounts() { pytest_folder accounts "$@"; }
suite_grid() { pytest_folder grid "$@"; }
suite_clients() { pytest_folder clients "$@"; }
suite_cluster() { pytest_folder cluster "$@"; }
suite_compat() { pytest_folder compat "$@"; }
suite_console() { pytest_folder console "$@"; }
suite_operate() { pytest_folder operate "$@"; }
suite_power_cut() { pytest_folder power_cut "$@"; }
suite_speed() { pytest_folder speed "$@"; }
suite_storage() { pytest_folder storage "$@"; }

pytest_folder() {
    local together=0 alone=0
    prepare_full_tier || return 1
    pytest_side_by_side -m "not alone and not drill" "$@" || together=$?
    pytest -m "alone or drill" "$@" || alone=$?
    [[ "$together $alone" =~ ^(0 0|0 $NO_TESTS|$NO_TESTS 0)$ ]]
}

# What the suites share.

# Cargo's messages name the test programs, which `unit` runs.
build() {
    [[ -e $scratch/built ]] && return
    cargo build "${BUILD[@]}" --message-format json-render-diagnostics >"$scratch/build.json" &&
        touch "$scratch/built" && start_clippy
}

# Tests spend much of their time waiting. If `lint` is among the suites, clippy uses the idle processors
# meanwhile, at a low priority.
start_clippy() {
    if [[ " ${suites[*]} " == *" lint "* ]] && has_pinned_rust; then
        nice -n 10 "${CLIPPY[@]}" &>/dev/null &
    fi
}

prepare_full_tier() {
    # These come first, because Debian's `mc` is Midnight Commander.
    PATH=$OTHER_STORES/bin:$PATH
    install_python && install_python tests/requirements-full.txt && install_js && install_provider &&
        install_web_tools && build
}

simulate() {
    # Whoever passes options may ask for any number of seeds.
    local limit_s=$((${#arguments[@]} ? 0 : SIMULATION_LIMIT_S))
    count timeout --foreground --verbose $limit_s "$TARGET/checked/mucura-sim" "$@"
}

pytest_side_by_side() {
    pytest --numprocesses "$WORKERS" --dist loadfile --no-loadscope-reorder "$@"
}

pytest() {
    # Without cached bytecode, every call of aws-cli takes several times as long.
    count env --chdir tests --unset PYTHONDONTWRITEBYTECODE MUCURA_TEST_DIR="$scratch" \
        "$PYTHON" -m pytest --basetemp "$scratch/pytest" "$@"
}
