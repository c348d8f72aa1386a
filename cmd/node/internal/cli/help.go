package cli

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// helpWidth is the maximum length of a line of help.
const helpWidth = 100

// helpGroup is one section of the help.
type helpGroup struct {
	title string
	// names holds the members in display order, separated by spaces. A * stands for any text.
	names string
}

// commandGroups arranges the top-level commands by task.
var commandGroups = []helpGroup{
	{"Nodes", "start dev config settings ready drain"},
	{"Topics", "create destroy topics link unlink links graph export apply admin"},
	{"Events", "pub sub subscribers unsubscribe policy group failed slice"},
	{"RMR", "routes meid send recv"},
	{"Monitoring", "status top clients disconnect trace watch debug"},
	{"Cluster", "members join leave remove scale-down transfer clusters"},
	{"Data", "backup restore history revert recover salvage import"},
	{"Security", "cert token access keys"},
	{"General", "version completion reference"},
}

// startFlagGroups arranges the flags of floe start by task, in the help and in the reference.
// A flag belongs to the first group that matches it.
var startFlagGroups = []helpGroup{
	{"Node", "id data log-* stop-*"},
	{"Addresses", "bind advertise listeners port-offset peer http metrics max-connections max-per-address"},
	{"Cluster", "join join-* bootstrap-expect non-voter rejoin leave-on-stop auto-remove* timing"},
	{"Security", "tls-* gossip-key-file clusters-ca insecure allow-*"},
	{"Storage", "disk-stall on-storage-error snapshot-*"},
	{"Delivery", "queue-* spool-* flush-interval discard-interval send-timeout message-size-max link-message-size-max"},
	{"Ice", "ice ice-* icebox slice slice-*"},
	{"NATS", "nats nats-*"},
	{"RMR", "rmr rmr-* rtg rtg-* nbi nbi-* seed-routes routes-file probe refuse-reserved app-expire"},
}

// ungrouped is the title for the items that no group matches.
const ungrouped = "Other"

// section is a titled list of items.
type section[T any] struct {
	title string
	items []T
}

// arrange distributes items among groups. It omits empty groups.
func arrange[T any](groups []helpGroup, items []T, name func(T) string) (sections []section[T]) {
	rest := slices.Clone(items)
	for _, g := range append(slices.Clip(groups), helpGroup{ungrouped, "*"}) {
		s := section[T]{title: g.title}
		for pattern := range strings.FieldsSeq(g.names) {
			rest = slices.DeleteFunc(rest, func(item T) bool {
				matches, _ := path.Match(pattern, name(item)) // the patterns are valid
				if matches {
					s.items = append(s.items, item)
				}
				return matches
			})
		}
		if len(s.items) > 0 {
			sections = append(sections, s)
		}
	}
	return sections
}

// helpText returns the help of a command. The example is last, where it stays on screen.
func helpText(cmd *cobra.Command) string {
	switch cmd.CommandPath() {
	case "floe":
		return rootOverview(cmd)
	case "floe start":
		return startOverview(cmd)
	}
	parts := []string{cmp.Or(cmd.Long, cmd.Short)}
	add := func(title, body string) {
		if body = strings.TrimRight(body, " \n"); body != "" {
			parts = append(parts, title+":\n"+body)
		}
	}
	subcommands := slices.DeleteFunc(slices.Clone(cmd.Commands()),
		func(c *cobra.Command) bool { return !c.IsAvailableCommand() })
	var usage []string
	if len(subcommands) == 0 || takesArguments(cmd) {
		usage = append(usage, cmd.UseLine())
	}
	if len(subcommands) > 0 {
		usage = append(usage, cmd.CommandPath()+" COMMAND")
	}
	add("Usage", indent(strings.Join(usage, "\n")))
	add("Commands", commandList(subcommands))
	var own []*pflag.Flag
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { own = append(own, f) })
	add("Flags", flagList(own))
	add("Flags of all commands", cmd.InheritedFlags().FlagUsagesWrapped(helpWidth))
	add("Example", cmd.Example)
	return strings.Join(parts, "\n\n") + "\n"
}

func commandList(commands []*cobra.Command) string {
	var b strings.Builder
	for _, c := range commands {
		b.WriteString(helpRow("  "+c.Name(), c.NamePadding()+3, c.Short))
	}
	return b.String()
}

func flagList(flags []*pflag.Flag) string {
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	set.SortFlags = false
	for _, f := range flags {
		set.AddFlag(f)
	}
	return set.FlagUsagesWrapped(helpWidth)
}

// helpRow returns term, followed by text in a wrapped column that begins after column characters. If term reaches into
// that column, the text begins on the next line.
func helpRow(term string, column int, text string) string {
	return wrapRow(term, column, helpWidth, text)
}

// wrapRow is helpRow for lines of the given width.
func wrapRow(term string, column, width int, text string) string {
	var b strings.Builder
	line := term
	for word := range strings.FieldsSeq(text) {
		if line == term && len(term) >= column || len(line)+1+len(word) > width {
			b.WriteString(line + "\n")
			line = ""
		}
		line += strings.Repeat(" ", max(1, column-len(line))) + word
	}
	return b.String() + line + "\n"
}
