package cli

import (
	"runtime"
	"strings"
	"testing"
	"weak"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/scripts/floetest/needs"
)

// wordsOf returns the command's name as command-line arguments.
func wordsOf(c *command.Spec) []string {
	if c.Parent != "" {
		return []string{c.Parent, c.Name}
	}
	return []string{c.Name}
}

// The help of every command goes to stdout, and ends with an example that uses that command.
func TestHelpEndsWithAnExample(t *testing.T) {
	for _, c := range Commands() {
		code, out, errs := clitest.RunCancelled(t, nil, append(wordsOf(c), "--help")...)
		_, example, found := strings.Cut(out, "\nExample:\n")
		if code != 0 || errs != "" || !found || !strings.HasPrefix(example, "  ") || !strings.HasSuffix(example, c.Example[strings.LastIndex(c.Example, "\n")+1:]+"\n") {
			t.Errorf("%s --help: code %d, stderr %q, stdout %s", c.Name, code, errs, out)
		}
		if first, _, _ := strings.Cut(example, "\n"); !strings.Contains(first, strings.Join(wordsOf(c), " ")) {
			t.Errorf("%s: the example %q is about something else", c.Name, first)
		}
	}
}

// An empty value is a usage error for each flag of each command, never a crash.
func TestEmptyValuesAreUsageErrors(t *testing.T) {
	needs.Time(t)
	// Many commands share a flag. Outside the soak run, each definition is tested with only one of them.
	tried := map[[2]string]bool{}
	for _, c := range Commands() {
		flags := pflag.NewFlagSet(c.Name, pflag.ContinueOnError)
		c.AddFlags(flags, true)
		flags.Var(flagvalue.Text(""), "config", "")
		flags.VisitAll(func(f *pflag.Flag) {
			definition := [2]string{f.Name, f.Usage}
			if tried[definition] && !needs.Soaking("long") {
				return
			}
			tried[definition] = true
			args := append(wordsOf(c), "--"+f.Name+"=")
			for range c.Min {
				args = append(args, "x")
			}
			code, _, errs := clitest.RunCancelled(t, nil, args...)
			if code != 2 || !strings.Contains(errs, f.Name) {
				t.Errorf("floe %q: code %d, %s", args, code, errs)
			}
		})
	}
	for _, args := range [][]string{{"admin", "-e", ""}, {"remove", ""}, {"transfer", ""}, {"unsubscribe", "A", ""}, {"join", ""}, {"clusters", "add", "", "h:1"}, {"clusters", "add", "x", ""}} {
		if code, _, errs := clitest.RunCancelled(t, nil, args...); code != 2 || strings.Contains(errs, "panic") {
			t.Errorf("floe %q: code %d, %s", args, code, errs)
		}
	}
}

func TestNegativeNumbersAreArguments(t *testing.T) {
	tests := []struct{ in, want string }{
		{"link A B 3", "link A B 3"},
		{"link A B -3", "link -- A B -3"},
		{"link A B -3 --replace", "link --replace -- A B -3"},
		{"link --addr h:1 A B -3", "link --addr h:1 -- A B -3"},
		{"link --addr=h:1 A B -3 --timeout 1s", "link --addr=h:1 --timeout 1s -- A B -3"},
		{"link -- -A B -3", "link -- -A B -3"},
		{"link A -1 -- -B --x", "link -- A -1 -B --x"},
		{"pub A --cost -3 x", "pub A --cost -3 x"},
		{"pub A --cost -3 -4", "pub --cost -3 -- A -4"},
		{"create -5", "create -- -5"},
		{"pub A -18.5", "pub -- A -18.5"},
		{"pub A -1e-3", "pub -- A -1e-3"},
		{"pub A -.5", "pub -- A -.5"},
		{"--addr h:1 pub A -18.5", "pub --addr h:1 -- A -18.5"},
		{"pub A -", "pub A -"},
		{"pub A -h", "pub A -h"},
		{"topics", "topics"},
		{"nonsense -3", "nonsense -3"},
		{"-3", "-3"},
	}
	for _, tt := range tests {
		got := strings.Join(protectNegativeNumbers(newRoot(command.Process{}), strings.Fields(tt.in)), " ")
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.in, got, tt.want)
		}
	}
}

// Tests run thousands of commands in one process. A TLS handshake can wait for a whole GC cycle, because crypto/tls uses weak
// pointers, so on a busy machine a large heap makes handshakes time out.
func TestFinishedCommandIsGarbageCollected(t *testing.T) {
	out := new(strings.Builder)
	kept := weak.Make(out)
	if code := Run(t.Context(), []string{"version"}, command.Process{Out: out, Err: out, Env: clitest.NoEnv}); code != 0 {
		t.Fatalf("exit code %d: %s", code, out)
	}
	clitest.WaitFor(t, func() bool {
		runtime.GC()
		return kept.Value() == nil
	})
}

func TestCompletionOffersTheChoicesOfAFlag(t *testing.T) {
	_, out, _ := clitest.RunContext(t.Context(), nil, "__complete", "token", "add", "--role", "")
	if !strings.Contains(out, "cluster\n") {
		t.Errorf("got %q, want the roles", out)
	}
}

func TestNodePrintsTheVersionOfItsBinary(t *testing.T) {
	node, _ := clitest.StartNode(t)
	if want := "floe " + binaryVersion() + ", node "; !strings.Contains(node.Out.String(), want) {
		t.Errorf("got %q, want %q", node.Out.String(), want)
	}
}
