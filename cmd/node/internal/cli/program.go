package cli

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"strings"

	"floe/fsm"
)

// version is the release that Main was given.
var version = ""

func programCommands() []*command {
	return []*command{
		{name: "version", args: "", min: 0, max: 0, prints: true, local: true,
			short:   "print the version",
			example: "floe version --json",
			run:     runVersion},
		{name: "completion", args: "bash|zsh|fish|powershell", min: 1, max: 1, local: true,
			short:   "print a shell completion script",
			long:    "Print a script that completes commands, flags, topics, nodes, MEIDs and files in a shell.\nThe one for bash needs the package bash-completion.",
			example: "source <(floe completion bash)",
			run:     runCompletion},
		{name: "reference", args: "", min: 0, max: 0, local: true,
			short:   "print the reference of all commands, as Markdown or manual pages",
			long:    "Print the reference of all commands with their flags, as Markdown; docs/commands.md is this.\nWith --man it is written as pages for man(1) instead, floe.1 and one for each command.",
			flags:   referenceFlags,
			example: "floe reference > commands.md\nfloe reference --man man1",
			run:     runReference},
	}
}

func runVersion(_ context.Context, s *session, _ *call) error {
	v := versionsNow()
	return s.print(v, func() { s.say("%s", v) })
}

// versions is what floe version prints.
type versions struct {
	Version        string `json:"version"`
	ClusterVersion int    `json:"cluster_version"`
	Go             string `json:"go"`
}

func versionsNow() versions { return versions{programVersion(), fsm.ProgramVersion, runtime.Version()} }

// String returns it as one line.
func (v versions) String() string {
	return fmt.Sprintf("floe %s, cluster version %d, %s", v.Version, v.ClusterVersion, v.Go)
}

// Of several names cobra's script has bash insert what they begin with as it
// stands: a blank would end the word, and $( ) would run at the next Tab. Here
// they are quoted unless they are only listed (COMP_TYPE 63 is '?').
const (
	bareBeginning = `        if (( ${#COMPREPLY[@]} == 1 )); then
            COMPREPLY[0]=$(printf "%q" "${COMPREPLY[0]}")
        fi
`
	quotedBeginning = `        if (( ${#COMPREPLY[@]} == 1 || ${#COMPREPLY[@]} && COMP_TYPE != 63 )); then
            IFS=$'\n' read -ra COMPREPLY -d '' < <(printf "%q\n" "${COMPREPLY[@]}")
        fi
`
)

func runCompletion(_ context.Context, s *session, c *call) error {
	root := newRoot(s.stdio)
	switch c.args[0] {
	case "bash":
		var script strings.Builder
		if err := root.GenBashCompletionV2(&script, true); err != nil {
			return err
		}
		_, err := io.WriteString(s.out, strings.Replace(script.String(), bareBeginning, quotedBeginning, 1))
		return err
	case "zsh":
		return root.GenZshCompletion(s.out)
	case "fish":
		return root.GenFishCompletion(s.out, true)
	case "powershell":
		return root.GenPowerShellCompletionWithDesc(s.out)
	}
	return usagef("`completion' knows bash, zsh, fish and powershell, not %q", c.args[0])
}
