package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/server"
	"floe/routing"
	"floe/transport/http/api"
)

func routeCommands() []*command {
	return []*command{
		{name: "routes", shell: true, short: "manage RMR routes",
			long:    `Manage the route table and the MEID map, in the RMR library's text format.`,
			example: "floe routes check routes.txt\nfloe routes load routes.txt\nfloe routes show"},
		{parent: "routes", shell: true, name: "show", min: 0, max: 0, prints: true, reads: true, slow: true,
			short: "print the route table and MEID map in a loadable form",
			long: `Print the route table and MEID map in a loadable form. The output is identical on
every node. To edit and reload it, use --loaded: a derived route that has been
loaded stays when its manager withdraws it.`,
			flags:   func(f *pflag.FlagSet) { f.Bool("loaded", false, "omit routes derived from --nbi calls") },
			example: "floe routes show\nfloe routes show --loaded > routes.txt",
			run:     runShowRoutes},
		{parent: "routes", shell: true, name: "check", args: "FILE|-", min: 1, max: 1, prints: true, slow: true,
			short:   "validate a route file",
			long:    "Print the errors and warnings of a route file, and change nothing. Exits 1 on an error.",
			example: "floe routes check routes.txt",
			run:     runCheckRoutes},
		{parent: "routes", shell: true, name: "diff", args: "FILE|-", min: 1, max: 1, prints: true, reads: true, slow: true,
			short:   "print what loading a route file would change",
			example: "floe routes diff routes.txt",
			run:     runDiffRoutes},
		{parent: "routes", shell: true, name: "load", args: "FILE|-", min: 1, max: 1, prints: true, slow: true,
			short: "load a route file atomically",
			long: `Load a route file atomically. A full table (newrt) replaces the previous one; a
delta (updatert) and a map (meid_map) change only what they name. Warnings go to
stderr.`,
			flags: func(f *pflag.FlagSet) {
				only(f, newNumber(0, 0, math.MaxInt64), "if-version", "load only if the routes are at this version; 0: if nothing was ever loaded")
				f.Bool("leave-out", false, "skip records with invalid fields and load the rest")
			},
			example: "floe routes load routes.txt\nfloe routes load --if-version 17 routes.txt",
			run:     runLoadRoutes},
		{parent: "routes", shell: true, name: "lookup", min: 0, max: 0, prints: true, reads: true,
			short:   "explain how a message is routed",
			long:    "Explain step by step how a message is routed. Exits 1 if it has no destination.",
			flags:   queryFlags,
			example: "floe routes lookup --mtype 12050 --subid 7\nfloe routes lookup --mtype 12040 --meid gnb_001_001_0000019b",
			run:     runLookup},
		{parent: "routes", shell: true, name: "apps", min: 0, max: 0, prints: true, reads: true,
			short: "list RMR programs and whether their tables are up to date",
			long: `List the programs that asked for a table or that floe connects to: name, address,
serving node, versions sent and acknowledged, age of the acknowledgement, state
(current, behind, no-table or unreachable) and last error.`,
			example: "floe routes apps",
			run:     runApps},
		listenersCommand(),
		{parent: "routes", shell: true, name: "relay", args: "[on|off]", min: 0, max: 1, prints: true,
			short: "show or set whether floe relays messages",
			long: `With on, route tables point at floe's --rmr listeners and floe relays the
messages. With off (the default), applications send directly to each other.
--mtype limits the change to one message type. Without an argument, print the
current setting.`,
			flags: func(f *pflag.FlagSet) {
				only(f, newNumber(0, math.MinInt32, math.MaxInt32), "mtype", "switch this message type only")
			},
			example: "floe routes relay on --mtype 12050\nfloe routes relay",
			run:     runRelay},
	}
}

func queryFlags(f *pflag.FlagSet) {
	only(f, newNumber(0, math.MinInt32, math.MaxInt32), "mtype", "message type (required)")
	f.Var(newNumber(int64(routing.AnySubID), math.MinInt32, math.MaxInt32), "subid", "subscription id, -1 for none")
	f.Var(newText(""), "meid", "the message's `MEID`")
	f.Var(newText(""), "sender", "the sender's `HOST:PORT`, as floe routes apps shows it")
}

func runShowRoutes(ctx context.Context, s *session, c *call) error {
	read := s.client.Routes
	if c.bool("loaded") {
		read = s.client.LoadedRoutes
	}
	text, err := read(ctx)
	if err != nil {
		return err
	}
	shown := struct {
		Text string `json:"text"`
	}{string(text)}
	return s.print(shown, func() {
		s.none(bytes.Count(text, []byte("\nmse|"))+bytes.Count(text, []byte("\nmme_ar|")), "no routes yet; floe routes load FILE loads some")
		fmt.Fprint(s.out, s.data(shown.Text))
	})
}

func runCheckRoutes(ctx context.Context, s *session, c *call) error {
	text, err := s.file(c.args[0], server.RoutesLimit)
	if err != nil {
		return err
	}
	return s.checkRoutes(ctx, text)
}

func (s *session) checkRoutes(ctx context.Context, text string) error {
	checked, err := s.client.CheckRoutes(ctx, text)
	if err != nil {
		return err
	}
	err = s.print(checked, func() {
		for _, f := range checked.Findings {
			s.say("%v", f)
		}
		if checked.OK {
			s.say("the text is good: %s, %s", api.Plural(checked.Routes, "route"), api.Plural(checked.MEIDs, "MEID"))
		} else {
			if routing.Parse(text, routing.Options{LeaveOut: true}).Err() == nil {
				s.say("routes load --leave-out skips the invalid records and loads the rest")
			}
			s.say("the text would be refused")
		}
	})
	if err == nil && !checked.OK {
		return &exitError{api.ExitRefused}
	}
	return err
}

func runDiffRoutes(ctx context.Context, s *session, c *call) error {
	text, err := s.file(c.args[0], server.RoutesLimit)
	if err != nil {
		return err
	}
	return s.diffRoutes(ctx, c.args[0], text)
}

func (s *session) diffRoutes(ctx context.Context, path, text string) error {
	diff, err := s.client.DiffRoutes(ctx, text)
	if err != nil {
		return s.withAll(path, err)
	}
	return s.print(diff, func() {
		for _, r := range diff.Removed {
			s.say("- %s", r)
		}
		for _, r := range diff.Added {
			s.say("+ %s", r)
		}
		if len(diff.Removed)+len(diff.Added) == 0 {
			s.say("no change")
		}
	})
}

func runLoadRoutes(ctx context.Context, s *session, c *call) error {
	text, err := s.file(c.args[0], server.RoutesLimit)
	if err != nil {
		return err
	}
	var at *uint64
	if c.flags.Changed("if-version") {
		version, err := strconv.ParseUint(c.text("if-version"), 10, 64)
		if err != nil {
			return usagef("--if-version: %v", err)
		}
		at = &version
	}
	if c.bool("leave-out") {
		loaded, err := s.client.LoadValidRoutes(ctx, text, at)
		return s.printLoaded(c.args[0], loaded, err)
	}
	return s.loadRoutes(ctx, c.args[0], text, at)
}

// errorsMore ends the refusal of a route text with more errors than one.
var errorsMore = regexp.MustCompile(` \(and \d+ more\)$`)

// withAll adds to a refusal of a route text that names one error of several
// what lists them all.
func (s *session) withAll(path string, err error) error {
	var refused *api.Error
	if !errors.As(err, &refused) || refused.Line == 0 || !errorsMore.MatchString(refused.Message) {
		return err
	}
	program := "floe "
	if s.shell {
		program = ""
	}
	told := *refused
	told.Message += fmt.Sprintf("; %sroutes check %s lists all", program, path)
	return &told
}

// loadRoutes loads a text from a file, if at is not nil only into routes of that version.
func (s *session) loadRoutes(ctx context.Context, path, text string, at *uint64) error {
	loaded, err := s.client.LoadRoutes(ctx, text, at)
	return s.printLoaded(path, loaded, err)
}

func (s *session) printLoaded(path string, loaded api.Loaded, err error) error {
	if err != nil {
		return s.withAll(path, err)
	}
	s.meter.stop()
	for _, f := range loaded.Findings {
		fprintf(s.err, "%v\n", f)
	}
	return s.print(loaded, func() {
		word := "loaded"
		if !loaded.Changed {
			word = "no change"
		}
		s.say("%s: %s, %s, version %d", word, api.Plural(loaded.Routes, "route"), api.Plural(loaded.MEIDs, "MEID"), loaded.Version)
	})
}

func runLookup(ctx context.Context, s *session, c *call) error {
	return s.find(ctx, c, "routes lookup", s.client.LookupRoute)
}

// find prints where a message goes, and fails where that is nowhere.
func (s *session) find(ctx context.Context, c *call, command string, ask func(context.Context, api.RouteQuery) (api.RouteFound, error)) error {
	if err := c.needFlags(command, "mtype"); err != nil {
		return err
	}
	found, err := ask(ctx, api.RouteQuery{
		MType: c.int32("mtype"), SubID: c.int32("subid"), MEID: c.text("meid"), Sender: c.text("sender"),
	})
	if err != nil {
		return err
	}
	err = s.print(found, func() {
		for _, line := range found.Why {
			s.say("%s", line)
		}
	})
	if err == nil && found.Reason != "" {
		return fmt.Errorf("the message goes nowhere: %s", found.Reason)
	}
	return err
}

func runApps(ctx context.Context, s *session, _ *call) error {
	apps, err := s.client.Apps(ctx)
	if err != nil {
		return err
	}
	return s.print(apps, func() {
		if s.none(len(apps), "no RMR application asked for a table yet: RMR_RTG_SVC has to name the rtg listener of a node, which floe status shows") {
			return
		}
		w := tabwriter.NewWriter(s.out, 0, 8, 2, ' ', 0)
		fmt.Fprintln(w, "NAME\tADDRESS\tNODE\tSENT\tACKED\tAGE\tSTATE\tERROR")
		for _, a := range apps {
			fprintf(w, "%s\t%s\t%s\t%d\t%d\t%.1fs\t%s\t%s\n", a.Name, a.Address, cmp.Or(a.Node, "-"), a.VersionSent, a.VersionAcked, a.AgeSeconds, a.State, a.Error)
		}
		_ = w.Flush() // stdout is gone if this fails
	})
}

func runRelay(ctx context.Context, s *session, c *call) error {
	relay, err := s.switchRelay(ctx, c)
	if err != nil {
		return err
	}
	return s.print(relay, func() {
		word := map[bool]string{true: "on", false: "off"}
		if s.say("the relay is %s for all message types", word[relay.All]); len(relay.Except) > 0 {
			s.say("but %s for %s", word[!relay.All], strings.Trim(strings.ReplaceAll(fmt.Sprint(relay.Except), " ", ", "), "[]"))
		}
	})
}

func (s *session) switchRelay(ctx context.Context, c *call) (api.Relay, error) {
	if len(c.args) == 0 {
		if c.flags.Changed("mtype") {
			return api.Relay{}, usagef("`routes relay --mtype' needs on or off")
		}
		return s.client.Relay(ctx)
	}
	if c.args[0] != "on" && c.args[0] != "off" {
		return api.Relay{}, usagef("`routes relay' takes on or off, not %q", c.args[0])
	}
	ask := api.SetRelay{On: c.args[0] == "on"}
	if c.flags.Changed("mtype") {
		mtype := c.int32("mtype")
		ask.MType = &mtype
	}
	return s.client.SetRelay(ctx, ask)
}

// int32 returns a flag's number, which was checked when it was set.
func (c *call) int32(name string) int32 {
	n, _ := strconv.ParseInt(c.text(name), 10, 32)
	return int32(n)
}
