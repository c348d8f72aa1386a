package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
)

// A command that removes or opens something plans all its arguments, shows one plan, asks at most once, and only then
// changes anything. [session.runFlow] is the only function that does so.

// flow is the command's part of that.
type flow struct {
	// plan changes nothing. It is called for a dry run, if the user may be asked, and with alwaysPlans.
	plan        func() (preview, error)
	alwaysPlans bool
	// commit makes the change and reports it. shown is true if the user has seen the preview.
	commit func(shown bool) error
}

// preview describes a change before it is made.
type preview struct {
	// show prints it. Before a question, its session writes all to stderr, because stdout may be redirected.
	show func(*session)
	// value is the JSON output of a dry run. report, if set, replaces all output of a dry run.
	value  any
	report func() error

	consent consent
	// refusal, if set, replaces errNoConsent. alternative, if set, is added to the error of a change that lacks consent.
	refusal     error
	alternative string
}

// consent is when a change needs the user's agreement, which --yes gives.
type consent int

const (
	neverAsk consent = iota
	askTerminal
	askAlways // a script is shown the preview too, and fails without --yes
)

func askIf(harmful bool) consent {
	if harmful {
		return askTerminal
	}
	return neverAsk
}

var (
	errNotConfirmed = failure{errors.New("not confirmed; nothing was changed")}
	errNoConsent    = errors.New("nothing was changed; add --yes to continue")
)

func addDiffFlag(f *pflag.FlagSet) { f.Bool("diff", false, "only print what would change") }

// addPlanFlags adds the flags of a command that can destroy something or widen access.
func addPlanFlags(f *pflag.FlagSet) {
	addDiffFlag(f)
	f.Bool("yes", false, "do not ask for confirmation on a terminal")
}

// dryRun reports whether the command must change nothing.
func (c *call) dryRun() bool { return c.bool("diff") || c.bool("check") }

// asks reports whether the command may ask for confirmation.
func (s *session) asks(c *call) bool {
	return isTerminal(s.in) && c.flags.Lookup("yes") != nil && !c.bool("yes")
}

// takeJSONAsYes is for the commands that already asked in v0.5.0, whose scripts may rely on --json to skip the question.
func (s *session) takeJSONAsYes(c *call) {
	if s.json {
		_ = c.flags.Set("yes", "true") // each of them has the flag
	}
}

func (s *session) runFlow(c *call, f flow) error {
	if !c.dryRun() && !s.asks(c) && !f.alwaysPlans {
		return f.commit(false)
	}
	p, err := f.plan()
	if err != nil {
		return dryRunError(err)
	}
	switch {
	case c.dryRun() && p.report != nil:
		return dryRunError(p.report())
	case c.dryRun():
		defer fprintf(s.err, "nothing was changed\n")
		return s.print(p.value, func() { p.show(s) })
	case p.consent == neverAsk, p.consent == askTerminal && !s.asks(c):
		return f.commit(false)
	}
	err = s.obtainConsent(c, p)
	switch {
	case err == nil:
		return f.commit(true)
	case p.alternative != "":
		return fmt.Errorf("%w; %s", err, p.alternative)
	}
	return err
}

// dryRunError corrects the error of an interrupted dry run. The client sends it as a change, but its outcome is known.
func dryRunError(err error) error {
	if errors.Is(err, context.Canceled) {
		return &api.Error{Kind: api.Cancelled, Message: "canceled"}
	}
	return err
}

// obtainConsent shows a preview, and returns nil if --yes or the user's answer agrees to it.
func (s *session) obtainConsent(c *call, p preview) error {
	s.meter.stop()
	if !s.asks(c) {
		p.show(s)
		if c.bool("yes") {
			return nil
		}
		return cmp.Or(p.refusal, errNoConsent)
	}
	p.show(s.onStderr())
	if !s.confirm("continue?") {
		return errNotConfirmed
	}
	return nil
}

// onStderr returns a session that prints all its output as text on stderr.
func (s *session) onStderr() *session {
	aside := *s
	aside.out = s.err
	aside.json = false
	return &aside
}

// removalPreview lists items that go, and needs no consent.
func removalPreview(items []string) preview {
	return preview{value: map[string][]string{"removed": append([]string{}, items...)}, show: func(s *session) { s.printEach("- %s", items) }}
}
