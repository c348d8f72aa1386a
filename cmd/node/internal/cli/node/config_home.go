package cli

import (
	"os"
	"strings"

	"github.com/spf13/pflag"
)

// expandHome replaces a leading ~ in a flag that names a file or directory. No shell does so in a configuration file, or
// in --data=~/floe.
func expandHome(f *pflag.Flag, std stdio) error {
	kind, _ := pflag.UnquoteUsage(f)
	isPath := f.Name == "data" || strings.HasPrefix(kind, "FILE") || strings.HasPrefix(kind, "DIR")
	path, isText := f.Value.(*value)
	if !isPath || !isText || !strings.HasPrefix(path.text+"/", "~/") {
		return nil
	}
	if _, err := os.Lstat(path.text); err == nil {
		return nil // an earlier release may have stored a node's data in a directory named ~
	}
	home, _ := std.env("HOME")
	if home == "" {
		return usagef("--%s %s: HOME is not set; give the full path", f.Name, path.text)
	}
	path.text = home + path.text[1:]
	return nil
}
