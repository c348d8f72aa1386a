package reach

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"floe/cluster/presence"
	"floe/scripts/floetest/memnet"
)

func TestReachesClosesItsConnectionAndFailsWithoutAListener(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		l := memnet.Listen(t)
		o := Observer{Dial: memnet.For(t).DialContext}
		if !o.Reaches(t.Context(), time.Second, l.Addr().String()) {
			t.Fatal("did not reach the listener")
		}
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conn.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("read = %v, want EOF", err)
		}
		l.Close()
		if o.Reaches(t.Context(), time.Second, l.Addr().String()) {
			t.Error("reached a closed listener")
		}
	})
}

func TestFirstReturnsTheEarliestSuccess(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		delays := map[string]time.Duration{"early": time.Second, "late": time.Minute}
		first, found := First(t.Context(), []string{"failing", "late", "early"}, func(_ context.Context, name string) bool {
			time.Sleep(delays[name])
			return name != "failing"
		})
		if first != "early" || !found {
			t.Errorf("got %q, %v, want early, true", first, found)
		}
	})
}

func TestObserverCountsOnlyProbesThatBeganAfterAPause(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const address = "a:1"
		o := Observer{
			Dial: func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED },
			// The watch does not run, so a long sleep is a pause.
			Presence: presence.New(func() bool { return true }),
		}
		probe := func() { o.Round(t.Context(), time.Second, []string{address}) }
		expect := func(when string, want Outcome) {
			t.Helper()
			if got := o.State(address).Last; got != want {
				t.Errorf("%s: last outcome = %q, want %q", when, got, want)
			}
		}
		probe()
		expect("before the pause", Refused)
		time.Sleep(time.Minute)
		expect("after the pause", "")
		probe()
		expect("before the node has settled", "")
		time.Sleep(time.Minute)
		time.Sleep(time.Until(o.Presence.Since()))
		probe()
		expect("once the node has settled after another pause", Refused)
	})
}
