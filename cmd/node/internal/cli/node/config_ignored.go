package node

import (
	"cmp"
	"maps"
	"slices"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/flagvalue"
)

// A node and its clients may share a file, so it accepts the flags of all commands. But keys such as name and listen
// look like settings of a node, which would otherwise start with defaults and no hint why.

// ignoredKeys is the annotation of --config that holds the result of ignoredByNode. The file may be a pipe, and so
// cannot be read again.
const ignoredKeys = "ignored-keys"

// nodeKeyFor maps flags of other commands to the setting of a node that users of other servers may mean by them.
var nodeKeyFor = map[string]string{
	"name": "id", "node": "id", "dir": "data", "host": "bind", "members": "join", "nodes": "bootstrap-expect",
	"listen": "bind, or a listener such as http or nats",
}

// ignoredByNode returns a warning for each key that floe start does not read, in the order of the file.
func (f *settingsFile) ignoredByNode() (warnings []string) {
	start := NewStartFlags()
	byLine := func(a, b string) int { return cmp.Or(f.lines[a]-f.lines[b], cmp.Compare(a, b)) }
	for _, key := range slices.SortedFunc(maps.Keys(f.values), byLine) {
		if flag := start.Lookup(key); flag != nil && flag.Annotations[flagvalue.NotInherited] == nil {
			continue
		}
		warning := f.place(key) + " has no effect on a node"
		if meant := nodeKeyFor[key]; meant != "" {
			warning += "; did you mean " + meant + "?"
		}
		warnings = append(warnings, warning)
	}
	return warnings
}

// ignoredKeyWarnings returns the warnings about the file that applySettings has read into flags.
func ignoredKeyWarnings(flags *pflag.FlagSet) []string {
	if f := flags.Lookup("config"); f != nil {
		return f.Annotations[ignoredKeys]
	}
	return nil
}
