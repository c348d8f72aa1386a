# shellcheck shell=bash
# Named and timed steps, and the build settings, for scripts/test, soak and flakes. Source it at the top of the tree.

export PATH=$PATH:/usr/local/go/bin:/usr/sbin:/sbin:$PWD/out/prometheus/usr/bin
# This flag does not affect compiled packages, so the build cache is shared with scripts/run and a plain go test.
export GOFLAGS="${GOFLAGS:-} -buildvcs=false"
export GORACE=atexit_sleep_ms=0 # by default every process waits a second before it exits
export FLOE_TEST_BINARY=$PWD/out/test/floe
export FLOE_TEST_HEAVY=1 # see needs.Heavy
unset FLOE_SOAK

# Steps may run in subshells, so they record their durations and skips in files.
records=$(mktemp -d)
trap 'rm -rf "$records"' EXIT
touch "$records/durations" "$records/skipped"

# use_release_flags builds everything as a release is built. Tests, linters, tools and earlier releases then share one
# compilation, in whichever directory the tree is. Only the race detector needs a second one.
use_release_flags() { export GOFLAGS="$GOFLAGS -trimpath" CGO_ENABLED=0; }

# use_quick_compiler saves over a third of the compiler's CPU time, and leaves the machine code as it is. The compiler
# writes no debug information, collects garbage less often, and uses one thread, because packages compile side by side.
use_quick_compiler() { export GOFLAGS="$GOFLAGS '-gcflags=all=-dwarf=false -c=1' '-toolexec=env GOGC=400'"; }

# step COMMAND runs a function and prints how long it took.
step() {
    local begun=$SECONDS
    printf '\n== %s\n' "$1"
    "$1"
    printf '%5d s  %s\n' $((SECONDS - begun)) "$1" >>"$records/durations"
    printf -- '-- %s: %d s\n' "$1" $((SECONDS - begun))
}

# together COMMAND... runs steps side by side, waits for all, and fails if any did.
together() {
    local name pids=() failed=() i
    set -m # a process group for each, so that an interrupt can end all that it started
    for name in "$@"; do
        (
            set +m
            step "$name"
        ) </dev/null &
        pids+=($!)
    done
    set +m
    trap 'kill -TERM -- "${pids[@]/#/-}" 2>/dev/null || true; wait; exit 130' INT TERM HUP
    for i in "${!pids[@]}"; do
        wait "${pids[i]}" || failed+=("${@:i+1:1}")
    done
    trap - INT TERM HUP
    [[ ${#failed[@]} -eq 0 ]] || { printf '\n== FAILED: %s\n' "${failed[*]}" >&2; return 1; }
}

# skip WHAT records a check that cannot run here.
skip() {
    echo "skipped: $1"
    echo "$1" >>"$records/skipped"
}

# missing WHAT is skip for a check that CI must run, like needs.Missing in Go.
missing() {
    [[ ${CI:-} != true && ${CI:-} != 1 ]] || { echo "$1; with CI=true, no check may be skipped for that" >&2; exit 1; }
    skip "$1"
}

# if_installed PROGRAM ARGUMENT... runs a program, or skips it if it is not installed.
if_installed() {
    if command -v "$1" >/dev/null; then "$@"; else missing "$1: not installed"; fi
}

# dependencies GROUP... installs what is missing, if this user may.
dependencies() {
    local status=0
    scripts/install-deps "$@" || status=$?
    [[ $status -eq 3 ]] || return "$status"
    missing "installing packages: needs apt-get, and root or sudo"
}

# with_tests prepares a step that runs floe beside real clients.
with_tests() {
    dependencies test prometheus
    go build -o "$FLOE_TEST_BINARY" ./cmd/node
}

# run_tests ARGUMENT... is go test, with a line for each package and the output of failed tests. It records each test
# that this machine cannot run. test_format selects another output format of gotestsum.
run_tests() {
    local events gotestsum
    events=$(mktemp -p "$records")
    gotestsum=$(CGO_ENABLED=0 go -C scripts/tools tool -n gotestsum)
    "$gotestsum" --format "${test_format:-pkgname}" --format-hide-empty-pkg --format-icons text --hide-summary skipped \
        --jsonfile "$events" -- -vet=off -count 1 -timeout 30m "$@"
    sed -nE 's|.*"Package":"floe/([^"]*)","Test":"([^"]*)","Output":" +\w+\.go:[0-9]+: (needs .*)\\n".*|\1 \2: \3|p' \
        "$events" >>"$records/skipped"
}

# race_tests ARGUMENT... is run_tests with the race detector, which needs a C compiler.
race_tests() {
    if command -v "$(go env CC)" >/dev/null; then
        CGO_ENABLED=1 run_tests -race "$@"
    else
        missing "the race detector: needs a C compiler"
        run_tests "$@"
    fi
}

summary() {
    if [[ -s $records/skipped ]]; then
        printf '\n== skipped on this machine\n'
        sort -u "$records/skipped"
    fi
    printf '\n== passed in %d s\n' "$SECONDS"
    cat "$records/durations"
}
