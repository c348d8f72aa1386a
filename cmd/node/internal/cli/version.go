package cli

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"floe/cmd/node/internal/cli/command"
	"floe/fsm"
)

const (
	// nextRelease is the release that this source leads to. scripts/build.sh reads it from here.
	nextRelease = "v0.17.0"
	// archivedCommit is the commit and its Unix time. git archive fills it in: see .gitattributes.
	archivedCommit = "$Format:%H %ct$"
)

// binaryVersion returns the version of this binary, such as v0.17.0-dev.20261227091500+g0123abc.
func binaryVersion() string {
	var settings []debug.BuildSetting
	if info, ok := debug.ReadBuildInfo(); ok {
		settings = info.Settings
	}
	return formatVersion(version, settings, archivedCommit)
}

// formatVersion returns the version that was given to the linker, or else a pre-release of the next release, which
// sorts by the time of the commit. The commit is unknown after go run, with -buildvcs=false and in a linked git
// worktree. scripts/build.sh uses the same format.
func formatVersion(linked string, settings []debug.BuildSetting, archived string) string {
	if linked != "" {
		return linked
	}
	var commit, dirty string
	var committed time.Time
	for _, s := range settings {
		switch {
		case s.Key == "vcs.revision":
			commit = s.Value
		case s.Key == "vcs.time":
			committed, _ = time.Parse(time.RFC3339, s.Value) // the go command wrote it
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = ".dirty"
		}
	}
	// An archive may be unpacked inside another repository, whose commit the go command would record.
	hash, unix, _ := strings.Cut(archived, " ")
	if seconds, err := strconv.ParseInt(unix, 10, 64); err == nil {
		commit, committed, dirty = hash, time.Unix(seconds, 0), ""
	}
	if commit == "" {
		return nextRelease + "-dev+unknown"
	}
	return fmt.Sprintf("%s-dev.%s+g%.7s%s", nextRelease, committed.UTC().Format("20060102150405"), commit, dirty)
}

// version is the release that was passed to Main.
var version = ""

func binaryCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "version", HasJSON: true, Local: true,
			Short:   "print the version",
			Example: "floe version --json",
			Run:     runVersion},
		{Name: "completion", Args: "bash|zsh|fish|powershell", Min: 1, Max: 1, Local: true,
			Short: "print a shell completion script",
			Long: `Print a script that completes commands, flags, topics, nodes, MEIDs and files in
a shell. The bash script needs the package bash-completion.`,
			Example: "source <(floe completion bash)",
			Run:     runCompletion},
		{Name: "reference", Args: "[COMMAND...]", Max: -1, Local: true,
			Short: "print the reference of all commands, as Markdown or manual pages",
			Long: `Print the reference of all commands and their flags, as in docs/reference/commands.md.
With COMMAND, print only the part on that command and its subcommands.
With --man, write manual pages instead: floe.1, and one for each command.`,
			Flags:   referenceFlags,
			Example: "floe reference start\nfloe reference > commands.md\nfloe reference --man man1",
			Run:     runReference},
	}
}

func runVersion(_ context.Context, s *command.Session, _ *command.Call) error {
	v := currentVersions()
	return s.Print(v, func() { s.Linef("%s", v) })
}

// versions is the JSON output of floe version.
type versions struct {
	Version        string `json:"version"`
	ClusterVersion int    `json:"cluster_version"`
	Go             string `json:"go"`
}

func currentVersions() versions {
	return versions{binaryVersion(), fsm.ProgramVersion, runtime.Version()}
}

func (v versions) String() string {
	return fmt.Sprintf("floe %s, cluster version %d, %s", v.Version, v.ClusterVersion, v.Go)
}

// If several names match, cobra's bash script inserts their common prefix unquoted. A space in it would end the word,
// and $(...) would run at the next Tab. quotedPrefix replaces that part of the script, to quote the names unless bash
// is only listing them (COMP_TYPE 63 is '?').
const (
	unquotedPrefix = `        if (( ${#COMPREPLY[@]} == 1 )); then
            COMPREPLY[0]=$(printf "%q" "${COMPREPLY[0]}")
        fi
`
	quotedPrefix = `        if (( ${#COMPREPLY[@]} == 1 || ${#COMPREPLY[@]} && COMP_TYPE != 63 )); then
            IFS=$'\n' read -ra COMPREPLY -d '' < <(printf "%q\n" "${COMPREPLY[@]}")
        fi
`
)

func runCompletion(_ context.Context, s *command.Session, c *command.Call) error {
	root := newRoot(s.Process)
	switch c.Args[0] {
	case "bash":
		var script strings.Builder
		if err := root.GenBashCompletionV2(&script, true); err != nil {
			return err
		}
		_, err := io.WriteString(s.Out, strings.Replace(script.String(), unquotedPrefix, quotedPrefix, 1))
		return err
	case "zsh":
		return root.GenZshCompletion(s.Out)
	case "fish":
		return root.GenFishCompletion(s.Out, true)
	case "powershell":
		return root.GenPowerShellCompletionWithDesc(s.Out)
	}
	return command.Usagef("`completion' supports bash, zsh, fish and powershell, not %q", c.Args[0])
}
