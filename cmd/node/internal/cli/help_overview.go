package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/node"
)

// floe has too many commands, and floe start too many flags, for one screen. Their help is an overview, which describes the
// main ones and only names the others.
const (
	mainCommands   = "start dev create destroy topics link links apply pub sub subscribers routes status members backup"
	mainStartFlags = "id data bind advertise listeners port-offset peer http join join-token-file bootstrap-expect " +
		"tls-cert tls-key tls-ca gossip-key-file insecure allow-from ice nats"
)

// The layout of an overview: the length of a line, and where the text begins after a name and after a flag.
const (
	overviewWidth = 80
	nameColumn    = 14
	flagColumn    = 29
)

const rootOverviewFormat = `%s

Usage:
  floe COMMAND

Main Commands:
%s
Other commands:
%s
Flags:
  --config FILE   --help   --version

floe COMMAND --help explains a command. floe reference prints the full text,
with environment variables and exit codes.

Example:
%s
`

const startOverviewFormat = `%s

Usage:
  floe start [--config FILE] [flags]

Main flags (a listener is HOST:PORT, :PORT or off):
%s
Other flags, which floe reference start explains:
%s
Example:
%s
`

func rootOverview(root *cobra.Command) string {
	var names []string
	rows := map[string]string{}
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() {
			names = append(names, c.Name())
			rows[c.Name()] = wrapRow("  "+c.Name(), nameColumn, overviewWidth, c.Short)
		}
	}
	var described strings.Builder
	for name := range strings.FieldsSeq(mainCommands) {
		described.WriteString(rows[name])
	}
	others := otherNames(commandGroups, names, mainCommands, "")
	return fmt.Sprintf(rootOverviewFormat, root.Long, described.String(), others, root.Example)
}

func startOverview(start *cobra.Command) string {
	flags := node.NewStartFlags()
	var described strings.Builder
	for name := range strings.FieldsSeq(mainStartFlags) {
		described.WriteString(flagRow(flags.Lookup(name)))
	}
	var names []string
	flags.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	others := otherNames(startFlagGroups, names, mainStartFlags, "--")
	firstParagraph, _, _ := strings.Cut(start.Long, "\n\n")
	return fmt.Sprintf(startOverviewFormat, firstParagraph, described.String(), others, start.Example)
}

func flagRow(f *pflag.Flag) string {
	value, text := pflag.UnquoteUsage(f)
	term := "  --" + f.Name + " " + value
	if f.NoOptDefVal != "" {
		term = "  --" + f.Name + "[=" + value + "]"
	}
	if f.DefValue != "" && f.DefValue != "0" {
		text += " (default " + f.DefValue + ")"
	}
	return wrapRow(term, flagColumn, overviewWidth, text)
}

// otherNames lists the names that are not among the words of described, by group and each after prefix.
func otherNames(groups []helpGroup, names []string, described, prefix string) string {
	others := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return slices.Contains(strings.Fields(described), name)
	})
	var b strings.Builder
	for _, s := range arrange(groups, others, func(name string) string { return name }) {
		b.WriteString(wrapRow("  "+s.title+":", nameColumn, overviewWidth, prefix+strings.Join(s.items, " "+prefix)))
	}
	return b.String()
}
