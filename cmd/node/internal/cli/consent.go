package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

func addYesFlag(f *pflag.FlagSet) { f.Bool("yes", false, "do not ask for confirmation on a terminal") }

// addPlanFlags adds the flags of a command that can destroy something or widen access.
func addPlanFlags(f *pflag.FlagSet) {
	f.Bool("diff", false, "only print what would change")
	addYesFlag(f)
}

// asks reports whether the command may ask for confirmation.
func (s *session) asks(c *call) bool { return isTerminal(s.in) && !c.bool("yes") }

// takeJSONAsYes is for the commands that already asked in v0.5.0, whose scripts may rely on --json to skip the question.
func (s *session) takeJSONAsYes(c *call) {
	if s.json {
		_ = c.flags.Set("yes", "true") // each of them has the flag
	}
}

var errNotConfirmed = failure{errors.New("not confirmed; nothing was changed")}

// askAfter calls show and asks whether to continue. All goes to stderr, because stdout may be redirected.
func (s *session) askAfter(show func(*session)) error {
	s.meter.stop()
	question := *s
	question.out = s.err
	question.json = false
	show(&question)
	if !s.confirm("continue?") {
		return errNotConfirmed
	}
	return nil
}

// removeWithConsent is changeWithConsent for a removal whose response reports what it has discarded. It requests no
// plan that it would not show.
func (s *session) removeWithConsent(c *call, remove func(*client.Client) error) error {
	if !c.bool("diff") && !s.asks(c) {
		return remove(s.client)
	}
	return s.changeWithConsent(c, remove)
}

// changeWithConsent makes a change, and prints the warnings of its plan. On a terminal it first shows a plan that needs
// consent, and asks. With --diff it only prints the plan.
func (s *session) changeWithConsent(c *call, change func(*client.Client) error) error {
	plan, err := s.client.Plan(change)
	olderNode := errors.Is(err, errors.ErrUnsupported)
	failed, _ := errors.AsType[*api.Error](err)
	refused := failed != nil && failed.Kind.Exit() == api.ExitRefused
	switch {
	case refused && !c.bool("diff") && !s.asks(c): // the change gets the same refusal, and an audit line
	case err != nil && !olderNode:
		return err
	case c.bool("diff") && olderNode:
		return errOlderNode
	case c.bool("diff"):
		defer fprintf(s.err, "nothing was changed\n")
		return s.print(plan, func() { s.printPlan(plan) })
	case s.asks(c) && (olderNode || plan.NeedsConsent()):
		if olderNode {
			plan.Warnings = []string{"the node runs an older release, which cannot tell whether this discards events or widens access"}
		}
		if err := s.askAfter(func(s *session) { s.printPlan(plan) }); err != nil {
			return err
		}
		return change(s.client)
	}
	if err := change(s.client); err != nil {
		return err
	}
	s.printWarnings(plan.Warnings)
	return nil
}

func (s *session) printPlan(p api.Plan) {
	s.printChanges(p.Changes, nil, nil, p.Losses)
	s.printWarnings(p.Warnings)
}

// printChanges prints the changes of the graph, the lines of an export that go and come, and the losses.
func (s *session) printChanges(graph []api.Change, removed, added []string, losses []api.Loss) {
	for _, c := range graph {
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
		s.linef("- backlog: %s", strings.TrimPrefix(d.String(), "discarded "))
	}
}
