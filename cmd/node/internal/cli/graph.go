package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/server"
	"floe/cmd/node/internal/textfile"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/draw"
	"floe/transport/http/script"
)

// scriptLimit is the size limit of a graph script, in bytes.
const scriptLimit = 16 << 20

func graphCommands() []*command {
	return []*command{
		{name: "graph", hasJSON: true, hasStale: true, shell: true,
			short: "print the topic graph",
			long: `Print the topic graph as a script for floe apply (icestormadmin accepts it too,
except for links to messages), as a Graphviz (dot) or Mermaid diagram, or as JSON.`,
			flags: func(f *pflag.FlagSet) {
				f.Var(newChoice("text", "text", "dot", "mermaid", "json"), "format", "text, dot, mermaid or json")
			},
			example: "floe graph > graph.txt\nfloe graph --format dot > graph.dot",
			run:     runGraph},
		{name: "apply", args: "FILE|-", min: 1, max: 1, hasJSON: true, slow: true,
			short: "apply a graph script or a route file",
			long: `Apply a script of create and link commands atomically. Topics, links and costs are
added or updated; only --prune removes what the script does not name. A file that
begins with newrt, updatert or meid_map is a route file, and is handled as by floe
routes.

If no node can be reached, --check validates the file by itself, and names on
standard error what only a cluster can check.`,
			flags: func(f *pflag.FlagSet) {
				f.Bool("prune", false, "remove topics and links that the script does not name")
				f.Bool("check", false, "only validate the file; also works without a node")
				f.Bool("diff", false, "only print what would change")
			},
			example: "floe apply --diff graph.txt\nfloe apply routes.txt",
			run:     runApply},
	}
}

func runGraph(ctx context.Context, s *session, c *call) error {
	g, err := s.client.Graph(ctx)
	if err != nil {
		return err
	}
	s.json = s.json || c.text("format") == "json"
	return s.print(g, func() {
		switch c.text("format") {
		case "dot":
			fmt.Fprint(s.out, draw.Dot(g))
		case "mermaid":
			fmt.Fprint(s.out, draw.Mermaid(g))
		default:
			fmt.Fprint(s.out, draw.Script(g))
		}
	})
}

func runApply(ctx context.Context, s *session, c *call) error {
	text, err := s.file(c.args[0], server.RoutesLimit)
	if err != nil {
		return err
	}
	check, diff := c.bool("check"), c.bool("diff")
	switch routes := isRouteText(text); {
	case routes && c.bool("prune"):
		return usagef("--prune is for graph scripts; a full table (newrt) always replaces the previous one")
	case routes && diff:
		return s.diffRoutes(ctx, c.args[0], text)
	case routes && check:
		return s.checkRoutes(ctx, text)
	case routes:
		return s.loadRoutes(ctx, c.args[0], text, nil)
	case len(text) > scriptLimit:
		return fmt.Errorf("%s: more than %d bytes", c.args[0], scriptLimit)
	}
	return s.applyGraph(ctx, c, text)
}

func (s *session) applyGraph(ctx context.Context, c *call, text string) error {
	check, diff := c.bool("check"), c.bool("diff")
	commands, invalid := script.All(text) // the node reports an invalid script
	notUTF8 := func(c script.Command) bool { return !utf8.ValidString(strings.Join(c.Texts(), " ")) }
	if !slices.ContainsFunc(commands, notUTF8) {
		text = strings.ToValidUTF8(text, "?") // the invalid bytes are only in comments
	}
	wipes := c.bool("prune") && !check && !diff && invalid == nil && len(commands) == 0
	if wipes && isTerminal(s.in) {
		if yes := s.confirm(c.args[0] + " is empty or has only comments; destroy every topic?"); !yes {
			return errors.New("nothing was changed")
		}
	}
	applied, err := s.client.Apply(ctx, api.Apply{Script: text, Prune: c.bool("prune"), Check: check || diff})
	if check && !diff && noNode(err) {
		return checkScriptOffline(s, text, err)
	}
	if err != nil {
		return err
	}
	if wipes && len(applied.Changes) > 0 {
		fprintf(s.err, "warning: %s is empty or has only comments, so --prune destroyed every topic; "+
			"to undo: floe revert --to %d\n", c.args[0], applied.Index-1)
	} else if invalid == nil && len(commands) == 0 {
		fprintf(s.err, "warning: %s is empty or has only comments\n", c.args[0])
	}
	return s.print(applied, func() { s.printApplied(applied, check && !diff) })
}

// noNode reports whether err means that no connection to a node could be opened. It is false if something responded,
// such as a node with an untrusted certificate.
func noNode(err error) bool {
	failed, ok := errors.AsType[*api.Error](err)
	if !ok || failed.Kind != api.Unreachable {
		return false
	}
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// checkScriptOffline validates a graph script without a cluster. unreachable is the reason why there is none.
func checkScriptOffline(s *session, text string, unreachable error) error {
	summary, err := http.CheckScript(text)
	if err != nil {
		return err
	}
	var unchecked []string
	if len(summary.Required) > 0 {
		unchecked = append(unchecked, "whether these topics exist: "+briefList(summary.Required))
	}
	unchecked = append(unchecked, "your permissions", "what would change")
	result := struct {
		api.Applied
		Unchecked []string `json:"unchecked"`
	}{api.Applied{Changes: []api.Change{}}, unchecked}
	defer s.warn("warning", fmt.Errorf("%w; not checked: %s", unreachable, strings.Join(unchecked, "; ")))
	return s.print(result, func() {
		s.linef("the script is valid; it has %s and %s",
			api.Plural(summary.Topics, "topic"), api.Plural(summary.Links, "link"))
	})
}

// briefList quotes the first few names.
func briefList(names []string) string {
	var quoted []string
	for _, name := range names[:min(len(names), briefLines)] {
		quoted = append(quoted, strconv.Quote(name))
	}
	if more := len(names) - len(quoted); more > 0 {
		quoted = append(quoted, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(quoted, ", ")
}

// isRouteText reports whether text is a route file rather than a graph script, judging by its first record.
func isRouteText(text string) bool {
	for line := range strings.Lines(strings.ReplaceAll(text, "\r", "\n")) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		word, _, _ := strings.Cut(line, "|")
		switch strings.TrimSpace(word) {
		case "newrt", "updatert", "meid_map":
			return true
		}
		return false
	}
	return false
}

// file returns the normalized contents of a file, or of stdin if path is "-". It fails beyond limit bytes.
func (s *session) file(path string, limit int64) (string, error) {
	var text strings.Builder
	in := s.in
	if path == "-" && s.shell {
		return "", errShellInput
	}
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return "", err
		}
		defer f.Close()
		in = f
		if info, err := f.Stat(); err == nil {
			text.Grow(int(min(info.Size(), limit)))
		}
	}
	n, err := io.Copy(&text, io.LimitReader(in, limit+1))
	if err == nil && n > limit {
		err = fmt.Errorf("%s: more than %d bytes", path, limit)
	}
	return textfile.Normalize(text.String()), err
}

func (s *session) printApplied(a api.Applied, count bool) {
	if count {
		s.linef("the script is valid; it would make %s", api.Plural(len(a.Changes), "change"))
		return
	}
	if len(a.Changes) == 0 {
		s.linef("no change")
	}
	for _, c := range a.Changes {
		s.linef("%s", changeText(c))
	}
}

func changeText(c api.Change) string {
	switch c.Op {
	case "create":
		return "+ topic " + c.From
	case "destroy":
		return "- topic " + c.From
	case "link":
		return fmt.Sprintf("+ %s to %s with cost %d", c.From, c.To, c.Cost)
	case "subscribe":
		return "+ subscriber " + c.To + " of " + c.From
	case "unsubscribe":
		return "- subscriber " + c.To + " of " + c.From
	case "cost":
		return fmt.Sprintf("~ %s to %s with cost %d, was %d", c.From, c.To, c.Cost, c.Was)
	}
	return fmt.Sprintf("- %s to %s", c.From, c.To)
}
