package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/lab"
	"floe/transport/http/api"
)

// slowRate is 2 Mbit/s in bytes per second.
const slowRate = 250_000

// slowLab is three nodes in network namespaces, at default flags.
type slowLab struct {
	*lab.Lab
	t                 *testing.T
	leader, near, far *lab.Node
	before            api.Status
}

func newSlowLab(t *testing.T) *slowLab {
	needs.Soak(t, "long")
	l := newLab(t, lab.Config{Nodes: 3, Binary: floetest.Binary()})
	s := &slowLab{Lab: l, t: t, leader: l.Nodes[0], near: l.Nodes[1], far: l.Nodes[2]}
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := os.ReadFile(s.leader.Log())
			t.Logf("the leader's log ends:\n%s", log[max(0, len(log)-4000):])
		}
	})
	for _, n := range l.Nodes {
		s.must(n.Congestion("reno"), n.Start()) // every kernel has Reno, and it fills queues
	}
	waitOutput(t, l, s.near, "members --json", `"voter": true`, 3)
	return s
}

func (s *slowLab) must(errs ...error) {
	s.t.Helper()
	if err := errors.Join(errs...); err != nil {
		s.t.Fatal(err)
	}
}

// slowDown limits each node's outgoing traffic to 2 Mbit/s. It also delays packets to and from one node, s.far, by 100
// ms each way.
func (s *slowLab) slowDown() {
	far, delay := []string{s.far.Name}, lab.Quality{Delay: 100 * time.Millisecond}
	s.must(s.Spoil("to", s.Names(), far, delay), s.Spoil("from", far, s.Names(), delay))
	for _, n := range s.Nodes {
		s.must(n.Shape("2mbit"))
	}
	s.before = newHostClient(s.t, s.leader).status(s.t)
}

// floe runs a command on the host of a node, so that only nodes use the slow link.
func (s *slowLab) floe(at *lab.Node, args ...string) {
	s.t.Helper()
	out, err := s.Output(s.t.Context(), append(append([]string{"nsenter", "--net", "--target", strconv.Itoa(at.Process.PID), floetest.Binary()}, args...), "--addr", at.HTTP())...)
	if err != nil {
		s.t.Fatalf("floe %s: %v: %s", args[0], err, out)
	}
}

// file writes a file of count lines between a head and a tail.
func (s *slowLab) file(head string, count int, line func(i int) string, tail string) string {
	lines := []string{head}
	for i := range count {
		lines = append(lines, line(i))
	}
	path := filepath.Join(s.t.TempDir(), "input")
	s.must(os.WriteFile(path, []byte(strings.Join(append(lines, tail, ""), "\n")), 0o600))
	return path
}

// loadMEIDs loads a map of random MEIDs, a multiple of 50.
func (s *slowLab) loadMEIDs(at *lab.Node, count int) {
	s.floe(at, "routes", "load", s.file("meid_map|start|m", count/50, func(int) string {
		meids := make([]string, 50)
		for i := range meids {
			meids[i] = fmt.Sprintf("%016x", rand.Uint64())
		}
		return "mme_ar|127.0.0.1:4560|" + strings.Join(meids, " ")
	}, fmt.Sprint("meid_map|end|", count/50)))
}

// received returns how many bytes the far node's interface has received.
func (s *slowLab) received() int {
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", s.far.Process.PID))
	s.must(err)
	_, row, _ := strings.Cut(string(table), "eth0:")
	bytes, err := strconv.Atoi(strings.Fields(row)[0])
	s.must(err)
	return bytes
}

// measure runs work, waits until the far node has caught up, reports how long
// that took, and checks that there was no election.
func (s *slowLab) measure(work func()) {
	began, bytes := time.Now(), s.received()
	work()
	far := newHostClient(s.t, s.far)
	floetest.Eventually(s.t, 90*time.Second, func() error {
		r, err := far.http.Get(far.base + "/readyz")
		if err != nil {
			return err
		}
		defer r.Body.Close()
		if r.StatusCode != http.StatusOK {
			return fmt.Errorf("not ready after %d bytes", s.received()-bytes)
		}
		return nil
	})
	took, bytes := time.Since(began).Seconds(), s.received()-bytes
	s.t.Logf("%.1f s; the far node received %d bytes, which need %.1f s", took, bytes, float64(bytes)/slowRate)
	s.floe(s.far, "create", "afterwards")
	if after := far.status(s.t); after.Term != s.before.Term {
		s.t.Errorf("leader %s in term %d, before %s in term %d", after.Leader, after.Term, s.before.Leader, s.before.Term)
	}
}

func TestFollowerCatchesUpOverSlowLine(t *testing.T) {
	for name, meids := range map[string]int{"entries": 100_000, "snapshot": 300_000} {
		t.Run(name, func(t *testing.T) {
			s := newSlowLab(t)
			s.must(s.far.Kill())
			s.loadMEIDs(s.leader, meids)
			s.slowDown()
			s.must(s.far.Start())
			s.measure(func() {})
		})
	}
}

// A follower forwards a 3 MB entry to the leader, which replicates it back. The entry cannot commit without that
// follower.
func TestLargeForwardedChangeCommitsOverSlowLine(t *testing.T) {
	s := newSlowLab(t)
	script := s.file("", 12_000, func(i int) string { return fmt.Sprintf("create t%0239d", i) }, "")
	s.slowDown()
	s.floe(s.far, "create", "before")
	s.must(s.near.Kill())
	s.measure(func() { s.floe(s.far, "apply", script) })
}

func TestBackupRestoresOverSlowLine(t *testing.T) {
	source, backup := newSlowLab(t), filepath.Join(t.TempDir(), "backup")
	source.loadMEIDs(source.leader, 100_000)
	source.floe(source.leader, "backup", backup)
	info, err := os.Stat(backup)
	source.must(err)
	t.Logf("the backup has %d bytes", info.Size())
	s := newSlowLab(t)
	s.slowDown()
	s.measure(func() { s.floe(s.far, "restore", backup) })
}
