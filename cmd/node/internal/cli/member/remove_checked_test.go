package member

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest/virtual"
	"floe/transport/http/api"
)

// departingNode is a cluster's view of the node n3, whose hand-over ends at the second poll with kept events.
type departingNode struct {
	role    string // empty if it is not a member
	refusal error
	kept    int
	polls   int
}

func (d *departingNode) Status(context.Context) (api.Status, error) {
	return api.Status{Members: []api.Member{{ID: "n2", Role: "unreachable"}, {ID: "n3", Role: d.role}}}, nil
}

func (d *departingNode) Remove(context.Context, string, bool) (api.Done, error) {
	if d.role == "" {
		return api.Done{}, &api.Error{Kind: api.NoSuchNode}
	}
	if d.refusal == nil {
		d.role = ""
	}
	return api.Done{}, d.refusal
}

func (d *departingNode) Handover(context.Context, string) (api.Handover, error) {
	d.polls++
	if d.polls == 1 {
		return api.Handover{State: api.HandoverRunning, Remaining: 9}, nil
	}
	return api.Handover{State: api.HandoverFinished, Remaining: d.kept}, nil
}

func TestRemoveWithHandoverSucceedsOnlyIfNoEventStaysBehind(t *testing.T) {
	for _, test := range []struct {
		node   departingNode
		want   string
		member bool
	}{
		{departingNode{role: "follower"}, "<nil>", false},
		{departingNode{role: "follower", kept: 5}, "has not handed over 5 queued events", false},
		{departingNode{role: "follower", refusal: &api.Error{Kind: api.InUse, Message: "refused"}}, "refused", true},
		{departingNode{role: "unreachable"}, "does not respond", true},
	} {
		virtual.Test(t, func(t *testing.T) {
			s := &command.Session{Process: command.Process{Err: io.Discard}}
			for run := range 2 {
				_, err := removeWithHandover(t.Context(), s, &test.node, "n3", false)
				if member := test.node.role != ""; !strings.Contains(fmt.Sprint(err), test.want) || member != test.member {
					t.Errorf("run %d: error = %v, member = %t; want %q, %t", run, err, member, test.want, test.member)
				}
			}
		})
	}
}

// unreportedNode is a departingNode of which the voters have no report.
type unreportedNode struct{ departingNode }

func (*unreportedNode) Handover(_ context.Context, id string) (api.Handover, error) {
	return api.Handover{Node: id, State: api.HandoverSilent, Unknown: true}, nil
}

func TestRemoveWithHandoverWarnsOfAnUnknownBacklogAndSucceeds(t *testing.T) {
	for role, want := range map[string]bool{"follower": false, "": true} {
		var errs strings.Builder
		s := &command.Session{Process: command.Process{Err: &errs}}
		_, err := removeWithHandover(t.Context(), s, &unreportedNode{departingNode{role: role}}, "n3", false)
		if warned := strings.Contains(errs.String(), "may hold durable events"); err != nil || warned != want {
			t.Errorf("role %q: error %v, stderr %q", role, err, errs.String())
		}
	}
}

// busyNode is a departingNode that reports late until the given time, and no events afterwards.
type busyNode struct {
	departingNode
	late  api.Handover
	until time.Time
}

func (b *busyNode) Handover(context.Context, string) (api.Handover, error) {
	if time.Now().Before(b.until) {
		return b.late, nil
	}
	return api.Handover{State: api.HandoverFinished}, nil
}

func TestRemoveWithHandoverWaitsOnlyForEventsThatArrivedAfterIt(t *testing.T) {
	for name, test := range map[string]struct {
		late    api.Handover
		busyFor time.Duration
		fails   bool
		took    time.Duration
	}{
		"no events":             {},
		"its senders move":      {api.Handover{State: api.HandoverFinished, Remaining: 2}, 5 * time.Second, false, 5 * time.Second},
		"its senders stay":      {api.Handover{State: api.HandoverFinished, Remaining: 2}, time.Hour, true, lateEventsTime},
		"no member takes them":  {api.Handover{State: api.HandoverFinished, Remaining: 2, Failed: true}, time.Second, true, 0},
		"it has stopped itself": {api.Handover{State: api.HandoverSilent, Remaining: 2}, time.Second, true, 0},
	} {
		virtual.Test(t, func(t *testing.T) {
			begun := time.Now()
			node := &busyNode{departingNode{role: "follower"}, test.late, begun.Add(test.busyFor)}
			s := &command.Session{Process: command.Process{Err: io.Discard}}

			_, err := removeWithHandover(t.Context(), s, node, "n3", false)
			if took := time.Since(begun); (err != nil) != test.fails || took != test.took {
				t.Errorf("%s: error %v after %s; want failure %t after %s", name, err, took, test.fails, test.took)
			}
		})
	}
}
