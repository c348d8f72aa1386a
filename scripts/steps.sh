# shellcheck shell=bash
# Named and timed steps, for scripts/test and scripts/soak.

durations=()

# step NAME COMMAND... runs a command and prints how long it took.
step() {
    local name=$1 begun=$SECONDS
    shift
    printf '\n== %s\n' "$name"
    "$@"
    durations+=("$(printf '%5d s  %s' $((SECONDS - begun)) "$name")")
    printf -- '-- %s: %d s\n' "$name" $((SECONDS - begun))
}

# together COMMAND... runs commands without arguments side by side, waits for all, and fails if any did.
together() {
    local name pid pids=() status=0 begun=$SECONDS
    set -m # a process group for each, so that an interrupt can end all that it started
    for name in "$@"; do
        (
            set +m
            trap 'echo "-- $name: exit $? after $((SECONDS - begun)) s"' EXIT
            "$name"
        ) </dev/null &
        pids+=($!)
    done
    set +m
    trap 'kill -TERM -- "${pids[@]/#/-}" 2>/dev/null || true; wait; exit 130' INT TERM HUP
    for pid in "${pids[@]}"; do
        wait "$pid" || status=1
    done
    trap - INT TERM HUP
    return "$status"
}

summary() {
    printf '\n== passed in %d s\n' "$SECONDS"
    printf '%s\n' "${durations[@]}"
}
