package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing"
	"floe/routing/derive"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/memnet"
)

// testRIC is a cluster of three nodes. The receiver a:1 shares subscription 1 with b:1, has subscription 2 alone, and is
// in a manual and a loaded route.
type testRIC struct {
	*testCluster
	failures sync.Map // by node, the error of a probe of a:1
	accepted sync.Map // by node and endpoint, the receiver's end of the latest connection
}

// The receivers of the four routes of a testRIC.
const (
	allCopies    = "[a:1 b:1] [a:1] [a:1 b:1] [a:1 b:1]"
	withoutACopy = "[b:1] [a:1 b:1] [a:1 b:1]"
)

const indication = 12050

func newTestRIC(t *testing.T, looking ...string) *testRIC {
	g := &testRIC{testCluster: &testCluster{fakecluster.New(fsm.New(fsm.Config{})), map[string]*Prober{}}}
	g.propose(t, fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
	g.load(t, "mse|12050|4|a:1;b:1\n")
	g.propose(t, fsm.ChangeFacts{Changes: []derive.Change{
		{Kind: derive.SetSubscription, SubID: 1, Endpoints: []string{"a:1", "b:1"}},
		{Kind: derive.Subscribe, SubID: 2, Endpoint: "a:1"},
		{Kind: derive.AddRoute, Route: &derive.Route{MType: indication, SubID: 3, Groups: [][]string{{"a:1"}, {"b:1"}}}},
	}})
	g.addProbers(t, "n1", "n2", "n3")
	for id, p := range g.probers {
		p.config.Looks = slices.Contains(looking, id)
		p.observer.Dial = func(_ context.Context, _, endpoint string) (net.Conn, error) {
			if err, fails := g.failures.Load(id); fails && endpoint == "a:1" {
				return nil, err.(error)
			}
			near, far := net.Pipe()
			g.accepted.Store(id+" "+endpoint, far)
			return near, nil
		}
	}
	return g
}

func (g *testRIC) fail(err error, nodes ...string) {
	for _, id := range nodes {
		g.failures.Store(id, &net.OpError{Op: "dial", Err: err})
		if conn, ok := g.accepted.Load(id + " a:1"); ok {
			conn.(net.Conn).Close()
		}
	}
}

func (g *testRIC) expectRoutes(t *testing.T, after time.Duration, want string) {
	t.Helper()
	time.Sleep(after)
	var routes []string
	for id := int32(1); id <= 4; id++ {
		for _, e := range g.View().Routes.State().Table.Entries(routing.Key{MType: indication, SubID: id}) {
			routes = append(routes, fmt.Sprint(slices.Concat(e.Groups...)))
		}
	}
	if got := strings.Join(routes, " "); got != want {
		t.Fatalf("routes = %s, want %s", got, want)
	}
}

func (g *testRIC) expectProblem(t *testing.T, want string) {
	t.Helper()
	time.Sleep(3 * statusEvery)
	if got := strings.Join(g.probers["n1"].ReceiverProblems(), "\n"); got != want {
		t.Fatalf("problem = %q, want %q", got, want)
	}
}

var allNodes = []string{"n1", "n2", "n3"}

func TestReceiverLosesCopiesOnlyWhileTwoProbingNodesFindItSilent(t *testing.T) {
	for name, c := range map[string]struct {
		looking, failing []string
		err              error
		want             string
	}{
		"timeout":                {allNodes, allNodes, context.DeadlineExceeded, withoutACopy},
		"no route from two":      {allNodes, allNodes[:2], syscall.EHOSTUNREACH, withoutACopy},
		"leader does not probe":  {allNodes[1:], allNodes, syscall.ENETUNREACH, withoutACopy},
		"no route from one":      {allNodes, allNodes[:1], syscall.EHOSTUNREACH, allCopies},
		"only a follower probes": {allNodes[2:], allNodes, syscall.EHOSTUNREACH, allCopies},
		"no node probes":         {nil, allNodes, syscall.EHOSTUNREACH, allCopies},
		"refused":                {allNodes, allNodes, syscall.ECONNREFUSED, allCopies},
		"name server is silent":  {allNodes, allNodes, &net.DNSError{IsTimeout: true}, allCopies},
		"no file descriptors":    {allNodes, allNodes, syscall.EMFILE, allCopies},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newTestRIC(t, c.looking...)
			g.start(t)
			g.expectRoutes(t, 2*reportTTL, allCopies)
			g.fail(c.err, c.failing...)
			g.expectRoutes(t, 2*time.Second, c.want)
			g.expectRoutes(t, time.Minute, c.want)
			g.failures.Clear()
			g.expectRoutes(t, time.Second, allCopies)
		})
	}
}

func TestOnlyXAppIsWithdrawnToo(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newTestRIC(t, allNodes...)
		g.propose(t, fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.Unsubscribe, SubID: 1, Endpoint: "b:1"}}})
		g.fail(syscall.EHOSTUNREACH, allNodes...)
		g.start(t)
		g.expectRoutes(t, 2*reportTTL, "[a:1 b:1] [a:1 b:1]")
		g.failures.Clear()
		g.expectRoutes(t, time.Second, "[a:1] [a:1] [a:1 b:1] [a:1 b:1]")
	})
}

func TestCopiesReturnWhenTheHostRefusesAndInStandby(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newTestRIC(t, allNodes...)
		g.fail(syscall.EHOSTUNREACH, allNodes...)
		g.start(t)
		g.expectRoutes(t, 2*reportTTL, withoutACopy)
		g.fail(syscall.ECONNREFUSED, allNodes...)
		g.expectRoutes(t, time.Second, allCopies)
		g.fail(syscall.EHOSTUNREACH, allNodes...)
		g.expectRoutes(t, 2*time.Second, withoutACopy)
		g.propose(t, fsm.SetStandby{On: true})
		g.expectRoutes(t, time.Second, allCopies)
		g.expectProblem(t, "")
	})
}

func TestNewLeaderRestoresCopiesUnlessNodesStillProbe(t *testing.T) {
	for name, c := range map[string]struct {
		looking       []string
		atFirst, want string
	}{
		"still probing":     {allNodes, withoutACopy, withoutACopy},
		"no longer probing": {nil, withoutACopy, allCopies},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newTestRIC(t, c.looking...)
			g.propose(t, fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.SetUnreachable, Endpoints: []string{"a:1"}}}})
			g.fail(syscall.EHOSTUNREACH, allNodes...)
			g.start(t)
			g.expectRoutes(t, time.Millisecond, c.atFirst)
			g.expectRoutes(t, reportTTL+time.Second, c.want)
		})
	}
}

func TestProblemNamesAnUnreachableSubscriberWithCauseAndRemedies(t *testing.T) {
	const text = "RMR receivers are unreachable from the leader: a:1 (%s); if a receiver's host is gone, its senders may block " +
		"for seconds per message: start it, remove it at appmgr or e2mgr, remove its subscriptions with " +
		"floe routes forget HOST:PORT, or repair the network between it and floe"
	for _, looking := range [][]string{nil, allNodes} {
		memnet.Run(t, fmt.Sprint(looking), func(t *testing.T) {
			g := newTestRIC(t, looking...)
			g.start(t)
			g.expectProblem(t, "")
			for cause, err := range map[string]error{
				"connection refused": syscall.ECONNREFUSED, "name does not resolve": &net.DNSError{},
				"no response or no route": syscall.EHOSTUNREACH,
			} {
				g.fail(err, allNodes...)
				want := fmt.Sprintf(text, cause)
				if looking == nil {
					want += "; with --probe, floe withdraws such an xApp by itself"
				} else if errors.Is(err, syscall.EHOSTUNREACH) {
					want = "" // it is withdrawn
				}
				g.expectProblem(t, want)
			}
			g.failures.Clear()
			g.expectProblem(t, "")
		})
	}
}

func TestConnectedReceiverWithAHiddenDataPortIsNoProblem(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newTestRIC(t)
		g.probers["n1"].Connected = func(context.Context) map[string]bool { return map[string]bool{"a:1": true} }
		g.fail(context.DeadlineExceeded, allNodes...)
		g.start(t)
		g.expectProblem(t, "")
	})
}

func TestPausedReceiverKeepsItsCopies(t *testing.T) {
	for name, routes := range map[string]string{"receiver": "", "also a member": "mse|1000|-1|a:1,b:1,c:1\n"} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newTestRIC(t, allNodes...)
			g.load(t, "mse|12050|4|a:1;b:1\n"+routes)
			g.start(t)
			g.expectRoutes(t, 2*reportTTL, allCopies)
			for _, id := range allNodes { // its listen backlog is full, but its connections stay
				g.failures.Store(id, context.DeadlineExceeded)
			}
			g.expectRoutes(t, time.Minute, allCopies)
			if withdrawn := len(g.View().Distribution.Dead) > 0; withdrawn != (routes != "") {
				t.Errorf("withdrawn from its group: %t", withdrawn)
			}
		})
	}
}

func TestConnectionToAReceiverIsKeptUntilStandby(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newTestRIC(t, allNodes...)
		g.start(t)
		time.Sleep(time.Second)
		first, _ := g.accepted.Load("n1 a:1")
		time.Sleep(time.Minute)
		if latest, _ := g.accepted.Load("n1 a:1"); latest != first {
			t.Error("a connected receiver was probed again")
		}
		g.propose(t, fsm.SetStandby{On: true})
		time.Sleep(time.Second)
		if _, err := first.(net.Conn).Write([]byte{0}); err == nil {
			t.Error("the connection is still open")
		}
	})
}

// cutRIC is a testRIC with the E2Ts e:1 and f:1, in which all nodes lose and regain an endpoint together.
type cutRIC struct {
	*testRIC
	unreachable sync.Map // by endpoint, the error of a probe
	opened      sync.Map // by connection, its endpoint
}

func startCutRIC(t *testing.T) *cutRIC {
	g := &cutRIC{testRIC: newTestRIC(t, allNodes...)}
	g.propose(t, fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.PutE2T, E2T: "e:1"}, {Kind: derive.PutE2T, E2T: "f:1"}}})
	for _, p := range g.probers {
		dial := p.observer.Dial
		p.observer.Dial = func(ctx context.Context, network, endpoint string) (net.Conn, error) {
			if err, fails := g.unreachable.Load(endpoint); fails {
				return nil, err.(error)
			}
			conn, err := dial(ctx, network, endpoint)
			if err == nil {
				g.opened.Store(conn, endpoint)
			}
			return conn, err
		}
	}
	g.start(t)
	g.expectRoutes(t, 2*reportTTL, allCopies)
	return g
}

// failProbes fails new connections to the endpoints, and leaves the open connections alone.
func (g *cutRIC) failProbes(err error, endpoints ...string) {
	for _, endpoint := range endpoints {
		g.unreachable.Store(endpoint, &net.OpError{Op: "dial", Err: err})
	}
}

func (g *cutRIC) cut(err error, endpoints ...string) {
	g.failProbes(err, endpoints...)
	for conn, endpoint := range g.opened.Range {
		if slices.Contains(endpoints, endpoint.(string)) {
			conn.(net.Conn).Close()
		}
	}
}

func TestNodesThatReachNoE2TWithdrawNothingButReportIt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := startCutRIC(t)
		before := g.View().TableVersion()
		for range 2 {
			g.cut(syscall.EHOSTUNREACH, "a:1", "b:1", "e:1", "f:1")
			time.Sleep(time.Minute)
			if got := fmt.Sprint(g.probers["n1"].ReceiverProblems()); !strings.Contains(got, "a:1 (no response") {
				t.Errorf("problems: %s", got)
			}
			g.unreachable.Delete("e:1") // hosts do not return at the same moment
			time.Sleep(reportTTL - time.Second)
			g.unreachable.Clear()
			time.Sleep(time.Minute)
		}
		if got := g.View().TableVersion(); got != before {
			t.Errorf("the table went from version %d to %d", before, got)
		}
	})
}

func TestSilentXAppIsWithdrawnWhileTheHostOfAnyE2TResponds(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := startCutRIC(t)
		g.cut(syscall.EHOSTUNREACH, "a:1", "e:1")
		g.expectRoutes(t, 2*time.Second, withoutACopy)
		g.cut(syscall.ECONNREFUSED, "f:1")
		g.expectRoutes(t, time.Minute, withoutACopy)
	})
}

func TestWithdrawnXAppStaysOutWhileNoE2TRespondsUntilItRespondsItself(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := startCutRIC(t)
		g.cut(syscall.EHOSTUNREACH, "a:1")
		g.expectRoutes(t, 2*time.Second, withoutACopy)
		before := g.View().TableVersion()
		for _, silent := range [][]string{{"e:1", "f:1"}, {"b:1", "e:1", "f:1"}} { // the E2Ts restart; floe is cut off
			g.cut(syscall.EHOSTUNREACH, silent...)
			g.expectRoutes(t, time.Minute, withoutACopy)
			for _, endpoint := range silent {
				g.unreachable.Delete(endpoint)
			}
			g.expectRoutes(t, time.Minute, withoutACopy)
		}
		if got := g.View().TableVersion(); got != before {
			t.Errorf("the table went from version %d to %d", before, got)
		}

		g.cut(syscall.EHOSTUNREACH, "e:1", "f:1")
		g.expectRoutes(t, time.Minute, withoutACopy)
		g.unreachable.Delete("a:1")
		g.expectRoutes(t, time.Second, allCopies)
		g.cut(syscall.EHOSTUNREACH, "a:1")
		g.expectRoutes(t, time.Minute, allCopies)
		g.unreachable.Delete("e:1")
		g.expectRoutes(t, reportTTL+2*time.Second, withoutACopy)
	})
}

// The keep-alives of the held connections are not in step, so after a cut those connections end up to a second apart.
func TestNodesThatAreCutOffWithdrawNothingIfAnXAppsConnectionEndsFirst(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := startCutRIC(t)
		before := g.View().TableVersion()
		g.failProbes(syscall.EHOSTUNREACH, "e:1", "f:1")
		g.cut(syscall.EHOSTUNREACH, "a:1")
		time.Sleep(1500 * time.Millisecond)
		g.cut(syscall.EHOSTUNREACH, "b:1", "e:1", "f:1")
		time.Sleep(time.Minute)
		if got := g.View().TableVersion(); got != before {
			t.Errorf("the table went from version %d to %d", before, got)
		}
	})
}

func TestSilentXAppIsWithdrawnOnceAConnectedE2TRespondsAgain(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := startCutRIC(t)
		g.failProbes(syscall.EHOSTUNREACH, "e:1", "f:1")
		g.cut(syscall.EHOSTUNREACH, "a:1")
		g.expectRoutes(t, time.Minute, allCopies)
		g.unreachable.Delete("e:1")
		g.expectRoutes(t, reportTTL+2*time.Second, withoutACopy)
	})
}

func TestConnectedE2TIsProbedOnlyWhileAReceiverIsInDoubt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := startCutRIC(t)
		wantNoProbe := func(situation string) {
			t.Helper()
			g.opened.Clear()
			time.Sleep(time.Minute)
			for _, endpoint := range g.opened.Range {
				t.Fatalf("%s: a node connected to %s again", situation, endpoint)
			}
		}
		g.cut(syscall.EHOSTUNREACH, "a:1")
		g.expectRoutes(t, reportTTL+2*time.Second, withoutACopy)
		time.Sleep(reportTTL)
		wantNoProbe("an xApp is dead")

		g.unreachable.Delete("a:1")
		g.expectRoutes(t, time.Minute, allCopies)
		time.Sleep(reportTTL)
		wantNoProbe("all are healthy")
	})
}
