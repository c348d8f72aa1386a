package cli

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

// This file has the flows of the requests that a node can plan; see [client.Client.Plan].

// planOf returns the plan of a request, and whether it needs consent.
func (s *session) planOf(c *call, request func(*client.Client) error) (plan api.Plan, harmful bool, err error) {
	plan, err = s.client.Plan(request)
	switch {
	case !errors.Is(err, errors.ErrUnsupported):
		return plan, plan.NeedsConsent(), err
	case c.dryRun():
		return plan, false, errOlderNode
	case s.asks(c):
		plan.Warnings = []string{"the node runs an older release, which cannot tell whether this discards events or widens access"}
	}
	return plan, true, nil
}

// removalFlow removes named things, each with a request whose response reports what it has discarded.
func (s *session) removalFlow(c *call, names []string, remove func(to *client.Client, name string) error) flow {
	refused := map[string]bool{} // the user has not seen a plan for these
	var all api.Plan             // stays empty unless the user is at a terminal
	plan := func() (preview, error) {
		var plans []api.Plan
		planned, asks := map[string]bool{}, false
		err := s.each(names, func(name string) error {
			if planned[name] {
				return nil
			}
			planned[name] = true
			plan, harmful, err := s.planOf(c, func(to *client.Client) error { return remove(to, name) })
			refused[name] = err != nil
			asks = asks || harmful
			plans = append(plans, plan)
			return err
		})
		all = joinPlans(plans)
		if err != nil && c.dryRun() && !s.json { // a script would get this far
			s.printPlan(all)
		}
		return preview{value: all, consent: askIf(asks), show: func(s *session) { s.printPlan(all) }}, err
	}
	commit := func(shown bool) error {
		err := s.each(names, func(name string) error {
			if refused[name] {
				return nil
			}
			return remove(s.client, name)
		})
		if err == nil && !shown {
			s.onStderr().printChanges(all.Changes, nil, nil, all.Losses)
		}
		return err
	}
	return flow{plan: plan, commit: commit}
}

// joinPlans returns one plan for several removals. A link between two removed topics is in it once.
func joinPlans(plans []api.Plan) api.Plan {
	all, listed := api.Plan{Changes: []api.Change{}}, map[api.Change]bool{}
	for _, p := range plans {
		for _, c := range p.Changes {
			if !listed[c] {
				listed[c] = true
				all.Changes = append(all.Changes, c)
			}
		}
		all.Losses = append(all.Losses, p.Losses...)
		all.Warnings = append(all.Warnings, p.Warnings...)
	}
	all.Warnings = slices.Compact(all.Warnings)
	return all
}

// requestFlow makes one request, whose consequences only its plan reports. lines describe the change itself.
func (s *session) requestFlow(c *call, request func(*client.Client) error, lines ...string) flow {
	var warnings []string
	plan := func() (preview, error) {
		plan, harmful, err := s.planOf(c, request)
		failed, _ := errors.AsType[*api.Error](err)
		if refused := failed != nil && failed.Kind.Exit() == api.ExitRefused; refused && !c.dryRun() && !s.asks(c) {
			return preview{}, nil // the change gets the same refusal, and an audit line
		}
		warnings = plan.Warnings
		return preview{value: plan, consent: askIf(harmful), show: func(s *session) {
			s.printEach("%s", lines)
			s.printPlan(plan)
		}}, err
	}
	commit := func(shown bool) error {
		err := request(s.client)
		if err == nil && !shown {
			s.printWarnings(warnings)
		}
		return err
	}
	return flow{plan: plan, alwaysPlans: true, commit: commit}
}

func (s *session) printPlan(p api.Plan) {
	s.printChanges(p.Changes, nil, nil, p.Losses)
	s.printWarnings(p.Warnings)
}

// printChanges prints the changes of the graph, the lines of an export that go and come, and the losses.
func (s *session) printChanges(graph []api.Change, removed, added []string, losses []api.Loss) {
	for _, c := range graph {
		c.From, c.To = markSpaces(c.From), markSpaces(c.To)
		s.linef("%s", changeText(c))
	}
	s.printRouteDiff(removed, added, "")
	for _, l := range losses {
		s.printLostReceivers(l)
	}
}

func (s *session) printLostReceivers(l api.Loss) {
	for _, to := range l.Links {
		s.linef("%s", changeText(api.Change{Op: "unlink", From: l.Topic, To: to}))
	}
	for _, name := range slices.Concat(l.Subscribers, l.Clients) {
		s.linef("%s", changeText(api.Change{Op: "unsubscribe", From: l.Topic, To: name}))
	}
	if more := l.Connected - len(l.Clients); more > 0 {
		s.linef("- %s of %s", api.Plural(more, "unlisted NATS or HTTP subscriber"), l.Topic)
	}
	if d := l.Discarded; d != nil {
		s.linef("- backlog: %s", d.Backlog())
	}
}

// markSpaces quotes a name with a space that a reader would overlook, or take for an ordinary one.
func markSpaces(name string) string {
	unusual := func(r rune) bool { return r != ' ' && unicode.Is(unicode.Zs, r) }
	if strings.Trim(name, " ") != name || strings.ContainsFunc(name, unusual) {
		return strconv.Quote(name)
	}
	return name
}
