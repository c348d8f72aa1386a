# shellcheck shell=bash disable=SC2034 # the scripts that source this file use its variables
# Finds the version and builds the static binary, for scripts/run, install, image and package.
# Source it at the top of the tree. It sets:
#   program_version  what `floe version` reports, as after a plain go build: v0.3.0+g0123abc
#   package_version  the same with the time of the commit, so that dpkg can order packages: 0.3.0+20261226091500.g0123abc
#   commit_time      in seconds since 1970; 0 if the commit is unknown

export PATH=$PATH:/usr/local/go/bin

set_versions() {
    # shellcheck disable=SC2016 # git archive fills this in: see .gitattributes
    local origin='$Format:%H %ct$' release build dirty=''
    release=$(sed -n 's/^\tlastRelease = "v\(.*\)"$/\1/p' cmd/node/internal/cli/version.go)
    if [[ $origin == \$* ]]; then
        if [[ ! -e .git ]] || ! origin=$(git log -1 --no-show-signature --format='%H %ct' 2>/dev/null); then
            program_version=v$release+unknown package_version=$release commit_time=0
            return
        fi
        [[ -z $(git status --porcelain) ]] || dirty=.dirty
    fi
    build=g${origin:0:7}$dirty commit_time=${origin#* }
    program_version=v$release+$build
    package_version=$release+$(date -u -d "@$commit_time" +%Y%m%d%H%M%S).$build
}
set_versions

build_static() { # VERSION FILE
    CGO_ENABLED=0 go build -buildvcs=false -trimpath -ldflags "-s -w -X main.version=$1" -o "$2" ./cmd/node
}
