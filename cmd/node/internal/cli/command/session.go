package cli

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/term"

	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// session is the environment of a running command: its streams, its HTTP client and its output format.
type session struct {
	stdio
	client *client.Client
	json   bool
	// shell is true inside floe admin. line is then the command's line in the script, or 0 on a terminal.
	shell bool
	line  int
	// config is the configuration of client.
	config client.Config
	// connectionFlags take another command to the same cluster; see flagsToConnect.
	connectionFlags string
	// selected, if not nil, is the client that selectNode created.
	selected *client.Client
	// meter shows the progress of a slow command. It is nil unless stderr is a terminal.
	meter *meter
	// prompt reads a line in the interactive shell, whose line editor owns the terminal. Elsewhere it is nil.
	prompt func(text string) (string, error)
	// timeoutGiven is set if the user chose the timeout.
	timeoutGiven bool
	// configWarnings are printed when a node has started.
	configWarnings []string
}

// newSession creates a session from a command's flags.
func newSession(std stdio, c *command, flags *pflag.FlagSet) (*session, error) {
	s := &session{stdio: std, json: flagBool(flags, "json", false)}
	if c.local || usesDataDir(flags) {
		return s, nil
	}
	timeout, err := time.ParseDuration(flags.Lookup("timeout").Value.String())
	if err != nil {
		return nil, usagef("--timeout: %v", err)
	}
	s.timeoutGiven = flags.Changed("timeout")
	s.config = client.Config{
		Addresses: strings.Split(flags.Lookup("addr").Value.String(), ","),
		Timeout:   timeout,
		Stale:     flagBool(flags, "stale", false),
		OnStale:   func(c client.Copy) { fprintf(std.err, "stale: %s\n", c) },
		OnDiscard: func(d api.Discarded) { fprintf(std.err, "warning: %s\n", d.String()) },
		OnWarning: func(text string) { fprintf(std.err, "warning: %s\n", text) },
		OnBehind: func(nodes []string) {
			fprintf(std.err, "warning: the change of access is not applied on %s yet. A node that hears from no other "+
				"keeps serving events by the old access; see floe status\n", strings.Join(nodes, ", "))
		},
	}
	s.connectionFlags = flagsToConnect(flags)
	if !c.loadsLate {
		err = s.loadCredentials(flags)
	}
	if err != nil {
		return nil, err
	}
	if c.slow {
		s.startMeter()
	}
	s.connect()
	return s, nil
}

// loadCredentials reads the TLS files and the token into s.config.
func (s *session) loadCredentials(flags *pflag.FlagSet) (err error) {
	s.config.TLS, err = clientTLS(flags)
	if err != nil {
		return err
	}
	s.config.Token, err = accessToken(flags, s.stdio)
	return err
}

// clientTLS returns the TLS configuration from the --tls-* flags, or nil if they are not set.
func clientTLS(flags *pflag.FlagSet) (*tls.Config, error) {
	text := func(name string) string { return flags.Lookup(name).Value.String() }
	files := certs.Files{Cert: text("tls-cert"), Key: text("tls-key"), CA: text("tls-ca")}
	switch {
	case (files.Cert == "") != (files.Key == ""):
		return nil, usagef("--tls-cert and --tls-key go together")
	case files.CA == "" && files.Cert != "":
		return nil, usagef("--tls-cert needs --tls-ca, the cluster's CA")
	case files.CA == "":
		return nil, nil
	}
	config, err := certs.Client(files)
	if err != nil {
		return nil, failure{fmt.Errorf("--tls-ca, --tls-cert, --tls-key: %w", err)}
	}
	return config, nil
}

// connect creates the client from s.config.
func (s *session) connect() {
	s.config.Sending, s.config.Receiving, s.config.SaveUndo = nil, nil, s.saveUndo
	if s.meter != nil {
		s.config.Sending, s.config.Receiving = s.meter.sending, s.meter.receiving
	}
	s.client = client.New(s.config)
}

func (s *session) close() {
	s.meter.stop()
	if s.client != nil {
		s.client.Close()
	}
	s.closeSelected()
}

// print writes v as JSON if --json is set, and otherwise calls text.
func (s *session) print(v any, text func()) error {
	s.meter.stop()
	if !s.json {
		text()
		return nil
	}
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	_, err = fprintf(s.out, "%s\n", s.data(string(b)))
	return err
}

// hintIfEmpty prints a hint to stderr if a list has no items, and reports whether it did. It prints nothing with --json
// or if stdout is not a terminal.
func (s *session) hintIfEmpty(found int, text string) bool {
	if found > 0 || s.json || !writesToTerminal(s.out) {
		return false
	}
	if s.shell {
		text = strings.ReplaceAll(text, "floe ", "")
	}
	fmt.Fprintln(s.err, text)
	return true
}

// errShellInput is the error for the argument "-" (stdin) inside the shell.
var errShellInput = usagef("- is not available in the shell: stdin holds the commands")

// linef prints one line of human-readable output.
func (s *session) linef(format string, args ...any) {
	fprintf(s.out, format+"\n", args...)
}

// printEach prints one line for each item.
func (s *session) printEach(format string, items []string) {
	for _, item := range items {
		s.linef(format, item)
	}
}

// columns starts a left-aligned table on stdout. The caller writes the rows and flushes it.
func (s *session) columns(head string) *tabwriter.Writer {
	w := tabwriter.NewWriter(s.out, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, head)
	return w
}

// warn prints err to stderr. In a script, it adds the line number.
func (s *session) warn(kind string, err error) {
	where := ""
	if s.line > 0 {
		where = fmt.Sprintf("line %d: ", s.line)
	}
	fprintf(s.err, "%s%s: %v\n", where, kind, errorText(err))
}

// printJSONLine writes a value as one line of JSON.
func (s *session) printJSONLine(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = fprintf(s.out, "%s\n", s.data(string(b)))
	return err
}

// contextText formats an event's context as key=value pairs, sorted by key.
func contextText(c map[string]string) string {
	parts := make([]string, 0, len(c))
	for _, k := range slices.Sorted(maps.Keys(c)) {
		parts = append(parts, k+"="+c[k])
	}
	return strings.Join(parts, ",")
}

// confirm asks a yes/no question. It returns false without asking if stdin is not a terminal.
func (s *session) confirm(question string) bool {
	if !isTerminal(s.in) {
		return false
	}
	answer, err := s.readAnswer(question + " [y/N] ")
	answer = strings.ToLower(strings.TrimSpace(answer))
	return err == nil && (answer == "y" || answer == "yes")
}

func (s *session) readAnswer(question string) (string, error) {
	if s.prompt != nil {
		return s.prompt(question)
	}
	interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	fprintf(s.err, "%s", question)
	var answer string
	read := make(chan error, 1)
	go func() {
		var err error
		answer, err = bufio.NewReader(s.in).ReadString('\n')
		read <- err
	}()
	select {
	case err := <-read:
		return answer, err
	case <-interrupted.Done(): // the same signal ends the process, and with it the read
		fprintf(s.err, "\n")
		return "", interrupted.Err()
	}
}

// writesToTerminal reports whether out is a terminal.
func writesToTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// controllingTerminal is the input for questions after a command has read its data from stdin.
type controllingTerminal struct{ *os.File }

// askOnControllingTerminal reads answers from the terminal that shows stderr, if there is one, until release is called.
func (s *session) askOnControllingTerminal() (release func()) {
	if !writesToTerminal(s.err) {
		return func() {}
	}
	tty, err := os.Open("/dev/tty")
	if err != nil {
		return func() {}
	}
	s.in = controllingTerminal{tty}
	return func() { tty.Close() }
}

func isTerminal(in io.Reader) bool {
	if _, ok := in.(controllingTerminal); ok {
		return true
	}
	f, ok := in.(*os.File)
	if !ok {
		return false
	}
	return f == os.Stdin && term.IsTerminal(int(f.Fd()))
}

// paint returns a function that styles text with an ANSI SGR code, if colour is enabled (see no-color.org).
func (s *session) paint(code string) func(string) verbatim {
	if !s.inColour() {
		return func(text string) verbatim { return verbatim(api.Printable(text)) }
	}
	return func(text string) verbatim { return verbatim(sprintf("\x1b[%sm%s\x1b[0m", code, text)) }
}

func (s *session) inColour() bool {
	if s.env == nil || !writesToTerminal(s.out) {
		return false
	}
	without, _ := s.env("NO_COLOR")
	kind, _ := s.env("TERM")
	return without == "" && kind != "dumb"
}
