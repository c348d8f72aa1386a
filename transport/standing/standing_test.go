package standing

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestOnlyConnectionsWaitForAFormingCluster(t *testing.T) {
	for r, want := range map[Request]Decision{Connection: Wait, Routing: Wait, Event: Refuse, Inspection: Serve} {
		if got := (Standing{Phase: Outside, Forming: true}).Decide(r); got != want {
			t.Errorf("request %d: %v, want %v", r, got, want)
		}
	}
}

func TestRefusalIsWordedForItsRequest(t *testing.T) {
	cause := errors.New("the cause")
	ended, end := context.WithCancel(t.Context())
	end()
	for _, c := range []struct {
		phase   Phase
		cause   error
		request Request
		want    string
	}{
		{Serving, nil, Event, "<nil>"},
		{Draining, cause, Probe, "draining"},
		{Stopping, nil, Backlog, "stopping"},
		{Impaired, cause, Probe, "the cause"},
		{Outdated, cause, Event, "the cause"},
		{Former, cause, Read, "the cause"},
		{Former, cause, Change, "the cause"},
		{Former, cause, Event, "node n1 is no longer a member"},
		{Outside, cause, Event, "the cause"},
		{Outside, cause, LocalRead, "node n1 is in no cluster yet"},
		{Joining, nil, Read, "node n1 is still joining"},
	} {
		if err := Await(ended, Fixed{Phase: c.phase, Node: "n1", Cause: c.cause}, c.request); !strings.HasPrefix(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// starter is starting until it has been asked for its signal twice.
type starter struct {
	Fixed
	asked int
}

func (s *starter) Changed() <-chan struct{} {
	s.asked++
	if s.asked > 1 {
		s.Phase = Serving
		return nil
	}
	changed := make(chan struct{})
	close(changed)
	return changed
}

func TestAwaitDecidesAgainAfterAChange(t *testing.T) {
	if err := Await(t.Context(), &starter{Fixed: Fixed{Phase: Starting}}, Event); err != nil {
		t.Error(err)
	}
}

func TestFormerMemberServesOnlyItsOpenTrafficAndItsOwnState(t *testing.T) {
	for r := range requests {
		want := Refuse
		if r == Traffic || r == LocalRead || r == Inspection {
			want = Serve
		}
		if got := (Standing{Phase: Former}).Decide(r); got != want {
			t.Errorf("request %d: %v, want %v", r, got, want)
		}
	}
}
