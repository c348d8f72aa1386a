package command

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// Spec is one row of the command table, which serves both the command line and the shell.
type Spec struct {
	// Name is the command's last word. Parent is the name of its parent command, if any.
	Name, Parent string
	// Args is the usage text of the arguments. Min and Max limit their number; a negative Max means no limit.
	Args     string
	Min, Max int
	// Short is a one-line summary, Long the full help, and Example one or more command lines.
	Short, Long, Example string
	// RunBy names the test that runs the example, if the test of docs/reference/commands.md cannot set it up. It is usually
	// empty.
	RunBy string
	// Flags, if not nil, adds the command's own flags.
	Flags func(*pflag.FlagSet)

	HasJSON       bool // has --json
	HasStale      bool // has --stale
	Slow          bool // has a longer default timeout, and a progress meter
	Local         bool // contacts no node
	SingleNode    bool // acts on a particular node, so it never fails over
	Shell         bool // is also available in floe admin
	NodeFlags     bool // its flags are a node's settings, so a later value overrides an earlier one
	OwnSettings   bool // reads the environment and --config itself
	LoadsLate     bool // loads its credentials itself, once it knows that it needs a node
	ArgsChange    bool // reads without arguments, and makes a change with them
	CreatesTopics bool // its topic arguments are new names, so they are not completed

	// StaleHint replaces the default advice to use --stale when there is no quorum.
	StaleHint string
	// Topic, Node and MEID, if not nil, report whether argument i is a topic, a node id or an MEID. They drive
	// completion, and the shell parses topics as icestormadmin does.
	Topic, Node, MEID func(i int) bool
	// Choices returns the keywords that may follow args. If it is nil, they are the lower-case words of the usage text.
	Choices func(args []string) []string
	// Run executes the command. It is nil for a command that only has subcommands.
	Run func(ctx context.Context, s *Session, c *Call) error
}

const defaultAddr = "127.0.0.1:" + flagvalue.DefaultHTTPPort

// WithHint adds advice to an error: --stale for a read without quorum, and --addr if the default address refuses the
// connection.
func (c *Spec) WithHint(s *Session, args []string, err error) error {
	known, ok := errors.AsType[*api.Error](err)
	if !ok || errors.As(err, new(*NodeDownError)) {
		return err
	}
	hinted, reads := *known, c.HasStale && !(c.ArgsChange && len(args) > 0)
	switch {
	case known.Kind == api.NoQuorum && reads && !s.Config.Stale:
		hinted.Message += "; " + cmp.Or(c.StaleHint, "--stale reads the node's local replica")
	case known.Kind == api.Unreachable && errors.Is(err, syscall.ECONNREFUSED) && s.usesDefaultAddr():
		hinted.Message += "; start a node with floe start, or set --addr or FLOE_ADDR, " +
			"or name the node's file with --config, or with --ice-config if it replaced icebox"
	default:
		return err
	}
	return &hinted
}

func (s *Session) usesDefaultAddr() bool {
	if len(s.Config.Addresses) != 1 {
		return false
	}
	_, address := client.SplitAddress(s.Config.Addresses[0])
	return address == defaultAddr
}

// Path returns the command's full name, such as "routes load".
func (c *Spec) Path() string { return strings.TrimSpace(c.Parent + " " + c.Name) }

// EveryArg selects all arguments, for Spec.Topic, Spec.Node or Spec.MEID.
func EveryArg(int) bool { return true }

// FirstArg selects the first argument.
func FirstArg(i int) bool { return i == 0 }

// TwoArgs selects the first two arguments.
func TwoArgs(i int) bool { return i < 2 }

// LaterArg selects all arguments but the first.
func LaterArg(i int) bool { return i > 0 }

// AddrOfOne is the help of --addr for single-node commands.
const AddrOfOne = "HTTP address `HOST[:PORT]` of the node; or a list of any nodes, among which ID is looked up"

// connectionFlags select a node and the credentials for it. A later value overrides an earlier one, such as that of a
// wrapper script.
var connectionFlags = []string{"addr", "ice-config", "token-file", "tls-ca", "tls-cert", "tls-key", "timeout"}

// AddFlags adds a command's flags. If shared is true, it also adds the connection flags, which commands in the shell
// inherit from floe admin instead. Apart from those and a node's flags, none lets a repeat replace its value.
func (c *Spec) AddFlags(flags *pflag.FlagSet, shared bool) {
	if c.Flags != nil {
		c.Flags(flags)
	}
	flags.VisitAll(func(f *pflag.Flag) {
		if !c.NodeFlags && !slices.Contains(connectionFlags, f.Name) {
			flagvalue.RefuseRepeats(f)
		}
	})

	if c.HasJSON {
		flags.Bool("json", false, "print JSON")
	}
	if c.Local {
		return
	}
	if c.HasStale {
		flags.Bool("stale", false, "read the node's local replica, even without quorum; its age is printed on stderr")
	}
	if shared {
		help := "HTTP addresses `HOST[:PORT],...` of nodes, tried in order; may start with https:// or http://"
		if c.SingleNode {
			help = AddrOfOne
		}
		flags.Var(flagvalue.HTTPAddresses(defaultAddr), "addr", help)
		flags.Var(flagvalue.Text(""), "ice-config",
			"Ice configuration `FILE` of a node that runs in place of icebox, to find its address")
		flags.Var(flagvalue.Text(""), "token-file", "`FILE` with your token; or set FLOE_TOKEN")
		flags.Var(flagvalue.Text(""), "tls-ca", "`FILE` with the cluster's CA certificate; turns on TLS")
		flags.Var(flagvalue.Text(""), "tls-cert", "client certificate `FILE`")
		flags.Var(flagvalue.Text(""), "tls-key", "private key `FILE` for --tls-cert")
		flags.Var(flagvalue.Duration(TimeoutFor(c)), "timeout", "request timeout, such as 5s")
	}
}

// TimeoutFor returns a command's default timeout.
func TimeoutFor(c *Spec) time.Duration {
	if c.Slow {
		return 60 * time.Second
	}
	return 5 * time.Second
}
