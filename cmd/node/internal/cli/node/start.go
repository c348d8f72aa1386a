package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"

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

func startCommands() []*command {
	return []*command{
		{name: "start", local: true,
			short:   "start a node",
			long:    startHelp,
			flags:   startFlags,
			example: "floe start\nfloe start --bind 127.0.0.2 --data n2 --join 127.0.0.1:7400",
			run:     runStart},
	}
}

// runStart runs the configured nodes until ctx is done.
func runStart(ctx context.Context, s *session, c *call) error {
	s.configWarnings = ignoredKeyWarnings(c.flags)
	err := s.start(ctx, c)
	if err != nil {
		_ = s.notify(statusAssignment(string(errorText(err)))) // the error is also printed
	}
	return err
}

func (s *session) start(ctx context.Context, c *call) error {
	plan, err := loadIceConfig(ctx, s.stdio, c, c.text("ice-config"))
	if err != nil && c.text("ice-config") != "" {
		return usagef("--ice-config: %v", err)
	} else if err != nil {
		return usagef("%v", err)
	}
	launches := planLaunches(c, plan)
	if err := plan.Err(); err != nil {
		return usagef("%v", err)
	}
	for _, l := range launches {
		if err := l.configure(s.stdio); err != nil {
			return withPropertyHint(err, plan)
		}
	}
	if err := s.prepareProcess(plan); err != nil {
		return err
	}
	return s.runLaunches(ctx, c.flags, plan, launches)
}

// startConfig builds and validates a node's Config from the flags, adding the secrets and the log output.
func startConfig(flags *pflag.FlagSet, std stdio, changes ...func(*server.Config)) (c server.Config, err error) {
	if flags.Changed("join-token") && flags.Changed("join-token-file") {
		return c, errTwoJoinTokens
	}
	c = configOf(flags)
	for _, change := range changes {
		change(&c)
	}
	c.LogOutput = std.err
	c.JoinToken = func() (string, error) { return joinToken(flags) }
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
		st.Status, st.Page = "floe status --addr "+n.HTTP, "http://"+n.HTTP+"/"
		if n.HTTPS {
			st.Page = "https://" + n.HTTP + "/"
			// floe status needs a role. The node's certificate has one, and is certain to exist on this host.
			st.Status += " --tls-ca " + c.TLS.CA + " --tls-cert " + c.TLS.Cert + " --tls-key " + c.TLS.Key
		}
	}
	return st
}

// logListeners logs where the node listens, and who may use plaintext listeners.
func logListeners(log hclog.Logger, n server.Info) {
	var all []any
	for _, name := range server.ListenerNames {
		if at := n.Listeners[name]; at != "" {
			all = append(all, name, at+plainText(n.Plain, name))
		}
	}
	log.Info("listening", all...)
}

// printStarted prints the summary: as one line of JSON if the log format is JSON, and in colour on a terminal.
func (s *session) printStarted(st started) {
	st.Warnings = slices.Concat(st.Warnings, s.configWarnings)
	if s.json {
		_ = s.printJSONLine(st) // a closed output must not end the node
		return
	}
	bold, blue, green := s.paint("1"), s.paint("36"), s.paint("32")
	s.linef("floe %s, node %s", st.Version, bold(st.Node))
	s.linef("data in %s", blue(st.Data))
	for _, name := range server.ListenerNames {
		if at := st.Listeners[name]; at != "" {
			s.linef("listening for %-10s %s%s", name, blue(at), plainText(st.Plain, name))
		}
	}
	s.printEach("note: %s", st.Notes)
	for _, w := range st.Warnings {
		s.linef("%s %s", s.paint("33")("warning:"), w)
	}
	if st.Status != "" {
		s.linef("%s shows its state", green(st.Status))
		if st.StatusByFile != "" {
			s.linef("%s does so after any restart", green(st.StatusByFile))
		}
		s.linef("its web page is %s", blue(st.Page))
	}
	s.linef("stop with %s", bold(st.Stop))
}

// printStopped prints how many events were left undelivered.
func (s *session) printStopped(left server.Undelivered) {
	switch {
	case s.json:
		// A closed output does not make the stop a failure.
		_ = s.printJSONLine(struct {
			Stopped     bool `json:"stopped"`
			Undelivered int  `json:"undelivered"`
			Saved       int  `json:"saved,omitempty"`
		}{true, left.Events, left.Saved})
		return
	case left.Events == 0:
		s.linef("stopped; no event was left undelivered")
	case left.Events == 1:
		s.linef("stopped; 1 event was left undelivered")
	default:
		s.linef("stopped; %d events were left undelivered", left.Events)
	}
	if left.Saved > 0 {
		s.linef("saved for delivery after the next start: %d", left.Saved)
	}
}

func firstOf(list string) string {
	first, _, _ := strings.Cut(list, " ")
	return first
}
