# shellcheck shell=bash
# What the failure suite's hooks share: the check of their arguments, and network faults. docs/operate/failure-testing.md has
# the contract. A hook sources this file, defines the functions below, and calls run_hook with its arguments.
#   faults           prints the fault verbs that it supports
#   all_nodes        prints the ids of the nodes, one per line
#   running_nodes    prints those whose network exists
#   ip_of NODE       prints a node's address
#   nft_at NODE      runs the nft script on stdin in a node's network
#   on_VERB NODE...  one for each verb that acts on processes; on_heal gets no nodes

export PATH=$PATH:/usr/sbin:/sbin
hook=${0##*/}
state=$(cd "$(dirname "$0")/../.." && pwd)/out/hooks/$hook
# Each line of this file is "FROM TO". A node that restarts loses its rules, and gets them again from here.
cuts=$state/cuts

fail() {
    echo "hooks/$hook: $*" >&2
    exit 1
}

check_nodes() {
    local node nodes
    nodes=$(all_nodes)
    [[ $# -gt 0 ]] || fail "no node is named"
    for node in "$@"; do
        [[ -n $node && $'\n'$nodes$'\n' == *$'\n'"$node"$'\n'* ]] ||
            fail "unknown node $(printf %q "$node"); the nodes are: ${nodes//$'\n'/ }"
    done
}

# apply_cuts replaces the rules of every running node with those that the file of cuts describes.
apply_cuts() {
    local nodes node from to rules
    nodes=$(running_nodes)
    for node in $nodes; do
        rules=''
        while read -r from to; do
            [[ $to != "$node" ]] || rules+="ip saddr $(ip_of "$from") drop; "
        done <"$cuts"
        {
            printf '%s\n' 'add table ip floe_hook' 'delete table ip floe_hook'
            [[ -z $rules ]] || echo "table ip floe_hook { chain in { type filter hook input priority 0; $rules}; }"
        } | nft_at "$node"
    done
}

# cut_links FROM TO records that packets are dropped. Each argument is a list of nodes.
cut_links() {
    local from to
    for from in $1; do
        for to in $2; do
            [[ $from == "$to" ]] || echo "$from $to" >>"$cuts"
        done
    done
}

partition() {
    local others
    others=$(all_nodes | grep -vxF -f <(printf '%s\n' "$@")) || others=$*
    cut_links "$*" "$others"
    cut_links "$others" "$*"
}

run_hook() {
    local verb=${1:-} nodes
    [[ $# -gt 0 ]] || fail "usage: scripts/hooks/$hook VERB [NODE...]; see docs/operate/failure-testing.md"
    shift
    mkdir -p "$state"
    touch "$cuts"
    case $verb in
    list) faults ;;
    address)
        check_nodes "$@"
        ip_of "$1"
        ;;
    heal)
        on_heal
        if [[ -s $cuts ]]; then
            cuts=/dev/null apply_cuts
            : >"$cuts"
        fi
        ;;
    partition)
        check_nodes "$@"
        partition "$@"
        apply_cuts
        ;;
    oneway)
        [[ $# -eq 2 ]] || fail "usage: scripts/hooks/$hook oneway FROM TO"
        IFS=, read -ra nodes <<<"$1,$2"
        check_nodes "${nodes[@]}"
        cut_links "${1//,/ }" "${2//,/ }"
        apply_cuts
        ;;
    *)
        declare -F "on_$verb" >/dev/null || { echo "hooks/$hook: $(printf %q "$verb") is not supported" >&2; exit 3; }
        check_nodes "$@"
        "on_$verb" "$@"
        [[ $verb != start || ! -s $cuts ]] || apply_cuts
        ;;
    esac
}
