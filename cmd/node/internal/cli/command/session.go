package command

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/textfile"
)

// Session is the environment of a running command: its streams, its HTTP client and its output format.
type Session struct {
	outErr error // see checkedOut

	Process
	Client *client.Client
	JSON   bool
	// Shell is true inside floe admin. Line is then the command's line in the script, or 0 on a terminal.
	Shell bool
	Line  int
	// Config is the configuration of Client.
	Config client.Config
	// connectionFlags take another command to the same cluster; see flagsToConnect.
	connectionFlags string
	// selected, if not nil, is the client that SelectNode created.
	selected *client.Client
	// Meter shows the progress of a slow command. It is nil unless stderr is a terminal.
	Meter *console.Meter
	// Prompt reads a line in the interactive shell, whose line editor owns the terminal. Elsewhere it is nil.
	Prompt func(text string) (string, error)
	// TimeoutGiven is set if the user chose the timeout.
	TimeoutGiven bool
}

// NewSession creates a session from a command's flags.
func NewSession(std Process, c *Spec, flags *pflag.FlagSet) (*Session, error) {
	s := &Session{Process: std, JSON: flagvalue.BoolOr(flags, "json", false)}
	if c.Local || UsesDataDir(flags) {
		return s, nil
	}
	timeout, err := time.ParseDuration(flags.Lookup("timeout").Value.String())
	if err != nil {
		return nil, Usagef("--timeout: %v", err)
	}
	s.TimeoutGiven = flags.Changed("timeout")
	s.Config = client.Config{
		Addresses: strings.Split(flags.Lookup("addr").Value.String(), ","),
		Timeout:   timeout,
		Stale:     flagvalue.BoolOr(flags, "stale", false),
		OnStale:   func(c client.Copy) { console.Fprintf(std.Err, "stale: %s\n", c) },
		OnDiscard: func(d api.Discarded) { console.Fprintf(std.Err, "warning: %s\n", d.String()) },
		OnWarning: func(text string) { console.Fprintf(std.Err, "warning: %s\n", text) },
		OnBehind: func(nodes []string) {
			console.Fprintf(std.Err, "warning: the change of access is not applied on %s yet. A node that hears from no other "+
				"keeps serving events by the old access; see floe status\n", strings.Join(nodes, ", "))
		},
	}
	s.connectionFlags = flagsToConnect(flags)
	if !c.LoadsLate {
		err = s.LoadCredentials(flags)
	}
	if err != nil {
		return nil, err
	}
	if c.Slow {
		s.StartMeter()
	}
	s.Connect()
	return s, nil
}

// LoadCredentials reads the TLS files and the token into s.Config.
func (s *Session) LoadCredentials(flags *pflag.FlagSet) (err error) {
	s.Config.TLS, err = clientTLS(flags)
	if err != nil {
		return err
	}
	s.Config.Token, err = accessToken(flags, s.Process)
	return err
}

// clientTLS returns the TLS configuration from the --tls-* flags, or nil if they are not set.
func clientTLS(flags *pflag.FlagSet) (*tls.Config, error) {
	text := func(name string) string { return flags.Lookup(name).Value.String() }
	files := certs.Files{Cert: text("tls-cert"), Key: text("tls-key"), CA: text("tls-ca")}
	switch {
	case (files.Cert == "") != (files.Key == ""):
		return nil, Usagef("--tls-cert and --tls-key go together")
	case files.CA == "" && files.Cert != "":
		return nil, Usagef("--tls-cert needs --tls-ca, the cluster's CA")
	case files.CA == "":
		return nil, nil
	}
	config, err := certs.Client(files)
	if err != nil {
		return nil, Failure(fmt.Errorf("--tls-ca, --tls-cert, --tls-key: %w", err))
	}
	return config, nil
}

// Connect creates the client from s.Config.
func (s *Session) Connect() {
	s.Config.Sending, s.Config.Receiving, s.Config.SaveUndo = nil, nil, s.saveUndo
	if s.Meter != nil {
		s.Config.Sending, s.Config.Receiving = s.Meter.Sending, s.Meter.Receiving
	}
	s.Client = client.New(s.Config)
}

// Close stops the meter and closes the session's clients.
func (s *Session) Close() {
	s.Meter.Stop()
	if s.Client != nil {
		s.Client.Close()
	}
	s.CloseSelected()
}

// StartMeter starts a progress meter if stderr is a terminal.
func (s *Session) StartMeter() { s.Meter = console.StartMeter(s.Err) }

// accessToken returns the token from the file in --token-file, or else from FLOE_TOKEN.
func accessToken(flags *pflag.FlagSet, std Process) (string, error) {
	file := flags.Lookup("token-file").Value.String()
	if file == "" {
		if std.Env == nil {
			return "", nil
		}
		text, _ := std.Env("FLOE_TOKEN")
		return strings.TrimSpace(text), nil
	}
	return TokenIn("token-file", file)
}

// TokenIn reads a token from file. flag is used in error messages.
func TokenIn(flag, file string) (string, error) {
	b, err := readAtMost(file, tokenFileLimit)
	if err != nil {
		return "", Failure(fmt.Errorf("--%s: %w", flag, err))
	}
	text := strings.TrimSpace(textfile.Normalize(string(b)))
	if text == "" || strings.ContainsAny(text, " \t\r\n") || len(text) > 1024 {
		return "", Failure(fmt.Errorf("--%s %s: expected one line with a token", flag, file))
	}
	return text, nil
}

// Each calls do for every name. If there are several names, a refusal is only a warning, as in icestormadmin. Any other
// error stops the loop, and so do a lack of credentials or permissions and an outdated plan.
func (s *Session) Each(names []string, do func(string) error) error {
	for _, name := range names {
		err := do(name)
		if err == nil {
			continue
		}
		var e *api.Error
		if len(names) == 1 || !errors.As(err, &e) || e.Kind.Exit() != api.ExitRefused ||
			e.Kind == api.Cancelled || e.Kind == api.Unauthorized || e.Kind == api.Forbidden {
			return err
		}
		if e.Kind == api.Changed {
			return fmt.Errorf("stopped at %q: %w", name, err)
		}
		s.Warn("warning", err)
	}
	return nil
}
