package membership

import (
	"context"
	"fmt"
	"io"
	"syscall"
	"testing"
	"time"

	"floe/cluster/internal/discovery"
	"floe/cluster/logstore"
)

func TestNewNodeFindsAFirstStartOnlyIfNoMajorityCanBeServing(t *testing.T) {
	member := discovery.Hello{ID: "n2", Cluster: "c", State: logstore.Member}
	founder := discovery.Hello{ID: "n3", Cluster: "c", State: logstore.Member, Bootstrapping: true}
	for name, test := range map[string]struct {
		others []discovery.Probe
		want   Finding
	}{
		"not running":      {[]discovery.Probe{{Err: syscall.ECONNREFUSED}, {Err: syscall.ECONNREFUSED}}, FirstStart},
		"new and silent":   {[]discovery.Probe{{Hello: newHello("n2", 3)}, {Err: context.DeadlineExceeded}}, FirstStart},
		"bootstrapping":    {[]discovery.Probe{{Hello: founder}, {Err: io.EOF}, {Err: io.EOF}}, FirstStart},
		"rejected, silent": {[]discovery.Probe{{Err: io.EOF}, {Err: context.DeadlineExceeded}}, Hidden},
		"half hidden":      {[]discovery.Probe{{Err: io.EOF}}, Hidden},
		"one has finished": {[]discovery.Probe{{Hello: founder}, {Hello: member}}, Bootstrapped},
	} {
		for i := range test.others {
			test.others[i].Target = fmt.Sprint("h:", i)
		}
		equal(t, name, findingOf(test.others, len(test.others)+1), test.want)
	}
}

func TestSurveyOutwaitsBriefRejectionsAndRemembersABootstrap(t *testing.T) {
	var s survey
	now := time.Now()
	for i, step := range []struct{ round, want Finding }{
		{Hidden, Undecided}, {FirstStart, FirstStart}, {Hidden, Undecided}, {Hidden, Undecided}, {Hidden, Hidden},
		{FirstStart, FirstStart}, {Bootstrapped, Bootstrapped}, {FirstStart, Bootstrapped},
	} {
		before := s.finding
		equal(t, fmt.Sprint("change ", i), s.record(step.round, now), step.want != before)
		equal(t, fmt.Sprint("finding ", i), s.finding, step.want)
		now = now.Add(undecidedLimit / 2)
	}
}

func TestJoinerSignalsItsFinding(t *testing.T) {
	run(t, "first start", func(t *testing.T) {
		n := newNode(t, logstore.New, false).meet(newHello("n6", 3))
		signals := 0
		n.Life.OnCondition = func() { signals++ }
		_, err := n.tryBegin(t.Context(), 1)
		wantError(t, err, "")
		equal(t, "finding", n.Finding(), FirstStart)
		equal(t, "signals", signals, 1)
	})
}
