package cli

import (
	"runtime/debug"
	"strings"
)

const (
	// lastRelease is the newest release that this source includes.
	lastRelease = "v0.2.0"
	// archivedCommit is filled in by git archive: see .gitattributes.
	archivedCommit = "$Format:%h$"
)

// programVersion names the release or the commit of this binary.
func programVersion() string {
	stamped := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		stamped = info.Main.Version
	}
	return bestVersion(version, stamped, archivedCommit)
}

// bestVersion chooses among what the linker, the go command and git archive
// recorded. go run, -buildvcs=false and linked git worktrees record nothing.
func bestVersion(linked, stamped, archived string) string {
	switch {
	case linked != "":
		return linked
	case stamped != "" && stamped != "(devel)":
		return stamped
	case !strings.HasPrefix(archived, "$"):
		return lastRelease + "+g" + archived
	}
	return lastRelease + "+unknown"
}
