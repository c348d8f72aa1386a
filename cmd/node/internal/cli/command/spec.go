package cli

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

// command is one row of the command table, which serves both the command line and the shell.
type command struct {
	// name is the command's last word. parent is the name of its parent command, if any.
	name, parent string
	// args is the usage text of the arguments. min and max limit their number; a negative max means no limit.
	args     string
	min, max int
	// short is a one-line summary, long the full help, and example one or more command lines.
	short, long, example string
	// runBy names the test that runs the example, if the test of docs/reference/commands.md cannot set it up. It is usually
	// empty.
	runBy string
	// flags, if not nil, adds the command's own flags.
	flags func(*pflag.FlagSet)

	hasJSON       bool // has --json
	hasStale      bool // has --stale
	slow          bool // has a longer default timeout, and a progress meter
	local         bool // contacts no node
	singleNode    bool // acts on a particular node, so it never fails over
	shell         bool // is also available in floe admin
	ownSettings   bool // reads the environment and --config itself
	loadsLate     bool // loads its credentials itself, once it knows that it needs a node
	argsChange    bool // reads without arguments, and makes a change with them
	createsTopics bool // its topic arguments are new names, so they are not completed

	// staleHint replaces the default advice to use --stale when there is no quorum.
	staleHint string
	// topic, node and meid, if not nil, report whether argument i is a topic, a node id or an MEID. They drive
	// completion, and the shell parses topics as icestormadmin does.
	topic, node, meid func(i int) bool
	// choices returns the keywords that may follow args. If it is nil, they are the lower-case words of the usage text.
	choices func(args []string) []string
	// run executes the command. It is nil for a command that only has subcommands.
	run func(ctx context.Context, s *session, c *call) error
}

const defaultAddr = "127.0.0.1:" + defaultHTTPPort

// withHint adds advice to an error: --stale for a read without quorum, and --addr if the default address refuses the
// connection.
func (c *command) withHint(s *session, args []string, err error) error {
	known, ok := errors.AsType[*api.Error](err)
	if !ok || errors.As(err, new(*nodeDownError)) {
		return err
	}
	hinted, reads := *known, c.hasStale && !(c.argsChange && len(args) > 0)
	switch {
	case known.Kind == api.NoQuorum && reads && !s.config.Stale:
		hinted.Message += "; " + cmp.Or(c.staleHint, "--stale reads the node's local replica")
	case known.Kind == api.Unreachable && errors.Is(err, syscall.ECONNREFUSED) && s.usesDefaultAddr():
		hinted.Message += "; start a node with floe start, or set --addr or FLOE_ADDR, " +
			"or name the node's file with --config, or with --ice-config if it replaced icebox"
	default:
		return err
	}
	return &hinted
}

func (s *session) usesDefaultAddr() bool {
	if len(s.config.Addresses) != 1 {
		return false
	}
	_, address := client.SplitAddress(s.config.Addresses[0])
	return address == defaultAddr
}

// path returns the command's full name, such as "routes load".
func (c *command) path() string { return strings.TrimSpace(c.parent + " " + c.name) }

// call holds the parsed arguments and flags of one invocation.
type call struct {
	args  []string
	flags *pflag.FlagSet
	// instances[i] is the INSTANCE/ prefix of argument i, if it names another cluster. Only the shell sets it.
	instances []string
}

func (c *call) bool(name string) bool {
	v, err := c.flags.GetBool(name)
	return err == nil && v
}

func (c *call) text(name string) string {
	f := c.flags.Lookup(name)
	if f == nil {
		return ""
	}
	return f.Value.String()
}

func (c *call) duration(name string) time.Duration {
	d, _ := time.ParseDuration(c.text(name)) // validated when it was set
	return d
}

// list returns the items of a flag that may be repeated.
func (c *call) list(name string) []string {
	if l, ok := c.flags.Lookup(name).Value.(*list); ok {
		return l.items
	}
	return nil
}

// commandTable lists all commands in the order of the help.
func commandTable() []*command {
	return slices.Concat(
		startCommands(), devCommands(), debugCommands(),
		configCommands(), topicCommands(), linkCommands(), eventCommands(), graphCommands(),
		routeCommands(), meidCommands(), messageCommands(), traceCommands(), historyCommands(), topCommands(),
		clientCommands(), inShell(policyCommands()), inShell(failedCommands()),
		nodeCommands(), settingCommands(), backupCommands(), recoverCommands(), clusterCommands(), importCommands(),
		certCommands(), tokenCommands(), inShell(accessCommands()), keyCommands(), shellCommands(), binaryCommands(),
	)
}

// inShell makes a group of commands available in floe admin.
func inShell(commands []*command) []*command {
	for _, c := range commands {
		c.shell = true
	}
	return commands
}

func everyArg(int) bool   { return true }
func firstArg(i int) bool { return i == 0 }
func twoArgs(i int) bool  { return i < 2 }
func laterArg(i int) bool { return i > 0 }

// addrOfOne is the help of --addr for single-node commands.
const addrOfOne = "HTTP address `HOST[:PORT]` of the node; or a list of any nodes, among which ID is looked up"

// addFlags adds a command's flags. If shared is true, it also adds the connection flags, which commands in the shell
// inherit from floe admin instead.
func (c *command) addFlags(flags *pflag.FlagSet, shared bool) {
	if c.flags != nil {
		c.flags(flags)
	}
	if c.hasJSON {
		flags.Bool("json", false, "print JSON")
	}
	if c.local {
		return
	}
	if c.hasStale {
		flags.Bool("stale", false, "read the node's local replica, even without quorum; its age is printed on stderr")
	}
	if shared {
		help := "HTTP addresses `HOST[:PORT],...` of nodes, tried in order; may start with https:// or http://"
		if c.singleNode {
			help = addrOfOne
		}
		flags.Var(newNodes(defaultAddr), "addr", help)
		flags.Var(newText(""), "ice-config",
			"Ice configuration `FILE` of a node that runs in place of icebox, to find its address")
		flags.Var(newText(""), "token-file", "`FILE` with your token; or set FLOE_TOKEN")
		flags.Var(newText(""), "tls-ca", "`FILE` with the cluster's CA certificate; turns on TLS")
		flags.Var(newText(""), "tls-cert", "client certificate `FILE`")
		flags.Var(newText(""), "tls-key", "private key `FILE` for --tls-cert")
		flags.Var(newDuration(timeoutFor(c)), "timeout", "request timeout, such as 5s")
	}
}

// number returns the value of a numeric flag, which was validated when it was set.
func (c *call) number(name string) int64 {
	n, _ := strconv.ParseInt(c.text(name), 10, 64)
	return n
}

// int32 returns the value of a numeric flag, which was validated when it was set.
func (c *call) int32(name string) int32 { return int32(c.number(name)) }

// needFlags returns a usage error unless all the flags were given.
func (c *call) needFlags(command string, names ...string) error {
	for _, name := range names {
		if !c.flags.Changed(name) {
			return usagef("`%s' needs --%s", command, name)
		}
	}
	return nil
}
