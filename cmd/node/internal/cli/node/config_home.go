package node

import (
	"os"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
)

// expandHome replaces a leading ~ in a flag that names a file or directory. No shell does so in a configuration file, or
// in --data=~/floe.
func expandHome(f *pflag.Flag, std command.Process) error {
	kind, _ := pflag.UnquoteUsage(f)
	isPath := f.Name == "data" || strings.HasPrefix(kind, "FILE") || strings.HasPrefix(kind, "DIR")
	path, isText := flagvalue.Underlying(f).(*flagvalue.Checked)
	if !isPath || !isText || !strings.HasPrefix(path.Text+"/", "~/") {
		return nil
	}
	if _, err := os.Lstat(path.Text); err == nil {
		return nil // an earlier release may have stored a node's data in a directory named ~
	}
	home, _ := std.Env("HOME")
	if home == "" {
		return command.Usagef("--%s %s: HOME is not set; give the full path", f.Name, path.Text)
	}
	path.Text = home + path.Text[1:]
	return nil
}
