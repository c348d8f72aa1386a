# shellcheck shell=bash disable=SC2034 # the scripts that source this file use its variables
# Finds the version, builds the static binary and collects the manual and the licences,
# for scripts/run, install, image and package.
# Source it at the top of the tree. It sets:
#   program_version  what `floe version` reports, as after a plain go build: v0.17.0-dev.20261227091500+g0123abc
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

# licence_notices BINARY... prints the licence and notice files of Go and of each module that the binaries link. It fails
# if a module has none.
licence_notices() {
    local modules module version dir
    cat <<END
floe contains the following software, each under its own licence. The source code of a module is unchanged, and
"go mod download MODULE@VERSION" fetches it.
END
    dir=$(go env GOROOT)
    # Some distributions move Go's licence elsewhere. Its extension modules have the same one.
    [[ -f $dir/LICENSE ]] || dir=$(go list -m -f '{{.Dir}}' golang.org/x/sys)
    print_licences "Go $(go env GOVERSION)" "$dir" -maxdepth 1 || return

    modules=$(go version -m "$@" | awk '$1 == "dep" { print $2 }' | LC_ALL=C sort -u)
    [[ -n $modules ]] || return
    # shellcheck disable=SC2086 # one argument for each module
    modules=$(go list -m -f '{{.Path}} {{.Version}} {{.Dir}}' $modules) || return
    while read -r module version dir; do
        print_licences "$module $version" "$dir" || return
    done <<<"$modules"
}

print_licences() { # TITLE DIR [OPTION OF FIND]...
    local title=$1 dir=$2 files file
    files=$(cd "$dir" && find . "${@:3}" -name testdata -prune -o -type f -print | LC_ALL=C sort |
        grep -iE '/((un)?licen[cs]e|copying|copyright|notice|patents)([-._][^/]*)?$' | grep -v '\.go$') || {
        echo "$title has no licence file in $dir" >&2
        return 1
    }
    while read -r file; do
        printf '\n======== %s: %s\n\n' "$title" "${file#./}"
        cat "$dir/$file" || return
    done <<<"$files"
}
