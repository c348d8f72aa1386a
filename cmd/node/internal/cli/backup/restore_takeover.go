package backup

import (
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/topics/brief"
	"floe/transport/http/api"
)

// takesOver reports whether a restore takes clients from another cluster, which may still run.
func takesOver(t *api.Takeover) bool { return t != nil && len(t.Taken) > 0 }

// checkTakeover refuses a planned take-over unless --take-over permits it, or the user will be asked. --yes does not count.
func checkTakeover(s *command.Session, c *command.Call, plan api.Plan) error {
	if !takesOver(plan.Takeover) || c.Bool("take-over") || c.DryRun() || s.Asks(c) {
		return nil
	}
	return needsFlag(c, plan.Takeover.Refusal())
}

// printPlannedTakeover says whether the restored cluster will be in standby, or which clients it takes over.
func printPlannedTakeover(s *command.Session, t *api.Takeover) {
	switch {
	case takesOver(t):
		console.Fprintf(s.Out, "takes over these clients, even from a running cluster that it cannot reach: %s\n", brief.List(t.Taken, listedItems))
	case t != nil && t.Original != "":
		console.Fprintf(s.Out, "puts the restored cluster in standby, which holds back its route tables and events: %s\n", t.Original)
	}
}

// restorePreview adds the take-over to what show prints, and asks a terminal about it. Only a dry run prints on stdout.
func restorePreview(c *command.Call, plan api.Plan, needs command.Consent, show func(*command.Session)) command.Preview {
	p := command.Preview{Value: plan, Consent: needs, Show: func(s *command.Session) {
		if !c.DryRun() {
			s = s.OnStderr()
		}
		show(s)
		printPlannedTakeover(s, plan.Takeover)
	}}
	if takesOver(plan.Takeover) && !c.Bool("take-over") {
		p.Consent = max(needs, command.AskTerminal)
		p.Alternative = "with --standby, a restore leaves those clients alone"
	}
	return p
}

func printTakeover(s *command.Session, t api.Takeover) {
	if t.Original != "" {
		s.Linef("%s", t.Original)
	}
	when := ""
	if t.Standby {
		s.Linef("the restored cluster is in standby; to take over, stop the original and run floe routes standby off")
		when = "then "
	}
	if len(t.Apps) > 0 {
		s.Linef("these RMR applications %sget the routes of this state: %s", when, brief.List(t.Apps, listedItems))
	}
	if len(t.Ended) > 0 {
		s.Linef("these RMR applications had ended, and get no routes at their former IP addresses; %srestart those that run: %s",
			when, brief.List(t.Ended, listedItems))
	}
}

// printUnknownApps says that a restored cluster cannot reach the RMR applications that it has no record of.
func printUnknownApps(s *command.Session, r api.Restored) {
	t := r.Takeover
	usesRMR := r.Routes+r.MEIDs+len(t.Apps)+len(t.Ended) > 0
	if !usesRMR {
		return
	}

	when := ""
	if t.Standby {
		when = "then "
	}
	s.Linef("%srestart the RMR applications that started after the backup, unless floe routes apps lists them", when)
}
