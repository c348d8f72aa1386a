package cli

import (
	"fmt"
	"slices"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest"
	"floe/transport/http/client"
)

func TestShellCompletesCommands(t *testing.T) {
	term := &terminal{shell: newShell(&command.Session{}, false, false)}
	for _, c := range []struct {
		before   []string
		in, out  string
		nonempty bool
	}{
		{nil, "routes ", "show ", true},
		{nil, "link ", "list ", true},
		{[]string{"routes"}, "show ", "routes ", true},
		{[]string{"meid"}, "owner ", "show ", true},
		{[]string{"routes", "show"}, "", "show ", false},
		{[]string{"nonsense"}, "", "routes ", false},
	} {
		got := term.candidates(c.before, "")
		if c.nonempty != (len(got) > 0) || c.nonempty && !slices.Contains(got, c.in) || slices.Contains(got, c.out) {
			t.Errorf("after %q: %q", c.before, got)
		}
	}
}

func TestShellCompletesFlags(t *testing.T) {
	term := &terminal{shell: newShell(&command.Session{}, false, false)}
	for _, before := range [][]string{{"routes", "lookup"}, {"routes", "lookup", "--stale"}} {
		if got := term.candidates(before, "--m"); !slices.Contains(got, "--meid ") || slices.Contains(got, "--count ") {
			t.Errorf("after %q: %q", before, got)
		}
	}
}

// The shell completes the queried node's topics and MEIDs, each only at the arguments that accept them.
func TestShellCompletesTopicsAndMEIDs(t *testing.T) {
	_, address := clitest.StartNode(t)
	for _, args := range [][]string{{"create", "News", "Net", "odd name"}, {"meid", "set", "10.0.0.1:38000", "gnb_001", "gnb_002", "cell_7"}} {
		clitest.MustRun(t, address, args...)
	}
	s := &command.Session{Config: client.Config{Addresses: []string{address}, Timeout: floetest.Patience}}
	s.Connect()
	defer s.Close()
	term := &terminal{shell: newShell(s, false, false), ctx: t.Context()}
	for _, c := range []struct{ line, want string }{
		{"subscribers Ne", "[Net  News ]"},
		{"link News ", `["odd name"  Net  News ]`},
		{"topics; link New", "[News ]"},
		{"meid owner gnb", "[gnb_001  gnb_002 ]"},
		{"meid set 10.0.0.1:38000 c", "[cell_7 ]"},
		{"create Ne", "[]"},
		{"settings snap", "[snapshot-threshold ]"},
		{"settings log-level w", "[warn ]"},
		{"routes relay o", "[off  on ]"},
		{"routes load testdata/usage", "[testdata/usage.txtar ]"},
		{"history --topic New", "[News ]"},
		{"routes load testd", "[testdata/]"},
	} {
		_, got, _ := term.complete(c.line, len(c.line))
		if slices.Sort(got); fmt.Sprint(got) != c.want {
			t.Errorf("%q: got %q, want %s", c.line, got, c.want)
		}
	}
}
