package graph

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/topics/brief"
	"floe/transport/http/draw"
)

// Commands returns the commands for the whole graph: floe graph, apply and export.
func Commands() []*command.Spec {
	return []*command.Spec{
		{Name: "graph", HasJSON: true, HasStale: true, Shell: true,
			Short: "print the topic graph",
			Long: `Print the topic graph as a script for floe apply (icestormadmin accepts it too,
except for links to messages), as a Graphviz (dot) or Mermaid diagram, or as JSON.`,
			Flags: func(f *pflag.FlagSet) {
				f.Var(flagvalue.Choice("text", "text", "dot", "mermaid", "json"), "format", "text, dot, mermaid or json")
			},
			Example: "floe graph > graph.txt\nfloe graph --format dot > graph.dot",
			Run:     runGraph},
		applyCommand(),
		exportCommand(),
	}
}

func runGraph(ctx context.Context, s *command.Session, c *command.Call) error {
	g, err := s.Client.Graph(ctx)
	if err != nil {
		return err
	}
	s.JSON = s.JSON || c.Text("format") == "json"
	return s.Print(g, func() {
		switch c.Text("format") {
		case "dot":
			fmt.Fprint(s.Out, draw.Dot(g))
		case "mermaid":
			fmt.Fprint(s.Out, draw.Mermaid(g))
		default:
			fmt.Fprint(s.Out, draw.Script(g))
		}
	})
}

// briefList quotes the first few names.
func briefList(names []string) string {
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, strconv.Quote(name))
	}
	return brief.List(quoted, brief.Usual)
}
