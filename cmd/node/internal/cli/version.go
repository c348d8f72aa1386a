package cli

import (
	"runtime/debug"
	"strings"
)

const (
	// lastRelease is the newest release that this source includes. scripts/build.sh reads it from here.
	lastRelease = "v0.3.0"
	// archivedCommit is filled in by git archive: see .gitattributes.
	archivedCommit = "$Format:%H$"
)

// programVersion returns the version of this binary, such as v0.3.0+g0123abc.
func programVersion() string {
	var settings []debug.BuildSetting
	if info, ok := debug.ReadBuildInfo(); ok {
		settings = info.Settings
	}
	return formatVersion(version, settings, archivedCommit)
}

// formatVersion returns the version that was given to the linker, or else the last release and the commit. The commit
// is unknown after go run, with -buildvcs=false and in a linked git worktree. scripts/build.sh uses the same format.
func formatVersion(linked string, settings []debug.BuildSetting, archived string) string {
	if linked != "" {
		return linked
	}
	commit, dirty := "", ""
	for _, s := range settings {
		switch {
		case s.Key == "vcs.revision":
			commit = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = ".dirty"
		}
	}
	// An archive may be unpacked inside another repository, whose commit the go command would record.
	if !strings.HasPrefix(archived, "$") {
		commit, dirty = archived, ""
	}
	if commit == "" {
		return lastRelease + "+unknown"
	}
	return lastRelease + "+g" + commit[:min(7, len(commit))] + dirty
}
