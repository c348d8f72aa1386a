package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// A command that removes or opens something plans all its arguments, shows one plan, asks at most once, and only then
// changes anything. [Session.RunFlow] is the only function that does so.

// Flow holds the two steps of a command that may need consent: one plans its change, and the other makes it.
type Flow struct {
	// Plan changes nothing. It is called for a dry run, if the user may be asked, and with AlwaysPlans.
	Plan        func() (Preview, error)
	AlwaysPlans bool
	// Commit makes the change and reports it. shown is true if the user has seen the preview.
	Commit func(shown bool) error
}

// Preview describes a change before it is made.
type Preview struct {
	// Show prints it. Before a question, its session writes all to stderr, because stdout may be redirected.
	Show func(*Session)
	// Value is the JSON output of a dry run. Report, if set, replaces all output of a dry run.
	Value  any
	Report func() error

	Consent Consent
	// Widens is set if the node refuses the change because it widens access. A yes on a terminal permits it, but --yes
	// does not; see [Call.AllowsWidening].
	Widens bool
	// Refusal, if set, replaces errNoConsent. Alternative, if set, is added to the error of a change that lacks consent.
	Refusal     error
	Alternative string
}

// Consent is when a change needs the user's agreement, which --yes gives.
type Consent int

// The kinds of consent.
const (
	NeverAsk Consent = iota
	AskTerminal
	AskAlways // a script is shown the preview too, and fails without --yes
)

// AskIf returns AskTerminal for a harmful change, and otherwise NeverAsk.
func AskIf(harmful bool) Consent {
	if harmful {
		return AskTerminal
	}
	return NeverAsk
}

var (
	// ErrNotConfirmed reports that the user did not agree to a question.
	ErrNotConfirmed = Failure(errors.New("not confirmed; nothing was changed"))
	errNoConsent    = errors.New("nothing was changed; add --yes to continue")
)

// AddDiffFlag adds --diff, which makes the call a dry run.
func AddDiffFlag(f *pflag.FlagSet) { f.Bool("diff", false, "only print what would change") }

// AddPlanFlags adds the flags of a command that can destroy something or widen access.
func AddPlanFlags(f *pflag.FlagSet) {
	AddDiffFlag(f)
	f.Bool("yes", false, "do not ask for confirmation on a terminal")
}

// AddWideningFlag adds --allow-widening, which counts only on the command line.
func AddWideningFlag(f *pflag.FlagSet, usage string) {
	f.Bool("allow-widening", false, usage)
	flagvalue.MarkNotInherited(f, "allow-widening")
}

// AllowsWidening reports whether the user has permitted a removal that widens access, by the flag or on a terminal.
func (c *Call) AllowsWidening() bool { return c.Bool("allow-widening") || c.wideningConfirmed }

// DryRun reports whether the command must change nothing.
func (c *Call) DryRun() bool { return c.Bool("diff") || c.Bool("check") }

// Asks reports whether the command may ask for confirmation.
func (s *Session) Asks(c *Call) bool {
	return console.IsTerminal(s.In) && c.Flags.Lookup("yes") != nil && !c.Bool("yes")
}

// Agreed returns the client for a change whose plan has that scope. If the user has answered a question, the node refuses
// to do more than the plan showed.
func (s *Session) Agreed(c *Call, scope string) *client.Client {
	if !c.confirmed {
		return s.Client
	}
	c.scoped = true
	return s.Client.Within(scope)
}

// RunFlow previews a change, obtains the consent that it needs, and commits it. A dry run ends after the preview.
func (s *Session) RunFlow(c *Call, f Flow) error {
	if !c.DryRun() && !s.Asks(c) && !f.AlwaysPlans {
		return f.Commit(false)
	}
	p, err := f.Plan()
	if err != nil {
		return dryRunError(err)
	}
	switch {
	case c.DryRun() && p.Report != nil:
		return dryRunError(p.Report())
	case c.DryRun():
		defer console.Fprintf(s.Err, "nothing was changed\n")
		return s.Print(p.Value, func() { p.Show(s) })
	case p.Consent == NeverAsk, p.Consent == AskTerminal && !s.Asks(c):
		return f.Commit(false)
	}
	err = s.ObtainConsent(c, p)
	switch {
	case err == nil:
		return adviseOnOutdatedPlan(c, f.Commit(true))
	case p.Alternative != "":
		return fmt.Errorf("%w; %s", err, p.Alternative)
	}
	return err
}

// adviseOnOutdatedPlan names the way on for a cluster that changes faster than a user can answer.
func adviseOnOutdatedPlan(c *Call, err error) error {
	refusal, _ := errors.AsType[*api.Error](err)
	if !c.scoped || refusal == nil || refusal.Kind != api.Changed {
		return err
	}
	return fmt.Errorf("%w, or give --yes to skip the question", err)
}

// dryRunError corrects the error of an interrupted dry run. The client sends it as a change, but its outcome is known.
func dryRunError(err error) error {
	if errors.Is(err, context.Canceled) {
		return &api.Error{Kind: api.Cancelled, Message: "canceled"}
	}
	return err
}

// ObtainConsent shows a preview, and returns nil if --yes or the user's answer agrees to it.
func (s *Session) ObtainConsent(c *Call, p Preview) error {
	s.Meter.Stop()
	if !s.Asks(c) {
		p.Show(s)
		if c.Bool("yes") {
			return nil
		}
		return cmp.Or(p.Refusal, errNoConsent)
	}
	p.Show(s.OnStderr())
	if !s.Confirm("continue?") {
		return ErrNotConfirmed
	}
	c.confirmed = true
	c.wideningConfirmed = p.Widens
	return nil
}

// OnStderr returns a session that prints all its output as text on stderr.
func (s *Session) OnStderr() *Session {
	aside := *s
	aside.Out = s.Err
	aside.JSON = false
	return &aside
}

// RemovalPreview lists items that go, and needs no consent.
func RemovalPreview(items []string) Preview {
	return Preview{Value: map[string][]string{"removed": append([]string{}, items...)}, Show: func(s *Session) { s.PrintEach("- %s", items) }}
}
