package node

import (
	"context"
	"slices"
	"strings"

	"al.essio.dev/pkg/shellescape"
	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/security"
	"floe/cmd/node/internal/server"
)

const startHelp = `Start a node. A new node bootstraps a single-node cluster, or joins the cluster
at --join. With --join and --bootstrap-expect N, N new nodes bootstrap one
together. Later starts resume from the data directory.

A listener is HOST:PORT, :PORT (on the --bind address) or off. Listening beyond
loopback requires --allow-from for plaintext Ice, RMR, --nbi and --metrics, and
either TLS (--tls-cert, --tls-key, --tls-ca; see floe cert) or --insecure for the
peer and HTTP ports. --listeners peer,http opens only the named listeners.

floe --Ice.Config=FILE, with no command, runs in place of icebox: it is short for
floe start --icebox --ice-config FILE. The file's endpoints then listen and admit
clients as IceStorm's do, without --allow-from. floe config check FILE shows what
floe does with each property.

SIGTERM or Ctrl-C stops the node. It delivers queued events within --stop-timeout
and saves the rest for the next start.`

// StartCommands returns floe start.
func StartCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "start", Local: true, NodeFlags: true,
			Short:   "start a node",
			Long:    startHelp,
			Flags:   startFlags,
			Example: "floe start\nfloe start --bind 127.0.0.2 --data n2 --join 127.0.0.1:7400",
			Run:     runStart},
	}
}

// runStart runs the configured nodes until ctx is done.
func runStart(ctx context.Context, s *command.Session, c *command.Call) error {
	err := startNodes(ctx, s, c)
	if err != nil {
		_ = notify(s, statusAssignment(string(console.ErrorText(err)))) // the error is also printed
	}
	return err
}

func startNodes(ctx context.Context, s *command.Session, c *command.Call) error {
	plan, err := loadIceConfig(ctx, s.Process, c, c.Text("ice-config"))
	if err != nil && c.Text("ice-config") != "" {
		return command.Usagef("--ice-config: %v", err)
	} else if err != nil {
		return command.Usagef("%v", err)
	}
	launches := planLaunches(c, plan)
	if err := plan.Err(); err != nil {
		return command.Usagef("%v", err)
	}
	for _, l := range launches {
		if err := l.configure(s.Process); err != nil {
			return withPropertyHint(err, plan)
		}
	}
	if err := prepareProcess(s, plan); err != nil {
		return err
	}
	return runLaunches(ctx, s, c.Flags, plan, launches)
}

// startConfig builds and validates a node's Config from the flags, adding the secrets and the log output.
func startConfig(flags *pflag.FlagSet, std command.Process, changes ...func(*server.Config)) (c server.Config, err error) {
	if flags.Changed("join-token") && flags.Changed("join-token-file") {
		return c, security.ErrTwoJoinTokens
	}
	c = ConfigOf(flags)
	c.Version = std.Version
	for _, change := range changes {
		change(&c)
	}
	c.LogOutput = std.Err
	c.JoinToken = func() (string, error) { return security.JoinToken(flags) }
	if err = c.Check(); err == nil {
		c.GossipKey, err = gossipKey(flags.Lookup("gossip-key-file").Value.String(), std)
	}
	return c, err
}

// started is the summary that a node prints when it starts.
type started struct {
	Version   string            `json:"version"`
	Node      string            `json:"node"`
	Data      string            `json:"data"`
	Listeners map[string]string `json:"listeners"`
	// Plain maps each plaintext listener to the remote address ranges that may use it.
	Plain map[string][]string `json:"plain"`
	// Warnings describes the listeners that bypass authentication, and the keys of --config that have no effect.
	Warnings []string `json:"warnings,omitempty"`
	// Notes explains who can reach a node that runs in place of icebox.
	Notes []string `json:"notes,omitempty"`
	// Status is the floe status command line for this node. It is empty if the HTTP listener is off.
	Status string `json:"status,omitempty"`
	// StatusByFile is a floe status command line that stays valid across restarts, in place of icebox.
	StatusByFile string `json:"status_by_file,omitempty"`
	// Page is the URL of the web page. It is empty if the HTTP listener is off.
	Page string `json:"page,omitempty"`
	Stop string `json:"stop"`
}

func startedOf(c server.Config, n server.Info) started {
	st := started{Version: c.Version, Node: n.ID, Data: c.DataDir, Listeners: n.Listeners, Plain: n.Plain,
		Warnings: n.Warnings, Notes: n.Notes, Stop: "Ctrl-C or SIGTERM"}
	if n.HTTP != "" {
		st.Status, st.Page = "floe status --addr "+shellescape.Quote(n.HTTP), "http://"+n.HTTP+"/"
		if n.HTTPS {
			st.Page = "https://" + n.HTTP + "/"
			// floe status needs a role. The node's certificate has one, and is certain to exist on this host.
			st.Status += " " + shellescape.QuoteCommand([]string{"--tls-ca", c.TLS.CA, "--tls-cert", c.TLS.Cert, "--tls-key", c.TLS.Key})
		}
	}
	return st
}

// logListeners logs where the node listens, and who may use plaintext listeners.
func logListeners(log hclog.Logger, n server.Info) {
	var all []any
	for _, name := range server.ListenerNames {
		if at := n.Listeners[name]; at != "" {
			all = append(all, name, at+PlaintextNote(n.Plain, name))
		}
	}
	log.Info("listening", all...)
}

// printStarted prints the summary: as one line of JSON if the log format is JSON, and in colour on a terminal.
func printStarted(s *command.Session, st started) {
	if s.JSON {
		_ = s.PrintJSONLine(st) // a closed output must not end the node
		return
	}
	bold, blue, green := paint(s, "1"), paint(s, "36"), paint(s, "32")
	s.Linef("floe %s, node %s", st.Version, bold(st.Node))
	s.Linef("data in %s", blue(st.Data))
	for _, name := range server.ListenerNames {
		if at := st.Listeners[name]; at != "" {
			s.Linef("listening for %-10s %s%s", name, blue(at), PlaintextNote(st.Plain, name))
		}
	}
	s.PrintEach("note: %s", st.Notes)
	for _, w := range st.Warnings {
		s.Linef("%s %s", paint(s, "33")("warning:"), w)
	}
	if st.Status != "" {
		s.Linef("%s shows its state", green(st.Status))
		if st.StatusByFile != "" {
			s.Linef("%s does so after any restart", green(st.StatusByFile))
		}
		s.Linef("its web page is %s", blue(st.Page))
	}
	s.Linef("stop with %s", bold(st.Stop))
}

// sharesTerminal reports whether a person reads the summary and the log together.
func sharesTerminal(s *command.Session) bool {
	return !s.JSON && console.WritesToTerminal(s.Out) && console.WritesToTerminal(s.Err)
}

// repeatPage prints the address of the web page again once the node has started, because the log of the start pushes
// the summary up the screen.
func repeatPage(s *command.Session, page string, awaitStarted func() bool) {
	if awaitStarted() {
		s.Linef("started; its web page is %s", paint(s, "36")(page))
	}
}

// printStopped prints how many events were left undelivered.
func printStopped(s *command.Session, left server.Undelivered) {
	switch {
	case s.JSON:
		// A closed output does not make the stop a failure.
		_ = s.PrintJSONLine(struct {
			Stopped     bool `json:"stopped"`
			Undelivered int  `json:"undelivered"`
			Saved       int  `json:"saved,omitempty"`
		}{true, left.Events, left.Saved})
		return
	case left.Events == 0:
		s.Linef("stopped; no event was left undelivered")
	case left.Events == 1:
		s.Linef("stopped; 1 event was left undelivered")
	default:
		s.Linef("stopped; %d events were left undelivered", left.Events)
	}
	if left.Saved > 0 {
		s.Linef("saved for delivery after the next start: %d", left.Saved)
	}
}

// PlaintextNote describes who may connect to a plaintext listener. It returns "" for other listeners.
func PlaintextNote(plain map[string][]string, name string) string {
	ranges, is := plain[name]
	switch {
	case !is:
		return ""
	case len(ranges) == 0:
		return "  plain, this machine only"
	case slices.Contains(ranges, "0.0.0.0/0"):
		return "  plain, anybody"
	}
	return "  plain, loopback and " + strings.Join(ranges, ", ")
}
