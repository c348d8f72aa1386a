package backup

import (
	"fmt"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/transport/http/api"
)

// takesOver reports whether a restore sends its routes to RMR applications that another cluster may be serving.
func takesOver(t *api.Takeover) bool { return t != nil && !t.Standby && len(t.Apps) > 0 }

// printPlannedTakeover says on stderr whether the restored cluster will be in standby, or which applications it takes over.
func printPlannedTakeover(s *command.Session, t *api.Takeover) {
	switch {
	case takesOver(t):
		console.Fprintf(s.Out, "takes over these RMR applications, even from a running cluster that it cannot reach: %s\n", shortList(t.Apps))
	case t != nil && t.Original != "":
		console.Fprintf(s.Out, "puts the restored cluster in standby, which holds back its route tables and events: %s\n", t.Original)
	}
}

// restorePreview adds the take-over to what show prints. A take-over needs the consent of a terminal.
// Only a dry run prints it on stdout.
func restorePreview(c *command.Call, plan api.Plan, needs command.Consent, show func(*command.Session)) command.Preview {
	p := command.Preview{Value: plan, Consent: needs, Show: func(s *command.Session) {
		if !c.DryRun() {
			s = s.OnStderr()
		}
		show(s)
		printPlannedTakeover(s, plan.Takeover)
	}}
	if takesOver(plan.Takeover) {
		p.Consent = max(needs, command.AskTerminal)
		p.Alternative = "with --standby, a restore leaves the applications alone"
	}
	return p
}

// takeoverWarning returns what to do if the copy takes over RMR applications from an original that it has missed, or "".
func takeoverWarning(r api.Restored, offline bool) string {
	if !takesOver(r.Takeover) || r.Takeover.Original != "" || r.From == r.ClusterID {
		return ""
	}
	remedy := "stop this cluster, and run floe routes standby on and then off in that one, so that it sends its routes again"
	if offline {
		remedy = "repeat the restore with --standby before you start this node"
	}
	return fmt.Sprintf("no leader of cluster %s was found, so this copy takes over its RMR applications; "+
		"if that cluster only lacks its quorum, or runs where this machine cannot reach it, %s", r.From, remedy)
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
		s.Linef("these RMR applications %sget the routes of this state: %s", when, shortList(t.Apps))
	}
}
