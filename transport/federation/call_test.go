package federation_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/transport/federation"
)

// Dialing again breaks the other requests on a connection, and helps only if it can lead to another node.
func TestOnlyASharedAddressThatFailsIsDialedAgain(t *testing.T) {
	for name, tt := range map[string]struct {
		addresses []string
		prepare   func(east replica, f *federation.Federation)
		want      bool
	}{
		"silent balancer":           {[]string{"silent:1"}, nil, true},
		"another address is faster": {[]string{"silent:1", "e1:1"}, nil, false},
		"node that cannot tell": {[]string{"e1:1"}, func(east replica, _ *federation.Federation) {
			east.Fail(errors.New("no quorum"))
		}, false},
		"own address of a silent node": {[]string{"e1:1"}, func(east replica, f *federation.Federation) {
			wantResponder(east.t, f, "e1")
			east.nodes.Store("e1:1", nil)
		}, false},
	} {
		virtual.Test(t, func(t *testing.T) {
			west, east := twoClusters(t, tt.addresses...)
			west.nodes.Store("silent:1", nil)
			var redialed atomic.Bool
			f := west.start("no gateway", federation.Config{Redial: func(string) { redialed.Store(true) }})
			if tt.prepare != nil {
				tt.prepare(east, f)
			}
			f.Receives(t.Context(), "E", "e2:1")
			if got := redialed.Load(); got != tt.want {
				t.Errorf("%s: dialed again = %t", name, got)
			}
		})
	}
}

func TestSilentMemberOfTheSameClusterIsNotDialedAgain(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "e1:1")
		east.join("e2")
		east.nodes.Store("e2:1", nil)
		east.start("e1", federation.Config{Redial: func(address string) { t.Errorf("dialed %s again", address) }})
		if _, known := west.start("no gateway", plain).Receives(t.Context(), "E", "e2:1"); known {
			t.Error("the state of the silent member is known")
		}
	})
}

func TestHelloOffersRelaysAndNamesAMembersProcess(t *testing.T) {
	for node, isMember := range map[string]bool{"e1": true, "joining": false} {
		east := (&world{t: t}).replica("E", "e1")
		east.start(node, plain)
		body, err := east.Ask(t.Context(), node+":1", "federation.hello", nil)
		hello := string(body)
		if err != nil || !strings.Contains(hello, `"relays"`) || strings.Contains(hello, `"process"`) != isMember {
			t.Errorf("%s: %s, %v", node, hello, err)
		}
	}
}

func TestDiscoveryWaitsForTheHandshakesOfASatelliteLine(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "e1:1")
		west.nodes.Store("far:1", map[string]handler{"federation.hello": func(ctx context.Context, _ string, body []byte) ([]byte, error) {
			time.Sleep(5 * 600 * time.Millisecond)
			reply, err := east.Ask(ctx, "e1:1", "federation.hello", body)
			return reply, errors.Join(err, ctx.Err())
		}})
		if peer, err := west.start("w1", plain).Discover(t.Context(), "far", []string{"far:1"}); err != nil || peer.ID != "E" {
			t.Errorf("Discover = %+v, %v", peer, err)
		}
	})
}

func TestSlowConnectionServesRequestsAndSurvivesAnImpatientCaller(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const roundTrip = 3 * time.Second
		west, east := twoClusters(t, "far:1")
		west.nodes.Store("far:1", map[string]handler{"federation.topic": func(ctx context.Context, _ string, body []byte) ([]byte, error) {
			time.Sleep(roundTrip)
			reply, err := east.Ask(ctx, "e1:1", "federation.topic", body)
			return reply, errors.Join(err, ctx.Err())
		}})
		f := west.start("no gateway", federation.Config{
			Connect: func(context.Context, string) (time.Duration, error) {
				time.Sleep(3 * roundTrip)
				return 3 * roundTrip, nil
			},
			Redial: func(address string) { t.Errorf("dialed %s again", address) },
		})
		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := f.Topic(impatient, "east", "b"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("with a deadline of 1 s: %v", err)
		}
		if _, err := f.Topic(t.Context(), "east", "b"); err != nil {
			t.Error(err)
		}
	})
}

func TestUnreachableClusterIsReportedInOneLineWithTheGivenAddressFirst(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, _ := twoClusters(t, "given:1")
		west.do(fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "E", Addresses: []string{"given:1"}, Gateways: []string{"private:1"}}})
		_, err := west.start("no gateway", plain).LinkProxy(t.Context(), "E", 1)
		if !errors.Is(err, federation.ErrUnreachable) {
			t.Fatalf("error = %v, want ErrUnreachable", err)
		}
		_, afterGiven, _ := strings.Cut(err.Error(), "given:1: ")
		if !strings.Contains(afterGiven, "; private:1: ") || strings.Contains(err.Error(), "\n") {
			t.Errorf("error = %q", err)
		}
	})
}

func TestLookupWaitsBehindAFullLineUnlessItsCallerCannot(t *testing.T) {
	for name, c := range map[string]struct {
		queue, deadline, took time.Duration
		want                  error
	}{
		"full line":          {queue: 9 * time.Second, took: 9 * time.Second},
		"frozen node":        {queue: time.Hour, took: 15 * time.Second, want: federation.ErrUnreachable},
		"command":            {queue: time.Hour, deadline: 5 * time.Second, took: 2 * time.Second, want: federation.ErrUnreachable},
		"command with time":  {queue: 9 * time.Second, deadline: 30 * time.Second, took: 9 * time.Second},
		"very long deadline": {queue: time.Hour, deadline: time.Hour, took: 15 * time.Second, want: federation.ErrUnreachable},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				west, east := twoClusters(t, "far:1")
				west.nodes.Store("far:1", map[string]handler{"federation.topic": func(ctx context.Context, _ string, body []byte) ([]byte, error) {
					if !wake.After(ctx, c.queue) {
						return nil, ctx.Err()
					}
					return east.Ask(ctx, "e1:1", "federation.topic", body)
				}})
				f, ctx := west.start("no gateway", federation.Config{}), t.Context()
				if c.deadline > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, c.deadline)
					defer cancel()
				}
				began := time.Now()
				if _, err := f.Topic(ctx, "east", "b"); !errors.Is(err, c.want) || time.Since(began) != c.took {
					t.Errorf("got %v after %v, want %v after %v", err, time.Since(began), c.want, c.took)
				}
			})
		})
	}
}
