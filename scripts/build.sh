# shellcheck shell=bash
# Builds the static binary for scripts/install, scripts/image and scripts/package. Source it at the top of the tree.

export PATH=$PATH:/usr/local/go/bin

# git_version prints the last tag and the commits since, such as 1.2.3+4.g0123abc, or nothing outside a clone.
git_version() {
    local tag commits
    [[ -e .git ]] && git rev-parse HEAD >/dev/null 2>&1 || return 0
    tag=$(git describe --tags --abbrev=0 --match 'v[0-9]*' 2>/dev/null || true)
    commits=$(git rev-list --count "${tag:+$tag..}HEAD")
    tag=${tag#v}
    printf %s "${tag:-0.0.0}"
    [[ $commits -eq 0 ]] || printf '+%s.g%s' "$commits" "$(git rev-parse --short HEAD)"
    git diff --quiet HEAD || printf '%s' '+dirty'
}

build_static() { # VERSION FILE
    CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.version=$1" -o "$2" ./cmd/node
}
