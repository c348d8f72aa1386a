package cluster_test

import (
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/transport/wire"
)

// searchAt returns the evidence of a search from a new host, and the addresses that it reports as unreachable.
func searchAt(t *testing.T, c *clustertest.Cluster, addresses ...string) (evidence string, unreachable []string) {
	host := c.Network.Host("operator", c.Network.NewAddress())
	defer host.Close()
	search := cluster.Search{Caller: host.Network().Caller, Node: "operator", Addresses: addresses, AnyID: true,
		OnUnreachable: func(address, _ string) { unreachable = append(unreachable, address) }}
	evidence = search.Run(t.Context())
	return evidence, unreachable
}

func deadAddress(c *clustertest.Cluster) string {
	address := c.Network.NewAddress()
	c.Network.Silence(address)
	return address
}

func TestSearchNoticesANodeThatStallsAfterTheHandshake(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.Empty(t)
		address := c.Network.NewAddress()
		stalled := c.Network.Host("stalled", address)
		defer stalled.Close()
		stalled.Serve(func(context.Context, net.Addr, string, []byte) ([]byte, error) {
			<-t.Context().Done()
			return nil, nil
		})
		evidence, unreachable := searchAt(t, c, deadAddress(c), address, deadAddress(c))
		if !strings.Contains(evidence, address+" accepts connections, but does not respond") || len(unreachable) > 0 {
			t.Errorf("evidence %q, unreachable %v; want only the stalled node", evidence, unreachable)
		}
	})
}

func TestSearchRepeatsALostHelloAndDoesNotWaitForADeadMachine(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		var lost atomic.Bool
		c.Network.DelayCalls(func(string) time.Duration {
			if lost.Swap(true) {
				return 0
			}
			return time.Millisecond
		})
		began := time.Now()
		evidence, _ := searchAt(t, c, deadAddress(c), c.Nodes[0].Address)
		if took := time.Since(began); !strings.Contains(evidence, "is running") || took > time.Second {
			t.Errorf("evidence %q after %v, want the leader at once", evidence, took)
		}
	})
}

func TestSearchWaitsForAnElectionAndNamesWhatItCannotReach(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		clustertest.Kill(c.Nodes[1:]...)
		c.Network.Silence(c.Nodes[2].Address)
		time.Sleep(10 * time.Second)
		evidence, unreachable := searchAt(t, c, c.Addresses()...)
		if evidence != "" || !slices.Equal(unreachable, c.Addresses()[1:]) {
			t.Errorf("beside a minority: evidence %q, unreachable %v", evidence, unreachable)
		}
		found := make(chan string)
		go func() {
			evidence, _ := searchAt(t, c, c.Nodes[0].Address)
			found <- evidence
		}()
		time.Sleep(200 * time.Millisecond)
		c.Nodes[1].Start()
		if evidence := <-found; !strings.Contains(evidence, "is running") {
			t.Errorf("evidence after an election = %q", evidence)
		}
	})
}

// failingCaller fails its calls with errs in turn, and then never gets a connection.
type failingCaller struct {
	errs     []error
	redialed bool
}

func (c *failingCaller) Redial(string) { c.redialed = true }

func (c *failingCaller) Call(ctx context.Context, _, _ string, _ []byte) ([]byte, error) {
	if !c.redialed { // an old connection to a dead machine
		return nil, &wire.UnknownOutcomeError{Err: context.DeadlineExceeded}
	}
	if len(c.errs) == 0 {
		<-ctx.Done()
		return nil, &wire.NotSentError{Err: ctx.Err()}
	}
	err := c.errs[0]
	c.errs = c.errs[1:]
	return nil, err
}

func TestSearchJudgesAnAddressByItsLastCompleteHello(t *testing.T) {
	inHandshake := func(err error) error { return &wire.NotSentError{Err: &wire.UnwelcomeError{Err: err}} }
	lost, refused := &wire.UnknownOutcomeError{Err: io.EOF}, &wire.NotSentError{Err: syscall.ECONNREFUSED}
	for name, c := range map[string]struct {
		errs []error
		want string
	}{
		"dead machine":        {nil, "unreachable: no response"},
		"exits in a hello":    {[]error{lost, refused}, "unreachable: connection refused"},
		"paused":              {[]error{inHandshake(context.DeadlineExceeded)}, "does not respond"},
		"paused in a hello":   {[]error{lost}, "does not respond"},
		"refuses the hello":   {[]error{&wire.RemoteError{Code: "denied"}, refused}, "rejects the request"},
		"loads its data":      {slices.Repeat([]error{inHandshake(&wire.NotNowError{})}, 100), "may be running"},
		"stops in time":       {[]error{inHandshake(&wire.NotNowError{}), refused}, "unreachable: connection refused"},
		"starts, and has TLS": {[]error{inHandshake(&wire.NotNowError{}), inHandshake(io.EOF)}, "rejects the request"},
	} {
		bubble(t, func(t *testing.T) {
			unreachable := ""
			search := cluster.Search{Caller: &failingCaller{errs: c.errs}, Addresses: []string{"n1:7400"},
				OnUnreachable: func(_, reason string) { unreachable = "unreachable: " + reason }}
			if evidence := search.Run(t.Context()); !strings.Contains(evidence+unreachable, c.want) {
				t.Errorf("%s: got %q, want %q", name, evidence+unreachable, c.want)
			}
		})
	}
}

func TestMajorityStopsSoonAfterItCanReachARecoveredVoter(t *testing.T) {
	for _, apart := range []time.Duration{65 * time.Second, 75 * time.Second, 85 * time.Second} {
		bubble(t, func(t *testing.T) {
			c := clustertest.New(t, 3)
			cutOff := c.Nodes[2]
			c.Network.Isolate("n3", "n1", "n2")
			cutOff.Stop()
			cutOff.Config.Join = nil
			recoverNode(t, cutOff, "n3="+cutOff.Address)
			cutOff.Start()
			time.Sleep(apart)
			c.Network.HealAll()
			began := time.Now()
			waitRemoved(c, c.Nodes[0])
			waitRemoved(c, c.Nodes[1])
			if took := time.Since(began); took > 5*time.Second {
				t.Errorf("after %v apart, both clusters ran for another %v", apart, took)
			}
		})
	}
}
