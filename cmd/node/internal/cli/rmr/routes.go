package rmr

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/server"
	"floe/routing"
	"floe/transport/http/api"
)

// RouteCommands returns floe routes and its subcommands.
func RouteCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "routes", Shell: true, Short: "manage RMR routes",
			Long:    `Manage the route table and the MEID map, in the RMR library's text format.`,
			Example: "floe routes check routes.txt\nfloe routes load routes.txt\nfloe routes show"},
		{Parent: "routes", Shell: true, Name: "show", HasJSON: true, HasStale: true, Slow: true,
			Short: "print the route table and MEID map in a loadable form",
			Long: `Print the route table and MEID map in a loadable form. The output is identical on
every node. To edit and reload it, use --loaded: a derived route that has been
loaded stays when its manager withdraws it.`,
			Flags:   func(f *pflag.FlagSet) { f.Bool("loaded", false, "omit routes derived from --nbi calls") },
			Example: "floe routes show\nfloe routes show --loaded > routes.txt",
			Run:     runShowRoutes},
		{Parent: "routes", Shell: true, Name: "check", Args: "FILE|-", Min: 1, Max: 1, HasJSON: true, Slow: true,
			Short: "validate a route file",
			Long: `Print the errors and warnings of a route file, and change nothing. Exits 1 on an
error. Without a node it checks all but the topics that the file names.`,
			Example: "floe routes check routes.txt",
			Run:     runCheckRoutes},
		{Parent: "routes", Shell: true, Name: "diff", Args: "FILE|-", Min: 1, Max: 1, HasJSON: true, HasStale: true,
			Slow:    true,
			Short:   "print what loading a route file would change",
			Example: "floe routes diff routes.txt",
			Run:     runDiffRoutes},
		{Parent: "routes", Shell: true, Name: "load", Args: "FILE|-", Min: 1, Max: 1, HasJSON: true, Slow: true,
			Short: "load a route file atomically",
			Long: `Load a route file atomically. A full table (newrt) replaces the previous one; a
delta (updatert) and a map (meid_map) change only what they name. Warnings go to
stderr.`,
			Flags: func(f *pflag.FlagSet) {
				flagvalue.AddWithoutDefault(f, flagvalue.Number(0, 0, math.MaxInt64), "if-version",
					"load only if the routes are at this version; 0: if nothing was ever loaded")
				command.AddDiffFlag(f)
				f.Bool("leave-out", false, "skip invalid records, and a table or map with a wrong count; load the rest")
			},
			Example: "floe routes load routes.txt\nfloe routes load --if-version 17 routes.txt",
			Run:     runLoadRoutes},
		{Parent: "routes", Shell: true, Name: "lookup", HasJSON: true, HasStale: true,
			Short: "explain how a message is routed",
			Long:  "Explain step by step how a message is routed. Exits 1 if it has no destination.",
			Flags: AddQueryFlags,
			Example: "floe routes lookup --mtype RIC_INDICATION --subid 7\n" +
				"floe routes lookup --mtype 12040 --meid gnb_001_001_0000019b",
			Run: runLookup},
		{Parent: "routes", Shell: true, Name: "apps", HasJSON: true, HasStale: true,
			Short: "list RMR applications and whether their tables are up to date",
			Long: `List the RMR applications that requested a table or that floe connects to: name,
address, serving node, versions sent and acknowledged, age of the acknowledgement,
state (current, behind, no-table, unreachable or standby) and last error.`,
			Example: "floe routes apps",
			Run:     runApps},
		forgetCommand(),
		listenersCommand(),
		standbyCommand(),
		compareCommand(),
		{Parent: "routes", Shell: true, Name: "relay", Args: "[on|off]", Max: 1, HasJSON: true,
			Short: "show or set whether floe relays messages",
			Long: `With on, route tables point at floe's --rmr listeners and floe relays the
messages. With off (the default), RMR applications send directly to each other.
--mtype limits the change to one message type. Without an argument, print the
current setting.`,
			Flags: func(f *pflag.FlagSet) {
				flagvalue.AddWithoutDefault(f, newMessageType(), "mtype", "switch this message type only")
			},
			Example: "floe routes relay on --mtype 12050\nfloe routes relay",
			Run:     runRelay},
	}
}

// AddQueryFlags adds the flags that describe a message to ExplainRoute.
func AddQueryFlags(f *pflag.FlagSet) {
	flagvalue.AddWithoutDefault(f, newMessageType(), "mtype", "message type, by number or name (required)")
	f.Var(flagvalue.Number(int64(routing.AnySubID), math.MinInt32, math.MaxInt32), "subid", "subscription id, -1 for none")
	f.Var(flagvalue.Text(""), "meid", "the message's `MEID`")
	f.Var(flagvalue.Text(""), "sender", "the sender's `HOST:PORT`, with the port on which it receives messages")
}

func runShowRoutes(ctx context.Context, s *command.Session, c *command.Call) error {
	read := s.Client.Routes
	if c.Bool("loaded") {
		read = s.Client.LoadedRoutes
	}
	text, err := read(ctx)
	if err != nil {
		return err
	}
	shown := struct {
		Text string `json:"text"`
	}{string(text)}
	return s.Print(shown, func() {
		records := strings.Count(shown.Text, "\nmse|") + strings.Count(shown.Text, "\nmme_ar|")
		s.HintIfEmpty(records, "no routes yet; load some with floe routes load FILE")
		fmt.Fprint(s.Out, s.Data(shown.Text))
	})
}

func runCheckRoutes(ctx context.Context, s *command.Session, c *command.Call) error {
	text, err := s.ReadFile(c.Args[0], server.RoutesLimit)
	if err != nil {
		return err
	}
	return CheckRoutes(ctx, s, text)
}

// CheckRoutes prints the findings in the route file text, and fails if it would be refused. It also works without a
// node.
func CheckRoutes(ctx context.Context, s *command.Session, text string) error {
	checked, err := s.Client.CheckRoutes(ctx, text)
	if command.IsNoNode(err) {
		defer s.Warn("warning", fmt.Errorf("%w; not checked: whether topics exist, and --refuse-reserved", err))
		checked, err = checkRoutesOffline(text)
	}
	if err != nil {
		return err
	}
	err = s.Print(checked, func() {
		for _, f := range checked.Findings {
			s.Linef("%v", f)
		}
		printWarning(s, checked.Warning)
		if checked.OK {
			s.Linef("the route file is valid: %s, %s",
				api.Plural(checked.Routes, "route"), api.Plural(checked.MEIDs, "MEID"))
		} else {
			if hint := repairHint(text); hint != "" {
				s.Linef("%s", hint)
			}
			s.Linef("the route file would be refused")
		}
	})
	if err == nil && !checked.OK {
		return &command.ExitError{Code: api.ExitRefused}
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

func runDiffRoutes(ctx context.Context, s *command.Session, c *command.Call) error {
	text, err := s.ReadFile(c.Args[0], server.RoutesLimit)
	if err != nil {
		return err
	}
	_, err = DiffRoutes(ctx, s, c.Args[0], text)
	return err
}

// DiffRoutes prints and returns what loading the route file text, read from path, would change.
func DiffRoutes(ctx context.Context, s *command.Session, path, text string) (api.RoutesDiff, error) {
	diff, err := s.Client.DiffRoutes(ctx, text)
	if err != nil {
		return diff, withCheckHint(s, path, err)
	}
	return diff, s.Print(diff, func() { printRouteChanges(s, diff) })
}

func printWarning(s *command.Session, warning string) {
	if warning != "" {
		s.PrintWarnings([]string{warning})
	}
}

func printRouteChanges(s *command.Session, diff api.RoutesDiff) {
	printWarning(s, diff.Warning)
	s.PrintDiff(diff.Removed, diff.Added, "")
	if len(diff.Removed)+len(diff.Added) == 0 {
		s.Linef("no change")
	}
}

func runLoadRoutes(ctx context.Context, s *command.Session, c *command.Call) error {
	text, err := s.ReadFile(c.Args[0], server.RoutesLimit)
	if err != nil {
		return err
	}
	if c.DryRun() && c.Bool("leave-out") {
		return command.Usagef("--diff needs a valid file; floe routes check lists what --leave-out skips")
	}
	var at *uint64
	if c.Flags.Changed("if-version") {
		at = new(uint64(c.Number("if-version")))
	}
	if c.Bool("leave-out") {
		loaded, err := s.Client.LoadValidRoutes(ctx, text, at)
		return PrintLoaded(s, c.Args[0], loaded, err)
	}
	return s.RunFlow(c, loadFlow(ctx, s, c, text, at))
}

// loadFlow loads a route file. On a terminal it lists the changes too, which takes a second upload.
func loadFlow(ctx context.Context, s *command.Session, c *command.Call, text string, at *uint64) command.Flow {
	var diff api.RoutesDiff
	plan := func() (p command.Preview, err error) {
		diff, err = s.Client.DiffRoutes(ctx, text)
		switch {
		case !c.DryRun(): // the load reports its own errors
			return p, nil
		case err != nil:
			return p, WithRepairHint(s, c.Args[0], text, err)
		case at == nil || *at == diff.Version:
		case *at == 0: // derived routes raise the version too
			s.Warn("warning", fmt.Errorf("the routes are at version %d; --if-version 0 fails if any were ever loaded", diff.Version))
		default:
			return p, fmt.Errorf("the routes are at version %d, not %d", diff.Version, *at)
		}
		return command.Preview{Value: diff, Show: func(s *command.Session) { printRouteChanges(s, diff) }}, nil
	}
	commit := func(bool) error {
		loaded, err := s.Client.LoadRoutes(ctx, text, at)
		if err != nil {
			return WithRepairHint(s, c.Args[0], text, err)
		}
		NoteRouteDiff(s, diff)
		return PrintLoaded(s, c.Args[0], loaded, nil)
	}
	return command.Flow{Plan: plan, AlwaysPlans: console.WritesToTerminal(s.Err), Commit: commit}
}

// moreErrors matches the suffix of an error about a route file that has further errors. The API reports those only in
// the message, so this is the one place where the CLI matches on a node's error text.
var moreErrors = regexp.MustCompile(` \(and \d+ more\)$`)

// withCheckHint suggests floe routes check if err reports only the first of several errors in a route file.
func withCheckHint(s *command.Session, path string, err error) error {
	refused, ok := errors.AsType[*api.Error](err)
	if !ok || refused.Line == 0 || !moreErrors.MatchString(refused.Message) {
		return err
	}
	program := "floe "
	if s.Shell {
		program = ""
	}
	hinted := *refused
	hinted.Message += fmt.Sprintf("; %sroutes check %s lists all", program, path)
	return &hinted
}

// LoadRoutes loads the route file text, read from path. If at is not nil, the routes must be at that version.
func LoadRoutes(ctx context.Context, s *command.Session, path, text string, at *uint64) error {
	loaded, err := s.Client.LoadRoutes(ctx, text, at)
	if err != nil {
		return WithRepairHint(s, path, text, err)
	}
	return PrintLoaded(s, path, loaded, nil)
}

// WithRepairHint is like withCheckHint, and adds the repairHint of the file.
func WithRepairHint(s *command.Session, path, text string, err error) error {
	refused, ok := errors.AsType[*api.Error](withCheckHint(s, path, err))
	if !ok || refused.Line == 0 {
		return err
	}
	hinted := *refused
	if hint := repairHint(text); hint != "" {
		hinted.Message += "; " + hint
	}
	return &hinted
}

// PrintLoaded prints the result of loading the file at path, or returns the load's error err with a hint.
func PrintLoaded(s *command.Session, path string, loaded api.Loaded, err error) error {
	if err != nil {
		return withCheckHint(s, path, err)
	}
	s.Meter.Stop()
	for _, f := range loaded.Findings {
		console.Fprintf(s.Err, "%v\n", f)
	}
	printWarning(s, loaded.Warning)
	return s.Print(loaded, func() {
		word := "loaded"
		if !loaded.Changed {
			word = "no change"
		}
		s.Linef("%s: %s, %s, version %d",
			word, api.Plural(loaded.Routes, "route"), api.Plural(loaded.MEIDs, "MEID"), loaded.Version)
	})
}

func runLookup(ctx context.Context, s *command.Session, c *command.Call) error {
	return ExplainRoute(ctx, s, c, "routes lookup", s.Client.LookupRoute)
}

// ExplainRoute prints how a message would be routed, and fails if it has no destination.
func ExplainRoute(ctx context.Context, s *command.Session, c *command.Call, commandPath string,
	query func(context.Context, api.RouteQuery) (api.RouteFound, error)) error {
	if err := c.NeedFlags(commandPath, "mtype"); err != nil {
		return err
	}
	if err := ResolveType(ctx, s, c, "mtype"); err != nil {
		return err
	}
	found, err := query(ctx, api.RouteQuery{
		MType: c.Int32("mtype"), SubID: c.Int32("subid"), MEID: c.Text("meid"), Sender: c.Text("sender"),
	})
	if err != nil {
		return err
	}
	err = s.Print(found, func() { s.PrintEach("%s", found.Why) })
	if err == nil && found.Reason != "" {
		return fmt.Errorf("the message has no destination: %s", found.Reason)
	}
	return err
}

func runRelay(ctx context.Context, s *command.Session, c *command.Call) error {
	relay, err := switchRelay(ctx, s, c)
	if err != nil {
		return err
	}
	return s.Print(relay, func() {
		word := map[bool]string{true: "on", false: "off"}
		s.Linef("the relay is %s for all message types", word[relay.All])
		if len(relay.Except) > 0 {
			s.Linef("but %s for %s",
				word[!relay.All], strings.Trim(strings.ReplaceAll(fmt.Sprint(relay.Except), " ", ", "), "[]"))
		}
	})
}

func switchRelay(ctx context.Context, s *command.Session, c *command.Call) (api.Relay, error) {
	if len(c.Args) == 0 {
		if c.Flags.Changed("mtype") {
			return api.Relay{}, command.Usagef("`routes relay --mtype' needs on or off")
		}
		return s.Client.Relay(ctx)
	}
	if c.Args[0] != "on" && c.Args[0] != "off" {
		return api.Relay{}, command.Usagef("`routes relay' takes on or off, not %q", c.Args[0])
	}
	if err := ResolveType(ctx, s, c, "mtype"); err != nil {
		return api.Relay{}, err
	}
	req := api.SetRelay{On: c.Args[0] == "on"}
	if c.Flags.Changed("mtype") {
		req.MType = new(c.Int32("mtype"))
	}
	return s.Client.SetRelay(ctx, req)
}

// NoteRouteDiff prints the removed and added records on stderr.
func NoteRouteDiff(s *command.Session, diff api.RoutesDiff) {
	s.Meter.Stop()
	s.OnStderr().PrintDiff(diff.Removed, diff.Added, "")
}
