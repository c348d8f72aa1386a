package command

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/console"
)

func TestFlowCommitsOnlyWithTheConsentThatItNeeds(t *testing.T) {
	for _, tt := range []struct {
		consent Consent
		flags   string
		answer  string // empty in a script
		commits bool
		err     error
	}{
		{NeverAsk, "", "n", true, nil},
		{NeverAsk, "--diff", "", false, nil},
		{NeverAsk, "--check", "", false, nil},
		{AskIf(true), "", "", true, nil},
		{AskIf(true), "", "n", false, ErrNotConfirmed},
		{AskTerminal, "", "\n", false, ErrNotConfirmed},
		{AskTerminal, "", "Y\n", true, nil},
		{AskTerminal, "--yes", "n", true, nil},
		{AskAlways, "", "", false, errNoConsent},
		{AskAlways, "", "yesterday", false, ErrNotConfirmed},
		{AskAlways, "", "yes", true, nil},
		{AskAlways, "--yes", "", true, nil},
		{AskAlways, "--yes --diff", "", false, nil},
	} {
		s := &Session{Process: Process{In: strings.NewReader("y\n"), Out: io.Discard, Err: io.Discard}}
		if tt.answer != "" {
			s.In = console.ControllingTerminal{}
			s.Prompt = func(string) (string, error) { return tt.answer, nil }
		}
		c := &Call{Flags: pflag.NewFlagSet("", pflag.ContinueOnError)}
		AddPlanFlags(c.Flags)
		c.Flags.Bool("check", false, "")
		err := c.Flags.Parse(strings.Fields(tt.flags))
		if err != nil {
			t.Fatal(err)
		}
		committed := false
		err = s.RunFlow(c, Flow{
			AlwaysPlans: tt.consent == AskAlways,
			Plan:        func() (Preview, error) { return Preview{Consent: tt.consent, Show: func(*Session) {}}, nil },
			Commit: func(bool) error {
				committed = true
				return nil
			},
		})
		if committed != tt.commits || !errors.Is(err, tt.err) {
			t.Errorf("%+v: committed = %t, error = %v", tt, committed, err)
		}
	}
}

func TestPlanIsShownOnStderrBeforeAQuestionAndOtherwiseOnStdout(t *testing.T) {
	for _, tt := range []struct {
		flags       string
		terminal    bool
		out, errors string
	}{
		{"", true, "", "- topic a\nasked"},
		{"", false, "- topic a\n", ""},
		{"--diff", true, "- topic a\n", "nothing was changed\n"},
	} {
		var out, errs strings.Builder
		s := &Session{Process: Process{In: strings.NewReader(""), Out: &out, Err: &errs}}
		if tt.terminal {
			s.In = console.ControllingTerminal{}
		}
		s.Prompt = func(string) (string, error) {
			errs.WriteString("asked")
			return "n", nil
		}
		c := &Call{Flags: pflag.NewFlagSet("", pflag.ContinueOnError)}
		AddPlanFlags(c.Flags)
		if err := c.Flags.Parse(strings.Fields(tt.flags)); err != nil {
			t.Fatal(err)
		}
		plan := RemovalPreview([]string{"topic a"})
		plan.Consent = AskAlways
		err := s.RunFlow(c, Flow{AlwaysPlans: true, Plan: func() (Preview, error) { return plan, nil }})
		if out.String() != tt.out || errs.String() != tt.errors {
			t.Errorf("%+v: stdout %q, stderr %q, error %v", tt, &out, &errs, err)
		}
	}
}

func TestWideningNeedsItsFlagOrAYesToAPreviewThatShowsIt(t *testing.T) {
	for _, tt := range []struct {
		flags        string
		widens, want bool
	}{
		{flags: "", widens: true, want: true},
		{flags: "", widens: false, want: false},
		{flags: "--yes", widens: true, want: false},
		{flags: "--yes --allow-widening", widens: true, want: true},
	} {
		s := &Session{Process: Process{In: console.ControllingTerminal{}, Out: io.Discard, Err: io.Discard}}
		s.Prompt = func(string) (string, error) { return "y", nil }
		c := &Call{Flags: pflag.NewFlagSet("", pflag.ContinueOnError)}
		AddPlanFlags(c.Flags)
		AddWideningFlag(c.Flags, "")
		if err := c.Flags.Parse(strings.Fields(tt.flags)); err != nil {
			t.Fatal(err)
		}

		err := s.ObtainConsent(c, Preview{Widens: tt.widens, Show: func(*Session) {}})
		if err != nil || c.AllowsWidening() != tt.want {
			t.Errorf("%+v: allowed = %t, error = %v", tt, c.AllowsWidening(), err)
		}
	}
}
