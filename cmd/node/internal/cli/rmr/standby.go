package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"floe/transport/http/api"
	"floe/transport/nbi"
)

func standbyCommand() *command {
	return &command{parent: "routes", shell: true, name: "standby", args: "[on|off]", max: 1, hasJSON: true,
		short: "show or set whether floe holds back route tables, and a copy its events",
		long: `With on, the cluster keeps its routes current but sends no table to any RMR
application, so that it can run beside rtmgr. With off, every application gets
its complete table at once: stop rtmgr first. Without an argument, print the
current mode. A cluster that is bootstrapped with --rtg-standby starts in standby.
So does one that is restored with --standby or beside its original. Such a copy
also holds back the events for Ice subscribers and links, and off releases them.`,
		example: "floe routes standby\nfloe routes standby off",
		run:     runStandby}
}

func runStandby(ctx context.Context, s *session, c *call) (err error) {
	var mode api.Standby
	switch {
	case len(c.args) == 0:
		mode, err = s.client.Standby(ctx)
	case c.args[0] == "on" || c.args[0] == "off":
		mode, err = s.client.SetStandby(ctx, c.args[0] == "on")
	default:
		return usagef("`routes standby' takes on or off, not %q", c.args[0])
	}
	if err != nil {
		return err
	}
	if len(c.args) > 0 && !mode.On {
		defer fprintf(s.err, "note: a restored copy now also delivers the events that it has held back for Ice subscribers and links\n")
	}
	return s.print(mode, func() {
		if mode.On {
			s.linef("standby is on: floe sends no route tables")
		} else {
			s.linef("standby is off: floe sends route tables")
		}
	})
}

func compareCommand() *command {
	return &command{parent: "routes", shell: true, name: "compare", args: "FILE|URL", min: 1, max: 1,
		hasJSON: true, slow: true,
		short: "print how floe's routes differ from rtmgr's",
		long: `Print each route and MEID that would change if floe took over from the rtmgr at
URL, and then whether any receiver would lose messages. FILE is a saved response
to rtmgr's getdebuginfo. --json also lists the differences of each application.
Nothing is changed.`,
		example: "floe routes compare http://rtmgr:3800", runBy: "TestStandbyClusterTouchesNoApplicationUntilSwitched",
		run: runCompare}
}

func runCompare(ctx context.Context, s *session, c *call) error {
	theirs, err := s.readRtmgr(ctx, c.args[0])
	if err != nil {
		return err
	}
	ours, err := s.client.Routes(ctx)
	if err != nil {
		return err
	}
	apps, err := s.client.Apps(ctx)
	if err != nil {
		return err
	}
	relay, err := s.client.Relay(ctx)
	if err != nil {
		return err
	}
	names := make([]string, len(apps))
	for i, a := range apps {
		names[i], _, _ = strings.Cut(a.Name, "@")
	}
	result, err := nbi.Compare(theirs, string(ours), names)
	if err != nil {
		return fmt.Errorf("%s: %w", c.args[0], err)
	}
	if relay.All || len(relay.Except) > 0 {
		result.Notes = append(result.Notes, "the relay is on: its messages reach the endpoints shown, but through floe")
	}
	for _, n := range result.Notes {
		fprintf(s.err, "note: %s\n", n)
	}
	return s.print(result, func() {
		for _, change := range result.Changes {
			s.printRecordChange(change, len(result.Apps))
		}
		switch {
		case len(result.Changes) == 0:
			s.linef("the tables are the same: no receiver loses messages")
		case len(result.Losers) == 0:
			s.linef("no receiver loses messages")
		default:
			s.linef("receivers that lose messages: %s", strings.Join(result.Losers, ", "))
		}
	})
}

func (s *session) printRecordChange(c nbi.RecordChange, apps int) {
	switch len(c.Senders) {
	case 0:
		s.linef("in the MEID map:")
	case apps:
		s.linef("from every application:")
	default:
		s.linef("from %s:", strings.Join(c.Senders, ", "))
	}
	s.linef("  rtmgr  %s", cmp.Or(c.Rtmgr, "none"))
	s.linef("  floe   %s", cmp.Or(c.Floe, "none"))
	if len(c.Losers) > 0 {
		s.linef("  loses  %s", strings.Join(c.Losers, ", "))
	}
}
