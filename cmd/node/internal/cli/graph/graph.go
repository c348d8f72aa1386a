package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/textfile"
	"floe/transport/http/api"
	"floe/transport/http/draw"
)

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
		applyCommand(),
		exportCommand(),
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
