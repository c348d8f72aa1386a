package rmr

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/transport/http/api"
	"floe/transport/nbi"
)

func standbyCommand() *command.Spec {
	return &command.Spec{Parent: "routes", Shell: true, Name: "standby", Args: "[on|off]", Max: 1, HasJSON: true,
		Short: "show or set whether floe holds back route tables, and a copy its events",
		Long: `With on, the cluster keeps its routes current but sends no table to any RMR
application, so that it can run beside rtmgr. With off, every application gets
its complete table at once: stop rtmgr first. Without an argument, print the
current mode. A cluster that is bootstrapped with --rtg-standby starts in standby.
So does one that is restored with --standby or beside its original. Such a copy
also holds back the events for Ice subscribers and links, and off releases them.`,
		Example: "floe routes standby\nfloe routes standby off",
		Run:     runStandby}
}

func runStandby(ctx context.Context, s *command.Session, c *command.Call) (err error) {
	var mode api.Standby
	switch {
	case len(c.Args) == 0:
		mode, err = s.Client.Standby(ctx)
	case c.Args[0] == "on" || c.Args[0] == "off":
		mode, err = s.Client.SetStandby(ctx, c.Args[0] == "on")
	default:
		return command.Usagef("`routes standby' takes on or off, not %q", c.Args[0])
	}
	if err != nil {
		return err
	}
	return s.Print(mode, func() {
		if mode.On {
			s.Linef("standby is on: floe sends no route tables")
		} else {
			s.Linef("standby is off: floe sends route tables")
		}
	})
}

func compareCommand() *command.Spec {
	return &command.Spec{Parent: "routes", Shell: true, Name: "compare", Args: "FILE|URL", Min: 1, Max: 1,
		HasJSON: true, Slow: true,
		Short: "print how floe's routes differ from rtmgr's",
		Long: `Print each route and MEID that would change if floe took over from the rtmgr at
URL, and then whether any receiver would lose messages. FILE is a saved response
to rtmgr's getdebuginfo. --json also lists the differences of each application.
Nothing is changed.`,
		Example: "floe routes compare http://rtmgr:3800", RunBy: "TestStandbyClusterTouchesNoApplicationUntilSwitched",
		Run: runCompare}
}

func runCompare(ctx context.Context, s *command.Session, c *command.Call) error {
	theirs, err := ReadRtmgr(ctx, s, c.Args[0])
	if err != nil {
		return err
	}
	ours, err := s.Client.Routes(ctx)
	if err != nil {
		return err
	}
	apps, err := s.Client.Apps(ctx)
	if err != nil {
		return err
	}
	relay, err := s.Client.Relay(ctx)
	if err != nil {
		return err
	}
	names := make([]string, len(apps))
	for i, a := range apps {
		names[i], _, _ = strings.Cut(a.Name, "@")
	}
	result, err := nbi.Compare(theirs, string(ours), names)
	if err != nil {
		return fmt.Errorf("%s: %w", c.Args[0], err)
	}
	if relay.All || len(relay.Except) > 0 {
		result.Notes = append(result.Notes, "the relay is on: its messages reach the endpoints shown, but through floe")
	}
	for _, n := range result.Notes {
		console.Fprintf(s.Err, "note: %s\n", n)
	}
	return s.Print(result, func() {
		for _, change := range result.Changes {
			printRecordChange(s, change, len(result.Apps))
		}
		switch {
		case len(result.Changes) == 0:
			s.Linef("the tables are the same: no receiver loses messages")
		case len(result.Losers) == 0:
			s.Linef("no receiver loses messages")
		default:
			s.Linef("receivers that lose messages: %s", strings.Join(result.Losers, ", "))
		}
	})
}

func printRecordChange(s *command.Session, c nbi.RecordChange, apps int) {
	switch len(c.Senders) {
	case 0:
		s.Linef("in the MEID map:")
	case apps:
		s.Linef("from every application:")
	default:
		s.Linef("from %s:", strings.Join(c.Senders, ", "))
	}
	s.Linef("  rtmgr  %s", cmp.Or(c.Rtmgr, "none"))
	s.Linef("  floe   %s", cmp.Or(c.Floe, "none"))
	if len(c.Losers) > 0 {
		s.Linef("  loses  %s", strings.Join(c.Losers, ", "))
	}
}
