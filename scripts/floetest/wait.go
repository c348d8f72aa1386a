package floetest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/transport/http/api"
)

// poll is the interval between two checks of a condition.
const poll = 10 * time.Millisecond

// Eventually polls ok until it returns nil. After limit, it fails the test with ok's last error.
func Eventually(t testing.TB, limit time.Duration, ok func() error) {
	t.Helper()
	if err := wait(limit, ok); err != nil {
		t.Fatalf("after %v: %v", limit, err)
	}
}

// CheckTime logs how long something took. Exceeding the limit fails the test only under "scripts/soak long", which
// assumes an idle machine. In other runs the result must not depend on the machine's speed, and [Patience] catches a
// hang.
func CheckTime(t testing.TB, what string, took, limit time.Duration) {
	t.Helper()
	t.Logf("%s took %v", what, took.Round(time.Millisecond))
	if took > limit && needs.Soaking("long") {
		t.Errorf("%s took %v, want at most %v", what, took, limit)
	}
}

func wait(limit time.Duration, ok func() error) error {
	late := time.After(limit)
	tick := time.NewTicker(poll)
	defer tick.Stop()
	for {
		err := ok()
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-late:
			return err
		}
	}
}

// Status requests the node's status over HTTP.
func (n *Node) Status() (api.Status, error) {
	c := n.newClient(15 * time.Second)
	defer c.Close()
	return c.Status(context.Background())
}

// MustStatus is like [Node.Status], but fails the test on an error.
func (n *Node) MustStatus() api.Status {
	n.t.Helper()
	s, err := n.Status()
	if err != nil {
		n.t.Fatal(err)
	}
	return s
}

// WaitStatus waits until ok accepts the node's status, and returns that status. The what parameter describes the
// awaited state in the failure message.
func (n *Node) WaitStatus(what string, ok func(api.Status) bool) api.Status {
	n.t.Helper()
	var last api.Status
	n.eventually(what, func() error {
		s, err := n.Status()
		if err != nil {
			return err
		}
		last = s
		if !ok(s) {
			return fmt.Errorf("status is %+v", s)
		}
		return nil
	})
	return last
}

// eventually is like [Eventually], but fails at once if the process exits.
func (n *Node) eventually(what string, ok func() error) {
	n.t.Helper()
	err := wait(Patience, func() error {
		if !n.Running() {
			return nil
		}
		return ok()
	})
	if err != nil {
		n.t.Fatalf("node %s: not %s within %v: %v", n.ID, what, Patience, err)
	}
	if !n.Running() {
		n.t.Fatalf("node %s exited before it was %s:\n%s", n.ID, what, n.Tail())
	}
}

// WaitAnswering waits until the node responds over HTTP, even if it has not joined a cluster.
func (n *Node) WaitAnswering() api.Status {
	n.t.Helper()
	return n.WaitStatus("responding", func(api.Status) bool { return true })
}

// WaitReady waits until the node has caught up with a leader.
func (n *Node) WaitReady() {
	n.t.Helper()
	n.eventually("ready", func() error {
		code, body := Get(n.HTTP(), "/readyz")
		if code != 200 {
			return fmt.Errorf("/readyz: %d %s", code, body)
		}
		return nil
	})
}

// Roles returns the role of each member in s, by node id.
func Roles(s api.Status) map[string]string {
	out := map[string]string{}
	for _, m := range s.Members {
		out[m.ID] = m.Role
	}
	return out
}

// Voters returns the number of voters in s.
func Voters(s api.Status) int {
	n := 0
	for _, m := range s.Members {
		if m.Voter {
			n++
		}
	}
	return n
}

// Get sends an HTTP GET request to address (host:port) on a new connection. If the request fails or takes more than 15
// s, code is 0 and body holds the error.
func Get(address, path string) (code int, body string) {
	c := &http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	r, err := c.Get("http://" + address + path)
	if err != nil {
		return 0, err.Error()
	}
	defer r.Body.Close()
	b, err := io.ReadAll(io.LimitReader(r.Body, 16<<20))
	if err != nil {
		return 0, err.Error()
	}
	return r.StatusCode, strings.TrimSpace(string(b))
}
