package main

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

func TestMain(m *testing.M) { os.Exit(floetest.Main(m)) }

// The topics of the user have names that the workloads use too, apart from the prefix.
func TestInterruptedRunLeavesUsersClusterAsItWas(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	node := floetest.StartNode(t, "mine", "--timing", "wan")
	node.Must("create", "ev-A", "stable-1", "jepsen.other")
	node.Must("link", "ev-A", "stable-1", "3")
	before := node.Must("graph")

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	done := make(chan error, 1)
	args := []string{"run", "--addr", node.HTTP(), "--workload", "all", "--report", t.TempDir()}
	go func() { done <- jepsen(ctx, args) }()
	floetest.Eventually(t, time.Minute, func() error {
		if !strings.Contains(node.Must("topics"), ".t-") {
			return errors.New("the graph workload has created no topic")
		}
		return nil
	})
	interrupt()
	if err := <-done; !errors.Is(err, context.Canceled) || cleanupErrors(err) != nil {
		t.Errorf("error = %v, want only the interruption", err)
	}
	if d := cmp.Diff(node.Must("graph"), before); d != "" {
		t.Errorf("graph (-after +before):\n%s", d)
	}
	if routes := node.Must("routes", "show"); strings.Contains(routes, "mse") {
		t.Errorf("the run loaded routes unasked:\n%s", routes)
	}
}

func TestSymptomsBecomeFaultsFromTheLastHealthyPoll(t *testing.T) {
	y := symptoms{printf: t.Logf}
	healthy := func(uptime float64) api.Status {
		return api.Status{Leader: "b", Role: "follower", UptimeSeconds: uptime}
	}
	for i, poll := range []struct {
		status api.Status
		err    error
	}{
		{healthy(5), nil}, {healthy(6), nil}, {api.Status{}, errors.New("refused")}, {healthy(8), nil},
		{healthy(9), nil}, {healthy(1), nil}, {healthy(2), nil}, // a restart between two polls
		{healthy(3), nil}, {api.Status{Role: "candidate", UptimeSeconds: 4}, nil},
	} {
		y.observe("a", check.Span{Start: int64(10 * i), End: int64(10*i + 1)}, poll.status, poll.err)
	}
	var got []check.Span
	for _, f := range y.list(history.Never) {
		got = append(got, check.Span{Start: f.Start, End: f.End})
	}
	want := []check.Span{{Start: 10, End: 31}, {Start: 40, End: 61}, {Start: 70, End: history.Never}}
	if unhealthy, _ := y.state(); !slices.Equal(got, want) || !slices.Equal(unhealthy, []string{"a"}) {
		t.Errorf("faults = %v, unhealthy = %v, want %v and a", got, unhealthy, want)
	}
}
