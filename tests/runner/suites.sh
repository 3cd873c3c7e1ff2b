# Part of tests/run: one function for each suite. `set -e` has no effect in them, because their caller tests
# their status. A failure that `check` or `count` has counted fails the suite whatever it returns.

# How many files of Python tests run at a time. They spend most of their time waiting.
WORKERS=${MUCURA_WORKERS:-4}
# Each program of Rust tests has several threads of its own.
RUST_WORKERS=$(((WORKERS + 1) / 2))
# The suites whose tests run commands of the manual, or use the console.
PYTHON_SUITES=(sites extended upgrade alone drills)
# What runs against the packaged programs: all clients, the sites of earlier formats, and the installation.
PACKAGE_TESTS=(operate/test_recorded_site.py cluster/test_package.py console/test_builds.py clients)
# The Python tests that read the whole repository, or the prose of the manual. They belong to the suite `repo`.
REPOSITORY_TESTS=(runner compat/test_{limits_page,page_commands,reference_pages}.py)
SIMULATION_LIMIT_S=1800
# The status of pytest when it has found no test to run.
NO_TESTS=5
# These make the compiler record coverage and comparisons for libFuzzer.
FUZZER_FLAGS="-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4 \
-Cllvm-args=-sanitizer-coverage-inline-8bit-counters -Cllvm-args=-sanitizer-coverage-pc-table \
-Cllvm-args=-sanitizer-coverage-trace-compares -Ccodegen-units=1"

# The default tier.

suite_unit() {
    run_rust_tests "$@"
}

suite_sites() {
    local others=("${REPOSITORY_TESTS[@]/%/*}")
    once install install_tools && install_provider && build &&
        pytest_side_by_side "${others[@]/#/--ignore-glob=}" -m "not full" "$@"
}

suite_repo() {
    once install install_tools && build && once build-tests build_tests || return 1
    # `unit` includes the Rust tests that read the manual.
    if [[ " ${suites[*]} " != *" unit "* ]]; then
        run_rust_tests --only tests/tests/tidy/main.rs
        run_rust_tests ::the_reference_ its_runbook
    fi
    pytest "${REPOSITORY_TESTS[@]}" "$@"
}

suite_sim() {
    build || return 1
    # At its low priority, the simulation would use up its time limit beside the compiler and the Python tests.
    if $side_by_side && [[ " ${suites[*]} " == *" unit "* ]]; then once build-tests build_tests || true; fi
    wait_for_suite sites
    yield_processor
    if (($#)); then
        simulate "$@"
    else
        simulate && simulate --sites && simulate --moves && simulate --recovery && simulate --cache
    fi
}

suite_lint() {
    once install install_tools || return 1
    check "$PYTHON" -m ruff check --config tests/ruff.toml --no-cache .
    check "$PYTHON" -m ruff format --config tests/ruff.toml --no-cache --diff .
    build && once build-tests build_tests || return 1
    yield_processor
    lint_rust
    lint_web
}

lint_rust() {
    if ! has_pinned_clippy; then
        skip "rustfmt and clippy: they need Rust $RUST_VERSION (rustup toolchain install $RUST_VERSION)"
        return
    fi
    check cargo fmt --all --check
    check clippy_has_no_warnings
}

# Clippy runs within the build, and Cargo repeats its warnings when there is nothing to compile.
clippy_has_no_warnings() {
    local warnings
    warnings=$(cargo_build --all-targets --quiet 2>&1) && [[ -z $warnings ]] && return
    echo "$warnings"
    return 1
}

# The types of the APIs come from the OpenAPI documents that mucuractl prints.
lint_web() {
    if ! command -v npm >/dev/null; then
        skip "tsc and biome: npm is missing"
        return
    fi
    touch "$work/began"
    npm --prefix "$WEB" run --silent api-types -- "$TARGET/checked/mucuractl" || return 1
    # Cargo would build the server again for any new file there.
    check test -z "$(find "$WEB"/{src,tools} -newer "$work/began")"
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
    MUCURA_ALL_CASES=1 run_rust_tests --only node/metadata/tests/model/main.rs &&
        simulate --coverage && simulate --sites --seeds 1..61 && simulate --moves --coverage &&
        simulate --recovery --coverage && simulate --cache --coverage && simulate --scale check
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
    local options=(--locked --target "$target" --target-dir "$TARGET/arm") program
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

# Both packages must contain exactly the programs that were built, so one run of the tests covers both.
suite_packages() {
    local program command
    for program in npm dh rpmbuild rpm2archive; do
        if ! command -v $program >/dev/null; then
            skip "packages: $program is missing (tests/run packages --install)"
            return
        fi
    done
    command=$(package_build_command)
    once build-release bash -xc "${command:?the installation guide shows no build}" || return 1
    check deploy/debian/build "$TARGET/release" "$work" && check deploy/rpm/build "$TARGET/release" "$work" || return 1
    mkdir "$work"/{deb,rpm}
    dpkg --extract "$work"/mucura_*.deb "$work/deb" &&
        rpm2archive - <"$work"/mucura-*.rpm | tar --extract --gzip --directory "$work/rpm" || return 1
    for program in "$work"/{deb,rpm}/usr/bin/{mucura,mucuractl,mucura-chaos}; do
        check cmp "$TARGET/release/${program##*/}" "$program"
    done
    install_full_tier || return 1
    local -x MUCURA_BIN_DIR=$work/deb/usr/bin
    local together=0 alone=0
    pytest_side_by_side -m "not alone and not drill" "${PACKAGE_TESTS[@]}" "$@" || together=$?
    # A testbed has its own /dev/shm, so it cannot run the identical programs that were unpacked there.
    MUCURA_BIN_DIR=$TARGET/release pytest -m packaged drills "$@" || alone=$?
    both_passed $together $alone
}

package_build_command() {
    sed -n 's/^    \(cargo build .*\)/\1/p' docs/operators/install.md
}

# These tests compile the last release, which would starve the nodes of a test beside them.
# The other suites exclude them with a glob, because --ignore has no effect on a folder in `testpaths`.
suite_upgrade() {
    once install install_tools && build && pytest compat -m full "$@"
}

suite_alone() {
    prepare_full_tier && pytest --ignore-glob 'compat/*' -m "alone and not drill" "$@"
}

suite_drills() {
    prepare_full_tier && pytest --ignore-glob 'compat/*' -m "drill and not packaged" "$@"
}

suite_collaboration() {
    once install install_tools || return 1
    if [[ " $* " != *" --"@(replay|known|seed|help)[\ =]* ]] && ! has_both_sync_clients; then
        skip "collaboration: a version of nextcloudcmd is missing (tests/run collaboration --install)"
        return
    fi
    [[ -n ${MUCURA_BIN_DIR:-} || " $* " == *" --"@(programs|help)[\ =]* ]] || build || return 1
    count env --unset PYTHONDONTWRITEBYTECODE PYTHONPATH=tests MUCURA_TEST_DIR="$work" "$PYTHON" -m collaboration "$@"
}

suite_coverage() {
    local other missing=() records=()
    for other in "${PYTHON_SUITES[@]}"; do
        inputs[$other]=$(hash_inputs "$other")
        has_passed "$other" || missing+=("$other")
        [[ ! -e $RECORDS/$other.exercised ]] || records+=("$RECORDS/$other.exercised")
    done
    if ((${#missing[@]})); then
        skip "coverage: these suites must first pass with the same inputs and no skipped test: ${missing[*]}"
        return
    fi
    once install install_tools && build && check env --chdir tests "$PYTHON" -m runner.coverage "${records[@]}"
}

# Folders of Python tests.

suite_accounts() { pytest_folder accounts "$@"; }
suite_grid() { pytest_folder grid "$@"; }
suite_clients() { pytest_folder clients "$@"; }
suite_cluster() { pytest_folder cluster "$@"; }
suite_compat() { pytest_folder compat "$@"; }
suite_console() { pytest_folder console "$@"; }
suite_desk() { pytest_folder desk "$@"; }
suite_operate() { pytest_folder operate "$@"; }
suite_power_cut() { pytest_folder power_cut "$@"; }
suite_speed() { pytest_folder speed "$@"; }
suite_storage() { pytest_folder storage "$@"; }

pytest_folder() {
    local together=0 alone=0
    prepare_full_tier || return 1
    pytest_side_by_side -m "not alone and not drill" "$@" || together=$?
    pytest -m "alone or drill" "$@" || alone=$?
    both_passed $together $alone
}

# Takes the statuses of two runs of pytest, one of which may have found no test.
both_passed() {
    [[ "$1 $2" =~ ^(0 0|0 $NO_TESTS|$NO_TESTS 0)$ ]]
}

# What the suites share.

# All suites share this one build, so that nothing is compiled twice.
cargo_build() {
    local wrapper=rustc-wrapper
    if has_pinned_clippy; then wrapper=clippy-wrapper; fi
    RUSTC_WORKSPACE_WRAPPER=$PWD/tests/runner/$wrapper nice --adjustment "${niceness:-0}" \
        cargo build --locked --profile checked --workspace --features planted-bugs "$@"
}

# Builds the programs, so that the tests which only need these can start while the Rust tests are compiled.
# With one test among its targets, Cargo gives the libraries the same features as in `build_tests`.
build() {
    once build cargo_build --bins --examples --test tidy
}

# Cargo's messages name the test programs, which `unit` runs.
build_tests() {
    niceness=10 cargo_build --all-targets --message-format json-render-diagnostics >"$scratch/build.json"
}

run_rust_tests() {
    build && once build-tests build_tests || return 1
    PROPTEST_RNG_SEED=${MUCURA_SEED:-1} RUST_BACKTRACE=0 TMPDIR=$work \
        count python3 tests/runner/rust_tests.py "$RUST_WORKERS" "$scratch/build.json" "$@"
}

# Leaves the processors to the suites that run beside this one. Their nodes have short timeouts.
yield_processor() {
    local shell=$BASHPID
    if $side_by_side; then renice --priority 19 --pid $shell >/dev/null; fi
}

install_tools() {
    install_python && install_web_tools
}

install_full_tier() {
    # These come first, because Debian's `mc` is Midnight Commander.
    PATH=$OTHER_STORES/bin:$PATH
    export MUCURA_WHOLE_BROWSER=1 MUCURA_RECENT_RCLONE=$RECENT_RCLONE/bin
    once install install_tools && install_python tests/requirements-full.txt && install_js && install_provider &&
        install_rucio && install_nc_py_api && install_analysis_tools
}

prepare_full_tier() {
    install_full_tier && build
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
    local programs=programs
    [[ $suite != packages ]] || programs=packaged-programs
    # Without cached bytecode, every call of aws-cli takes several times as long.
    with_file_records $programs count env --chdir tests --unset PYTHONDONTWRITEBYTECODE MUCURA_TEST_DIR="$scratch" \
        MUCURA_EXERCISED="$work/exercised" "$PYTHON" -m pytest --basetemp "$work/pytest" "$@"
}
