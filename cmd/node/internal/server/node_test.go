package server

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/transport/http/api"
	"floe/transport/standing"
)

// runSingleNode runs a node with these listeners until the test ends.
func runSingleNode(t *testing.T, listen map[string]string) *Node {
	return runConfiguredNode(t, singleNodeConfig(t, listen))
}

func singleNodeConfig(t *testing.T, listen map[string]string) Config {
	return Config{
		DataDir: t.TempDir(), Bind: "127.0.0.1", Listen: listen,
		ClusterConfig: ClusterConfig{Timing: "lan"}, StopTimeout: 10 * time.Second, LogOutput: io.Discard,
	}
}

// runConfiguredNode runs a node until the test ends.
func runConfiguredNode(t *testing.T, config Config) *Node {
	n, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { floetest.CheckDataDir(t, n.options.DataDir) })
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if _, err := n.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	return n
}

func TestNodeStartsFromAConfig(t *testing.T) {
	n := runSingleNode(t, map[string]string{"peer": ":0", "http": ":0"})
	floetest.Eventually(t, floetest.Patience, func() error {
		resp, err := http.Post("http://"+n.Info().HTTP+"/v1/topics", "application/json", strings.NewReader(`{"name":"A"}`))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if n.cluster.View().Graph.Len() != 1 {
			return errors.New(resp.Status)
		}
		return nil
	})
}

func TestNodeThatStopsBeforeItHasResumedItsBacklogsAcceptsNoEvent(t *testing.T) {
	n, err := New(Config{
		DataDir: t.TempDir(), Bind: "127.0.0.1", Listen: map[string]string{"peer": ":0", "http": ":0"},
		ClusterConfig: ClusterConfig{Timing: "lan"}, LogOutput: io.Discard,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if err := n.awaitState(stopped); err != nil {
		t.Fatal(err)
	}
	err = eventsAPI{Node: n}.Publish(t.Context(), api.Publish{Subject: "a"})
	if e, ok := errors.AsType[*standing.Refusal](err); !ok || e.Standing.Phase != standing.Aborted {
		t.Errorf("got %v", err)
	}
}

func TestQueueMemoryFollowsTheCgroupLimit(t *testing.T) {
	for _, test := range []struct {
		given int
		limit uint64
		err   error
		want  int64
	}{
		{err: errors.New("no limit"), want: 256 << 20},
		{limit: 8 << 30, want: 256 << 20},
		{limit: 512 << 20, want: 128 << 20},
		{given: 1 << 30, limit: 512 << 20, want: 1 << 30},
	} {
		if got := queueMemory(test.given, func() (uint64, error) { return test.limit, test.err }); got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}
