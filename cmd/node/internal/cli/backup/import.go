package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/rmr"
	"floe/transport/http/api"
	"floe/transport/nbi"
)

// ImportCommands returns floe import and its subcommands.
func ImportCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "import", Short: "migrate state from IceStorm or rtmgr",
			Long:    "Migrate state from IceStorm or rtmgr. With --check nothing is changed.",
			Example: "floe import icestorm --check /etc/icestorm/config\nfloe import rtmgr http://rtmgr:3800"},
		{Parent: "import", Name: "icestorm", Args: "[DIR|FILE...]", Max: -1, HasJSON: true, Slow: true,
			Short: "import IceStorm's topics, links and subscribers",
			Long: `Import IceStorm's topics, links with costs, and subscribers with their QoS
atomically. Existing state is kept, and a repeated import changes nothing. DIR is
the database (LMDB.Path), which may be in use and is read with icestormdb. FILE is
the output of icestormdb --export, or the service's properties file. --from
queries a running service, which reports topics and links but not the subscribers'
proxies. The cluster must have IceStorm's instance name: bootstrap it with
--ice-instance.

Give the databases of all replicas to import the latest. A link may lead to
another server with the same instance name, so the import needs the service's own
addresses: from its properties file, from --from, or from --service-at.`,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("check", false, "only report what would be imported and what cannot be")
				f.Var(flagvalue.Text(""), "instance", "instance `NAME`, if the database has several")
				f.Var(flagvalue.Text(""), "from", "topic manager `PROXY` of a running service to query")
				f.Var(flagvalue.AddingUp(flagvalue.Text(""), ","), "service-at",
					"`HOST:PORT[,...]` or @ADAPTER of the service's own topic manager in its links, or none")
				f.Bool("leave-out", false, "skip what cannot be imported")
				f.Bool("parts", false, "allow several changes if the import exceeds one log entry")
			},
			Example: "floe import icestorm --check /etc/icestorm/config\n" +
				"floe import icestorm --from 'IceStorm/TopicManager:tcp -h 10.0.0.5 -p 10000' --leave-out",
			Run: runImportIceStorm},
		{Parent: "import", Name: "bridge", Args: "PROXY [TOPIC...]", Min: 1, Max: -1, HasJSON: true, Slow: true,
			Short: "link topics both ways with a running IceStorm during a migration",
			Long: `Link topics both ways with those of the same name in the IceStorm whose topic
manager is PROXY: all common topics, or those named. Events then reach the
subscribers of both services. --undo removes the links; if IceStorm is down, only
floe's are removed. An event crosses at most one link, so other links are not
followed across the bridge.`,
			Flags: func(f *pflag.FlagSet) { f.Bool("undo", false, "remove the links") },
			Example: "floe import bridge 'IceStorm/TopicManager:tcp -h 10.0.0.5 -p 10000'\n" +
				"floe import bridge --undo 'IceStorm/TopicManager:tcp -h 10.0.0.5 -p 10000'",
			Run: runBridge},
		{Parent: "import", Name: "rtmgr", Args: "FILE|URL...", Min: 1, Max: 2, HasJSON: true, Slow: true,
			Short: "import rtmgr's configuration and state",
			Long: `Import from rtmgr's configuration file, from a running rtmgr (URL; its
getdebuginfo is called), from a FILE with that response, or from both
configuration and response. Components, platform routes, xApps, E2 terminations
with their RANs, and subscriptions replace the current ones. Other routes are
added as manual routes.`,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("check", false, "only report what would be done")
			},
			Example: "floe import rtmgr --check rtmgr-config.yaml http://rtmgr:3800\n" +
				"floe import rtmgr rtmgr-config.yaml http://rtmgr:3800",
			Run: runImportRouteManager},
	}
}

func runImportRouteManager(ctx context.Context, s *command.Session, c *command.Call) error {
	req := api.ImportRouteManager{Check: c.Bool("check")}
	for _, from := range c.Args {
		text, err := rmr.ReadRtmgr(ctx, s, from)
		if err != nil {
			return err
		}
		if err := nbi.Recognize(text); err != nil {
			return fmt.Errorf("%s is %w", from, err)
		}
		req.Texts = append(req.Texts, text)
	}
	done, err := s.Client.ImportRouteManager(ctx, req)
	if err != nil {
		return err
	}
	for _, n := range done.Notes {
		console.Fprintf(s.Err, "note: %s\n", n)
	}
	return s.Print(done, func() {
		s.PrintEach("found %s", done.Facts)
		s.PrintDiff(done.Removed, done.Added, "")
		switch {
		case !done.Changed:
			s.Linef("no change")
		case !done.Applied:
			s.Linef("nothing was changed")
		default:
			s.Linef("imported, version %d", done.Version)
		}
	})
}

var errNotImportable = errors.New("nothing was imported, because some items cannot be; --leave-out imports the rest")
