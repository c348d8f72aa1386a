package cli

import (
	"context"
	"fmt"
	"strings"

	"floe/transport/http/api"
	"floe/transport/nbi"
)

func standbyCommand() *command {
	return &command{parent: "routes", shell: true, name: "standby", args: "[on|off]", max: 1, hasJSON: true,
		short: "show or set whether floe holds back all route tables",
		long: `With on, the cluster keeps its routes current but sends no table to any RMR
application, so that it can run beside rtmgr. With off, every application gets
its complete table at once: stop rtmgr first. Without an argument, print the
current mode. A cluster that is bootstrapped with --rtg-standby starts in standby.
So does one that is restored beside its original; it also holds back events.`,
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
		short: "print how each application's table differs from rtmgr's",
		long: `Print, for each RMR application, the routes that it would lose (-) and gain (+)
if floe took over from the rtmgr at URL. FILE is a saved response to rtmgr's
getdebuginfo. Nothing is changed.`,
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
		for _, d := range result.Apps {
			s.printDifference(d.Name, d)
		}
		s.printDifference("MEID map", result.MEIDs)
	})
}

func (s *session) printDifference(name string, d nbi.Difference) {
	if len(d.Removed)+len(d.Added) == 0 {
		s.linef("%s: same", name)
		return
	}
	s.linef("%s: differs", name)
	s.printEach("  - %s", d.Removed)
	s.printEach("  + %s", d.Added)
}
