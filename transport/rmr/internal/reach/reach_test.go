package reach

import (
	"context"
	"net"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/resolve"
)

// The library listens with a backlog of one, so a few probes fill the backlog of a stopped process.
func TestListenerIsSilentOnceTheBacklogIsFull(t *testing.T) {
	l := memnet.Listen(t)
	raw, err := l.(*net.TCPListener).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if err := raw.Control(func(fd uintptr) { _ = syscall.Listen(int(fd), 1) }); err != nil {
		t.Fatal(err)
	}
	o := Observer{Dial: new(resolve.Dialer).DialContext}
	address := l.Addr().String()
	if !o.Reaches(t.Context(), time.Minute, address) {
		t.Fatal("the first probe failed")
	}
	for range 20 {
		o.Round(t.Context(), 50*time.Millisecond, []string{address})
		if o.State(address).Silent() {
			return
		}
	}
	t.Error("not silent after 20 probes, although the listener accepts no connection")
}

func TestRecoveryTimeDoublesForFlappingEndpoint(t *testing.T) {
	now := time.Now()
	var o State
	for _, wait := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second} {
		for range maxFailures {
			o.record(Refused, now)
		}
		o.record(Accepted, now)
		o.record(Accepted, now.Add(wait-time.Millisecond))
		if !o.dead {
			t.Fatalf("endpoint is alive before its recovery time of %v, want dead", wait)
		}
		now = now.Add(wait)
		if o.record(Accepted, now); o.dead {
			t.Fatalf("endpoint is dead after its recovery time of %v, want alive", wait)
		}
	}
}

func TestSilentNameServerDoesNotMakeAnAddressSilent(t *testing.T) {
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}}
	o := Observer{Dial: (&net.Dialer{Resolver: resolver}).DialContext}
	if got := o.probe(t.Context(), 10*time.Millisecond, "xapp.invalid:4560"); got != Unresolved {
		t.Errorf("outcome = %q, want %q", got, Unresolved)
	}
}

func TestSilenceNeedsTwoSilentProbesInARow(t *testing.T) {
	var s State
	for i, outcome := range []Outcome{Silent, Accepted, Silent, Refused, Silent, Silent, Refused} {
		s.record(outcome, time.Now())
		if want := i == 5; s.Silent() != want {
			t.Errorf("after probe %d: silent = %v, want %v", i, s.Silent(), want)
		}
	}
}

func TestReachesStopsAtTheFirstSuccessAndRecordsNoCanceledProbe(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		silent, up := memnet.Listen(t).Addr().String(), memnet.Listen(t).Addr().String()
		o := Observer{Dial: memnet.For(t).DialContext}
		o.Round(t.Context(), time.Second, []string{silent})
		memnet.Of(t).Blackhole(silent)
		began := time.Now()
		if reached := o.Reaches(t.Context(), time.Second, silent, up); !reached || time.Since(began) > 0 {
			t.Errorf("reached = %v after %v, want true at once", reached, time.Since(began))
		}
		if got := o.State(silent).Last; got != Accepted {
			t.Errorf("last outcome = %q, want %q", got, Accepted)
		}
	})
}
