package cli

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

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
		{parent: "routes", shell: true, name: "show", hasJSON: true, hasStale: true, slow: true,
			short: "print the route table and MEID map in a loadable form",
			long: `Print the route table and MEID map in a loadable form. The output is identical on
every node. To edit and reload it, use --loaded: a derived route that has been
loaded stays when its manager withdraws it.`,
			flags:   func(f *pflag.FlagSet) { f.Bool("loaded", false, "omit routes derived from --nbi calls") },
			example: "floe routes show\nfloe routes show --loaded > routes.txt",
			run:     runShowRoutes},
		{parent: "routes", shell: true, name: "check", args: "FILE|-", min: 1, max: 1, hasJSON: true, slow: true,
			short: "validate a route file",
			long: `Print the errors and warnings of a route file, and change nothing. Exits 1 on an
error. Without a node it checks all but the topics that the file names.`,
			example: "floe routes check routes.txt",
			run:     runCheckRoutes},
		{parent: "routes", shell: true, name: "diff", args: "FILE|-", min: 1, max: 1, hasJSON: true, hasStale: true,
			slow:    true,
			short:   "print what loading a route file would change",
			example: "floe routes diff routes.txt",
			run:     runDiffRoutes},
		{parent: "routes", shell: true, name: "load", args: "FILE|-", min: 1, max: 1, hasJSON: true, slow: true,
			short: "load a route file atomically",
			long: `Load a route file atomically. A full table (newrt) replaces the previous one; a
delta (updatert) and a map (meid_map) change only what they name. Warnings go to
stderr.`,
			flags: func(f *pflag.FlagSet) {
				addWithoutDefault(f, newNumber(0, 0, math.MaxInt64), "if-version",
					"load only if the routes are at this version; 0: if nothing was ever loaded")
				addDiffFlag(f)
				f.Bool("leave-out", false, "skip invalid records, and a table or map with a wrong count; load the rest")
			},
			example: "floe routes load routes.txt\nfloe routes load --if-version 17 routes.txt",
			run:     runLoadRoutes},
		{parent: "routes", shell: true, name: "lookup", hasJSON: true, hasStale: true,
			short: "explain how a message is routed",
			long:  "Explain step by step how a message is routed. Exits 1 if it has no destination.",
			flags: queryFlags,
			example: "floe routes lookup --mtype RIC_INDICATION --subid 7\n" +
				"floe routes lookup --mtype 12040 --meid gnb_001_001_0000019b",
			run: runLookup},
		{parent: "routes", shell: true, name: "apps", hasJSON: true, hasStale: true,
			short: "list RMR applications and whether their tables are up to date",
			long: `List the RMR applications that requested a table or that floe connects to: name,
address, serving node, versions sent and acknowledged, age of the acknowledgement,
state (current, behind, no-table, unreachable or standby) and last error.`,
			example: "floe routes apps",
			run:     runApps},
		forgetCommand(),
		listenersCommand(),
		standbyCommand(),
		compareCommand(),
		{parent: "routes", shell: true, name: "relay", args: "[on|off]", max: 1, hasJSON: true,
			short: "show or set whether floe relays messages",
			long: `With on, route tables point at floe's --rmr listeners and floe relays the
messages. With off (the default), RMR applications send directly to each other.
--mtype limits the change to one message type. Without an argument, print the
current setting.`,
			flags: func(f *pflag.FlagSet) {
				addWithoutDefault(f, newMessageType(), "mtype", "switch this message type only")
			},
			example: "floe routes relay on --mtype 12050\nfloe routes relay",
			run:     runRelay},
	}
}

func queryFlags(f *pflag.FlagSet) {
	addWithoutDefault(f, newMessageType(), "mtype", "message type, by number or name (required)")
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
		records := strings.Count(shown.Text, "\nmse|") + strings.Count(shown.Text, "\nmme_ar|")
		s.hintIfEmpty(records, "no routes yet; load some with floe routes load FILE")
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
	if noNode(err) {
		defer s.warn("warning", fmt.Errorf("%w; not checked: whether topics exist, and --refuse-reserved", err))
		checked, err = checkRoutesOffline(text)
	}
	if err != nil {
		return err
	}
	err = s.print(checked, func() {
		for _, f := range checked.Findings {
			s.linef("%v", f)
		}
		if checked.OK {
			s.linef("the route file is valid: %s, %s",
				api.Plural(checked.Routes, "route"), api.Plural(checked.MEIDs, "MEID"))
		} else {
			if hint := repairHint(text); hint != "" {
				s.linef("%s", hint)
			}
			s.linef("the route file would be refused")
		}
	})
	if err == nil && !checked.OK {
		return &exitError{api.ExitRefused}
	}
	return err
}

func checkRoutesOffline(text string) (api.Checked, error) {
	parsed := routing.Parse(text, routing.Options{})
	checked := api.Checked{Findings: append([]routing.Finding{}, parsed.Findings...)}
	if parsed.Err() != nil {
		return checked, nil
	}
	made, _, err := routing.State{}.Apply(parsed.Update)
	if err != nil {
		return checked, err
	}
	checked.OK, checked.Routes, checked.MEIDs = true, made.Table.Len(), made.MEIDs.Len()
	return checked, nil
}

// repairHint returns advice for an invalid route file, or "". For a wrong count, --leave-out would skip a whole table.
func repairHint(text string) string {
	parsed := routing.Parse(text, routing.Options{})
	switch {
	case parsed.Err() == nil:
	case slices.ContainsFunc(parsed.Findings, func(f routing.Finding) bool { return f.Code == routing.BadCount }):
		return "if no record is missing, correct or delete the count"
	case routing.Parse(text, routing.Options{LeaveOut: true}).Err() == nil:
		return "routes load --leave-out skips the invalid records and loads the rest"
	}
	return ""
}

func runDiffRoutes(ctx context.Context, s *session, c *call) error {
	text, err := s.file(c.args[0], server.RoutesLimit)
	if err != nil {
		return err
	}
	_, err = s.diffRoutes(ctx, c.args[0], text)
	return err
}

func (s *session) diffRoutes(ctx context.Context, path, text string) (api.RoutesDiff, error) {
	diff, err := s.client.DiffRoutes(ctx, text)
	if err != nil {
		return diff, s.withCheckHint(path, err)
	}
	return diff, s.print(diff, func() { s.printRouteChanges(diff) })
}

func (s *session) printRouteChanges(diff api.RoutesDiff) {
	s.printRouteDiff(diff.Removed, diff.Added, "")
	if len(diff.Removed)+len(diff.Added) == 0 {
		s.linef("no change")
	}
}

func runLoadRoutes(ctx context.Context, s *session, c *call) error {
	text, err := s.file(c.args[0], server.RoutesLimit)
	if err != nil {
		return err
	}
	if c.dryRun() && c.bool("leave-out") {
		return usagef("--diff needs a valid file; floe routes check lists what --leave-out skips")
	}
	var at *uint64
	if c.flags.Changed("if-version") {
		at = new(uint64(c.number("if-version")))
	}
	if c.bool("leave-out") {
		loaded, err := s.client.LoadValidRoutes(ctx, text, at)
		return s.printLoaded(c.args[0], loaded, err)
	}
	return s.runFlow(c, s.loadFlow(ctx, c, text, at))
}

// loadFlow loads a route file. On a terminal it lists the changes too, which takes a second upload.
func (s *session) loadFlow(ctx context.Context, c *call, text string, at *uint64) flow {
	var diff api.RoutesDiff
	plan := func() (p preview, err error) {
		diff, err = s.client.DiffRoutes(ctx, text)
		switch {
		case !c.dryRun(): // the load reports its own errors
			return p, nil
		case err != nil:
			return p, s.withRepairHint(c.args[0], text, err)
		case at == nil || *at == diff.Version:
		case *at == 0: // derived routes raise the version too
			s.warn("warning", fmt.Errorf("the routes are at version %d; --if-version 0 fails if any were ever loaded", diff.Version))
		default:
			return p, fmt.Errorf("the routes are at version %d, not %d", diff.Version, *at)
		}
		return preview{value: diff, show: func(s *session) { s.printRouteChanges(diff) }}, nil
	}
	commit := func(bool) error {
		loaded, err := s.client.LoadRoutes(ctx, text, at)
		if err != nil {
			return s.withRepairHint(c.args[0], text, err)
		}
		s.noteRouteDiff(diff)
		return s.printLoaded(c.args[0], loaded, nil)
	}
	return flow{plan: plan, alwaysPlans: writesToTerminal(s.err), commit: commit}
}

// moreErrors matches the suffix of an error about a route file that has further errors. The API reports those only in
// the message, so this is the one place where the CLI matches on a node's error text.
var moreErrors = regexp.MustCompile(` \(and \d+ more\)$`)

// withCheckHint suggests floe routes check if err reports only the first of several errors in a route file.
func (s *session) withCheckHint(path string, err error) error {
	refused, ok := errors.AsType[*api.Error](err)
	if !ok || refused.Line == 0 || !moreErrors.MatchString(refused.Message) {
		return err
	}
	program := "floe "
	if s.shell {
		program = ""
	}
	hinted := *refused
	hinted.Message += fmt.Sprintf("; %sroutes check %s lists all", program, path)
	return &hinted
}

// loadRoutes loads the route file text, read from path. If at is not nil, the routes must be at that version.
func (s *session) loadRoutes(ctx context.Context, path, text string, at *uint64) error {
	loaded, err := s.client.LoadRoutes(ctx, text, at)
	if err != nil {
		return s.withRepairHint(path, text, err)
	}
	return s.printLoaded(path, loaded, nil)
}

// withRepairHint is like withCheckHint, and adds the repairHint of the file.
func (s *session) withRepairHint(path, text string, err error) error {
	refused, ok := errors.AsType[*api.Error](s.withCheckHint(path, err))
	if !ok || refused.Line == 0 {
		return err
	}
	hinted := *refused
	if hint := repairHint(text); hint != "" {
		hinted.Message += "; " + hint
	}
	return &hinted
}

func (s *session) printLoaded(path string, loaded api.Loaded, err error) error {
	if err != nil {
		return s.withCheckHint(path, err)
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
		s.linef("%s: %s, %s, version %d",
			word, api.Plural(loaded.Routes, "route"), api.Plural(loaded.MEIDs, "MEID"), loaded.Version)
	})
}

func runLookup(ctx context.Context, s *session, c *call) error {
	return s.explainRoute(ctx, c, "routes lookup", s.client.LookupRoute)
}

// explainRoute prints how a message would be routed, and fails if it has no destination.
func (s *session) explainRoute(ctx context.Context, c *call, command string,
	query func(context.Context, api.RouteQuery) (api.RouteFound, error)) error {
	if err := c.needFlags(command, "mtype"); err != nil {
		return err
	}
	if err := s.resolveType(ctx, c, "mtype"); err != nil {
		return err
	}
	found, err := query(ctx, api.RouteQuery{
		MType: c.int32("mtype"), SubID: c.int32("subid"), MEID: c.text("meid"), Sender: c.text("sender"),
	})
	if err != nil {
		return err
	}
	err = s.print(found, func() { s.printEach("%s", found.Why) })
	if err == nil && found.Reason != "" {
		return fmt.Errorf("the message has no destination: %s", found.Reason)
	}
	return err
}

func runRelay(ctx context.Context, s *session, c *call) error {
	relay, err := s.switchRelay(ctx, c)
	if err != nil {
		return err
	}
	return s.print(relay, func() {
		word := map[bool]string{true: "on", false: "off"}
		s.linef("the relay is %s for all message types", word[relay.All])
		if len(relay.Except) > 0 {
			s.linef("but %s for %s",
				word[!relay.All], strings.Trim(strings.ReplaceAll(fmt.Sprint(relay.Except), " ", ", "), "[]"))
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
	if err := s.resolveType(ctx, c, "mtype"); err != nil {
		return api.Relay{}, err
	}
	req := api.SetRelay{On: c.args[0] == "on"}
	if c.flags.Changed("mtype") {
		req.MType = new(c.int32("mtype"))
	}
	return s.client.SetRelay(ctx, req)
}
