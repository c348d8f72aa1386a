# shellcheck shell=bash disable=SC2034 # the scripts that source this file use its variables
# Finds the version, builds the static binary and copies the manual, for scripts/run, install, image and package.
# Source it at the top of the tree. It sets:
#   program_version  what `floe version` reports, as after a plain go build: v0.15.0-dev.20261227091500+g0123abc
#   commit_time      in seconds since 1970; 0 if the commit is unknown

export PATH=$PATH:/usr/local/go/bin

set_versions() {
    # shellcheck disable=SC2016 # git archive fills this in: see .gitattributes
    local origin='$Format:%H %ct$' release build stamp dirty=''
    release=$(sed -n 's/^[[:space:]]*nextRelease = "v\(.*\)"$/\1/p' cmd/node/internal/cli/version.go)
    if [[ $origin == \$* ]]; then
        if [[ ! -e .git ]] || ! origin=$(git log -1 --no-show-signature --format='%H %ct' 2>/dev/null); then
            program_version=v$release-dev+unknown commit_time=0
            return
        fi
        [[ -z $(git status --porcelain) ]] || dirty=.dirty
    fi
    build=g${origin:0:7}$dirty commit_time=${origin#* }
    # GNU's date takes the time after -d, and that of macOS after -r.
    stamp=$(date -u -d "@$commit_time" +%Y%m%d%H%M%S 2>/dev/null || date -u -r "$commit_time" +%Y%m%d%H%M%S)
    program_version=v$release-dev.$stamp+$build
}
set_versions

# debian_version VERSION prints a version as dpkg needs it, for which a tilde marks a pre-release.
debian_version() { tr - '~' <<<"${1#v}"; }

build_static() { # VERSION FILE
    CGO_ENABLED=0 go build -buildvcs=false -trimpath -ldflags "-s -w -X main.version=$1" -o "$2" ./cmd/node
}

# copy_manual DIR copies the manual into an existing directory. That has no source, so a link to a source file becomes
# its text and the file's path.
copy_manual() {
    find README.md CHANGELOG.md LICENSE docs -type f -exec cp --parents --no-preserve=mode -t "$1" {} +
    # shellcheck disable=SC2016 # the backticks are Markdown
    find "$1" -name '*.md' -exec sed -i -E \
        's#\[([^]]*)\]\((\.\./)*((cmd|cluster|fsm|routing|scripts|topics|transport)/[^)]*|Vagrantfile)\)#\1 (in the source: `\3`)#g' {} +
}
