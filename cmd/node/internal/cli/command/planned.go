package command

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

// This file has the flows of the requests that a node can plan; see [client.Client.Plan].

// RemovalFlow removes named things, each with a request whose response reports what it has discarded.
func (s *Session) RemovalFlow(c *Call, names []string, remove func(to *client.Client, name string) error) Flow {
	refused := map[string]bool{} // the user has not seen a plan for these
	scopes := map[string]string{}
	var all api.Plan // stays empty unless the user is at a terminal
	plan := func() (Preview, error) {
		var plans []api.Plan
		planned, asks := map[string]bool{}, false
		err := s.Each(names, func(name string) error {
			if planned[name] {
				return nil
			}
			planned[name] = true
			plan, err := s.Client.Plan(func(to *client.Client) error { return remove(to, name) })
			refused[name] = err != nil
			scopes[name] = plan.Scope
			asks = asks || plan.NeedsConsent()
			plans = append(plans, plan)
			return err
		})
		all = joinPlans(plans)
		if err != nil && c.DryRun() && !s.JSON { // a script would get this far
			s.printPlan(all)
		}
		return Preview{Value: all, Consent: AskIf(asks), Show: func(s *Session) { s.printPlan(all) }}, err
	}
	commit := func(shown bool) error {
		err := s.Each(names, func(name string) error {
			if refused[name] {
				return nil
			}
			return remove(s.Agreed(c, scopes[name]), name)
		})
		if err == nil && !shown {
			s.OnStderr().PrintChanges(all.Changes, nil, nil, all.Losses)
		}
		return err
	}
	return Flow{Plan: plan, Commit: commit}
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
		all.Cleared = append(all.Cleared, p.Cleared...)
		all.Warnings = append(all.Warnings, p.Warnings...)
	}
	all.Warnings = slices.Compact(all.Warnings)
	return all
}

// RequestFlow makes one request, whose consequences only its plan reports. lines describe the change itself.
func (s *Session) RequestFlow(c *Call, request func(*client.Client) error, lines ...string) Flow {
	var planned api.Plan
	plan := func() (Preview, error) {
		plan, err := s.Client.Plan(request)
		failed, _ := errors.AsType[*api.Error](err)
		if refused := failed != nil && failed.Kind.Exit() == api.ExitRefused; refused && !c.DryRun() && !s.Asks(c) {
			return Preview{}, nil // the change gets the same refusal, and an audit line
		}
		planned = plan
		return Preview{Value: plan, Consent: AskIf(plan.NeedsConsent()), Widens: plan.Refusal != "", Show: func(s *Session) {
			s.PrintEach("%s", lines)
			s.printPlan(plan)
			s.WarnOfRefusal(c, plan.Refusal)
		}}, err
	}
	commit := func(shown bool) error {
		err := request(s.Agreed(c, planned.Scope))
		if err == nil && !shown {
			s.PrintWarnings(planned.Warnings)
		}
		return err
	}
	return Flow{Plan: plan, AlwaysPlans: true, Commit: commit}
}

// WarnOfRefusal prints, in a dry run, why the node would refuse the change. refusal may be "".
func (s *Session) WarnOfRefusal(c *Call, refusal string) {
	if refusal != "" && c.DryRun() {
		s.PrintWarnings([]string{"the node will refuse this: " + refusal})
	}
}

func (s *Session) printPlan(p api.Plan) {
	s.PrintChanges(p.Changes, nil, nil, p.Losses)
	s.PrintWarnings(p.Warnings)
}

// PrintChanges prints the changes of the graph, the lines of an export that go and come, and the losses.
func (s *Session) PrintChanges(graph []api.Change, removed, added []string, losses []api.Loss) {
	type ends struct{ from, to string }
	unlinked := map[ends]bool{}
	for _, c := range graph {
		if c.Op == "unlink" {
			unlinked[ends{c.From, c.To}] = true
		}
		c.From = markSpaces(c.From)
		c.To = markSpaces(c.To)
		s.Linef("%s", ChangeText(c))
	}
	s.PrintDiff(removed, added, "")

	for _, l := range losses {
		l.Links = slices.DeleteFunc(slices.Clone(l.Links), func(to string) bool { return unlinked[ends{l.Topic, to}] })
		s.printLostReceivers(l)
	}
}

func (s *Session) printLostReceivers(l api.Loss) {
	for _, to := range l.Links {
		s.Linef("%s", ChangeText(api.Change{Op: "unlink", From: l.Topic, To: to}))
	}
	for _, name := range slices.Concat(l.Subscribers, l.Clients) {
		s.Linef("%s", ChangeText(api.Change{Op: "unsubscribe", From: l.Topic, To: name}))
	}
	if more := l.Connected - len(l.Clients); more > 0 {
		s.Linef("- %s of %s", api.Plural(more, "unlisted NATS or HTTP subscriber"), l.Topic)
	}
	switch d := l.Discarded; {
	case d == nil:
	case d.SetAside:
		s.Linef("- backlog, set aside for floe failed replay: %s", d.Backlog())
	default:
		s.Linef("- backlog: %s", d.Backlog())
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

// ChangeText formats a change of the graph as a line of a diff.
func ChangeText(c api.Change) string {
	subscriber := "subscriber " + c.To
	if c.Group != "" {
		subscriber = "group " + c.Group
	}
	switch c.Op {
	case "create":
		return "+ topic " + c.From
	case "destroy":
		return "- topic " + c.From
	case "link":
		return fmt.Sprintf("+ %s to %s with cost %d%s", c.From, c.To, c.Cost, atText(c.At))
	case "subscribe":
		if c.Prefetch != 0 {
			return fmt.Sprintf("+ %s of %s with prefetch %d", subscriber, c.From, c.Prefetch)
		}
		return "+ " + subscriber + " of " + c.From
	case "prefetch":
		return fmt.Sprintf("~ %s of %s with prefetch %d, was %d", subscriber, c.From, c.Prefetch, c.Was)
	case "unsubscribe":
		return "- " + subscriber + " of " + c.From
	case "cost":
		if c.At != c.WasAt {
			return fmt.Sprintf("~ %s to %s with cost %d%s, was %d%s", c.From, c.To, c.Cost, atText(c.At), c.Was, atText(c.WasAt))
		}
		return fmt.Sprintf("~ %s to %s with cost %d, was %d", c.From, c.To, c.Cost, c.Was)
	case "unlink":
		return fmt.Sprintf("- %s to %s%s", c.From, c.To, atText(c.At))
	}
	return fmt.Sprintf("~ %s to %s: %q, a kind of change that only a newer floe command can describe", c.From, c.To, c.Op)
}

func atText(address string) string {
	if address == "" {
		return ""
	}
	return fmt.Sprintf(" at %q", address)
}

// PrintDiff prints removed and added route records.
func (s *Session) PrintDiff(removed, added []string, indent string) {
	s.PrintEach(indent+"- %s", removed)
	s.PrintEach(indent+"+ %s", added)
}
