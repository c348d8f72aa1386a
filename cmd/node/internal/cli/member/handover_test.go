package member

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest/virtual"
	"floe/transport/http/api"
)

func TestFollowHandoverShowsProgressAndAlwaysEnds(t *testing.T) {
	for want, last := range map[string]api.Handover{
		"node n3 handed 9 queued events to n1":               {State: api.HandoverFinished, Moved: 9, To: []string{"n1"}},
		"could not hand over 5 queued events (x); they stay": {State: api.HandoverFinished, Remaining: 5, Reason: "x"},
		"so they are lost with its process":                  {State: api.HandoverFinished, Remaining: 5, NoSpool: true},
		"except for the durable events that it stored":       {State: api.HandoverFinished, Remaining: 5, Durable: 2, NoSpool: true},
		"warning: 5 events of node n3 may be lost":           {State: api.HandoverFinished, Unconfirmed: 5},
		"still has 5 queued events to hand over":             {State: api.HandoverIdle, Remaining: 5},
		"does not respond; it last reported 5 queued events": {},
		"it last reported 3 queued events":                   {State: api.HandoverSilent, Remaining: 3},
		"handed 9 queued events to n2":                       {State: api.HandoverSilent, Moved: 9, To: []string{"n2"}},
		"it last reported 5 queued events":                   {State: api.HandoverSilent},
	} {
		virtual.Test(t, func(t *testing.T) {
			var stderr strings.Builder
			s, begin := &command.Session{Process: command.Process{Err: &stderr}}, time.Now()
			h := &api.Handover{Node: "n3", State: api.HandoverIdle, Remaining: 9}
			followHandover(t.Context(), s, h, func(_ context.Context, node string) (api.Handover, error) {
				switch since := time.Since(begin); {
				case since == 30*time.Second, since >= time.Minute && last.State == "":
					return api.Handover{}, io.EOF
				case since < time.Minute:
					return api.Handover{Node: node, State: api.HandoverRunning, Moved: 4, Remaining: 5}, nil
				}
				last.Node = node
				return last, nil
			})
			if lines := strings.Count(stderr.String(), "4 moved, 5 to go\n"); lines < 29 || lines > 32 || !strings.Contains(stderr.String(), want) {
				t.Errorf("want a line every 2 s and %q, got:\n%s", want, &stderr)
			}
		})
	}
}

func TestOnlyAnIncompleteHandoverStrandsDurableEvents(t *testing.T) {
	for h, want := range map[*api.Handover]bool{
		{State: api.HandoverFinished, Durable: 1}:                 false,
		{State: api.HandoverFinished, Durable: 1, Failed: true}:   true,
		{State: api.HandoverFinished, Remaining: 1, Failed: true}: false,
		{State: api.HandoverSilent, Durable: 1}:                   true,
		{State: api.HandoverIdle, Durable: 1}:                     true,
	} {
		if got := strandsDurable(h); got != want {
			t.Errorf("%+v: %t", *h, got)
		}
	}
}
