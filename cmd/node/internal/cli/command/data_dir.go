package command

import (
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/flagvalue"
)

// AddDataDirFlag lets a command work on a data directory instead of calling the API. Only the command line selects that,
// because a node's file and environment set data too.
func AddDataDirFlag(f *pflag.FlagSet, help string) {
	f.Var(flagvalue.Text(""), "data", help)
	flagvalue.MarkNotInherited(f, "data")
}

// UsesDataDir reports whether the flag of AddDataDirFlag is given.
func UsesDataDir(flags *pflag.FlagSet) bool {
	f := flags.Lookup("data")
	return f != nil && f.Changed && f.Annotations[flagvalue.NotInherited] != nil
}
