package cluster

import (
	"bufio"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// watcher records what one watch stream delivered.
type watcher struct {
	mu      sync.Mutex
	changes []api.Record
	events  []uint64 // the indexes of all events
	gaps    int
	err     error
}

// follow records the stream's events until ctx is done.
func (w *watcher) follow(ctx context.Context, watch *client.Watch) {
	defer watch.Close()
	for {
		ev, err := watch.Next()
		w.mu.Lock()
		if err != nil {
			if ctx.Err() == nil {
				w.err = err
			}
			w.mu.Unlock()
			return
		}
		w.events = append(w.events, ev.Index)
		if ev.Change != nil {
			w.changes = append(w.changes, *ev.Change)
		}
		if ev.Gap != nil {
			w.gaps++
		}
		w.mu.Unlock()
	}
}

// upTo returns nil once the watcher has reached index.
func (w *watcher) upTo(index uint64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil {
		return w.err
	}
	if n := len(w.events); n == 0 || w.events[n-1] < index {
		return fmt.Errorf("a watcher is not at %d: %d events", index, n)
	}
	return nil
}

// check compares the recorded changes with the history. Each change must have arrived once, complete and in order.
func (w *watcher) check(t *testing.T, from uint64, history []api.Record) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.gaps > 0 || !slices.IsSorted(w.events) {
		t.Errorf("%d gaps; indexes in order: %t", w.gaps, slices.IsSorted(w.events))
	}
	var want, got []string
	for _, r := range history {
		if r.Index > from {
			want = append(want, fmt.Sprint(r.Index, r.Op, r.Graph, r.Removed, r.Added))
		}
	}
	for _, r := range w.changes {
		got = append(got, fmt.Sprint(r.Index, r.Op, r.Graph, r.Removed, r.Added))
	}
	if n := min(len(got), len(want)); n == 0 || !slices.Equal(got[:n], want[:n]) || len(got) < len(want) {
		t.Errorf("the watch delivered %d changes, which differ from the history's %d after index %d:\n%s\n\n%s", len(got), len(want), from, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// Watchers get every change once and in order while the leader is repeatedly killed and restarted.
func TestWatchOverFailover(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	var addresses []string
	for _, n := range c.Nodes {
		addresses = append(addresses, n.HTTP())
	}
	c.Nodes[0].Must("create", "A", "B")
	st := c.Nodes[0].MustStatus()
	ctx, cancel := context.WithTimeout(context.Background(), 3*floetest.Patience)
	var all sync.WaitGroup
	defer func() { cancel(); all.Wait() }()
	watchers := make([]*watcher, 3)
	for i := range watchers {
		watchers[i] = &watcher{}
		at := client.New(client.Config{Addresses: append(slices.Clone(addresses[i:]), addresses[:i]...), Timeout: floetest.Patience})
		t.Cleanup(at.Close)
		all.Go(func() { watchers[i].follow(ctx, at.Watch(ctx, &st.AppliedIndex)) })
	}
	changes := client.New(client.Config{Addresses: addresses, Timeout: floetest.Patience})
	t.Cleanup(changes.Close)
	made := 0
	work := func(n int) {
		t.Helper()
		for range n {
			made++
			script := fmt.Sprintf("create T%d U%d; link A T%d %d; link A B %d", made, made, made, made, made)
			if _, err := changes.Apply(ctx, api.Apply{Script: script}); err != nil {
				t.Fatal(err)
			}
			routes := fmt.Sprintf("updatert|start\nmse|%d|-1|x:%d\nupdatert|end\nmeid_map|start\nmme_ar|o:1|m%d\nmeid_map|end\n", 1000+made%3, made, made)
			if _, err := changes.LoadRoutes(ctx, routes, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	work(5)
	for range 2 {
		victim := c.WaitLeader()
		victim.Kill()
		work(5)
		victim.Start("--join", c.Peers())
		victim.WaitReady()
		work(3)
	}
	index := uint64(0)
	for _, n := range c.Nodes {
		st := n.MustStatus()
		index = max(index, st.AppliedIndex)
	}
	floetest.Eventually(t, floetest.Patience, func() error {
		for _, w := range watchers {
			if err := w.upTo(index); err != nil {
				return err
			}
		}
		return nil
	})
	h, err := changes.History(ctx, nil, 10_000, true)
	if err != nil {
		t.Fatal(err)
	}
	changed := slices.DeleteFunc(h.Changes, func(r api.Record) bool { return r.Index > index })
	for _, w := range watchers {
		w.check(t, st.AppliedIndex, changed)
	}
}

// The history is identical on all nodes, including one that joined from a snapshot, and after all were killed.
func TestHistoryIsTheSameOnEveryNode(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2, "--snapshot-threshold", "20", "--snapshot-interval", "1s")
	n := c.Nodes[0]
	for i := range 40 {
		n.Must("create", fmt.Sprintf("T%d", i))
	}
	c.Add("n3")
	c.WaitVoters(3)
	c.Kill()
	c.Restart()
	n.Must("destroy", "T7")
	c.WaitSame()
	want := n.Must("history", "--all", "--limit", "1000", "--json")
	if got := strings.Count(want, `"text": "create T`); got != 40 {
		t.Errorf("creates in the history = %d, want 40", got)
	}
	// Retry, because a node may announce its addresses again at any time, which adds an entry.
	floetest.Eventually(t, floetest.Patience, func() error {
		want = n.Must("history", "--all", "--limit", "1000", "--json")
		for _, other := range c.Nodes[1:] {
			if got := other.Must("history", "--all", "--limit", "1000", "--json"); got != want {
				return fmt.Errorf("node %s has another history:\n%s\nnot\n%s", other.ID, got, want)
			}
		}
		return nil
	})
	at := ""
	for _, line := range strings.Split(n.Must("history"), "\n") {
		if strings.HasSuffix(line, "create T39") {
			at, _, _ = strings.Cut(line, " ")
		}
	}
	c.Nodes[2].Must("revert", "--to", at, "--yes")
	if out := n.Must("topics"); !strings.Contains(out, "T7\n") {
		t.Errorf("after the revert the topics are %s", out)
	}
}

// Each node reports the status of all nodes, even without a leader.
func TestStatusFromAnyNode(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	for _, n := range c.Nodes {
		n.WaitStatus("reporting on all nodes", func(s api.Status) bool {
			return len(s.Nodes) == 3 && len(s.Problems) == 0 && !slices.ContainsFunc(s.Nodes, func(r api.NodeReport) bool {
				return !r.Answers || r.DiskFree == 0 || r.Version == "" || r.Role == "" || r.ContactAge < 0 || len(r.Connections) == 0
			})
		})
	}
	c.Nodes[0].Kill()
	c.Nodes[1].Kill()
	began := time.Now()
	st := c.Nodes[2].WaitStatus("without a leader", func(s api.Status) bool { return s.Leader == "" && len(s.Problems) >= 2 })
	for _, r := range st.Nodes {
		if r.Answers != (r.ID == c.Nodes[2].ID) {
			t.Errorf("node %s: Answers = %t, want true only for the third node", r.ID, r.Answers)
		}
	}
	out := c.Nodes[2].Must("status")
	for _, want := range []string{"unreachable", "node n1 can't be reached", "DISK FREE", "leader     none"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing %s after the loss of two nodes:\n%s", want, time.Since(began), out)
		}
	}
}

// Joins, a leave and a removal are streamed in order, both over HTTP from one node and by "floe watch" from another.
// Each node's history lists the same changes.
func TestWatchReportsMembershipChanges(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2)
	n1, n2 := c.Nodes[0], c.Nodes[1]
	n1.Must("create", "A") // ensures that n2's join is applied
	st := n1.MustStatus()
	ctx, cancel := context.WithTimeout(t.Context(), 2*floetest.Patience)
	defer cancel()
	changes := make(chan []api.Record, 1)
	watch := n1.Client(floetest.Patience).Watch(ctx, &st.AppliedIndex)
	defer watch.Close()
	go func() {
		var all []api.Record
		for gone := false; !gone; {
			ev, err := watch.Next()
			if err != nil {
				break
			}
			if ev.Change != nil && len(ev.Change.Members) > 0 {
				all = append(all, *ev.Change)
				gone = slices.ContainsFunc(ev.Change.Members, func(m api.MemberChange) bool { return m.ID == "removed" && m.Is == "" })
			}
		}
		changes <- all
	}()
	line := exec.CommandContext(ctx, floetest.Binary(), "watch", "--from", strconv.FormatUint(st.AppliedIndex, 10), "--addr", n2.HTTP())
	out, err := line.StdoutPipe()
	if err == nil {
		err = line.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { cancel(); _ = line.Wait() }() // cancel kills the process

	c.Add("left", "--non-voter").WaitReady()
	c.Add("removed").WaitReady()
	c.WaitVoters(3)
	left, removed := c.Nodes[2], c.Nodes[3]
	left.Must("leave")
	left.AwaitEnd()
	removed.Kill()
	n2.Must("remove", removed.ID)

	want := []string{"left:>non-voter", "removed:>non-voter", "removed:non-voter>voter", "left:non-voter>", "removed:voter>"}
	var got, texts []string
	for _, r := range <-changes {
		for _, m := range r.Members {
			got = append(got, m.ID+":"+m.Was+">"+m.Is)
		}
		texts = append(texts, fmt.Sprintf("%d %s", r.Index, r.Text))
	}
	if !slices.Equal(got, want) {
		t.Errorf("watch over HTTP:\n%q, want\n%q", got, want)
	}
	var lines []string
	for scan := bufio.NewScanner(out); len(lines) < len(texts) && scan.Scan(); {
		if f := strings.Split(scan.Text(), "\t"); strings.HasPrefix(f[len(f)-1], "node ") && !strings.Contains(f[len(f)-1], " says ") && !strings.Contains(f[len(f)-1], " forgotten") {
			lines = append(lines, f[0]+" "+f[len(f)-1])
		}
	}
	if !slices.Equal(lines, texts) {
		t.Errorf("floe watch printed\n%q, want\n%q", lines, texts)
	}
	for _, n := range []*floetest.Node{n1, n2} {
		h, err := n.Client(floetest.Patience).History(ctx, nil, 1000, true)
		if err != nil {
			t.Fatal(err)
		}
		var known []string
		for _, r := range h.Changes {
			if r.Index > st.AppliedIndex && len(r.Members) > 0 {
				known = append(known, fmt.Sprintf("%d %s", r.Index, r.Text))
			}
		}
		if !slices.Equal(known, texts) {
			t.Errorf("the history of %s has\n%q, but the watch delivered\n%q", n.ID, known, texts)
		}
	}
}

// A node's queued and dropped counts and its replication lag appear in another node's status, as text and as JSON.
func TestStatusShowsQueuesDropsAndLag(t *testing.T) {
	t.Parallel()
	// Until the send timeout expires, one more event is in flight.
	c := floetest.StartCluster(t, 2, "--queue-events", "100", "--send-timeout", "5s")
	n1, n2 := c.Nodes[0], c.Nodes[1]
	behind := c.Add("behind", "--non-voter")
	behind.WaitReady()
	n1.Must("create", "A")
	n1.Must("routes", "relay", "on")
	sub := peers.Subscribe(t, harness.Service(n1), peers.CPP, "A", "--mode", "ordered", "--qos", "retryCount=-1")
	sub.Signal(syscall.SIGSTOP)
	peers.Publish(t, harness.Service(n1), peers.CPP, "A", "--count", "300", "--publisher-kind", "local")
	sender := harness.DialRMR(t, n1.IP, harness.RMRAddr(n1))
	for range 3 { // no route matches this type
		sender.Send(harness.Message(7, "x"))
	}
	behind.Kill()
	for i := range 5 {
		n1.Must("create", fmt.Sprintf("T%d", i))
	}
	n2.Kill()
	n1.WaitStatus("without a leader", func(s api.Status) bool { return s.Leader == "" })
	behind.Start("--join", c.Peers())

	events, messages := api.Counts{Offered: 300, Dropped: 200, Queued: 100}, api.Counts{Offered: 3, Dropped: 3}
	behind.WaitStatus("reporting n1's queued and dropped counts", func(s api.Status) bool {
		r := reportOf(s, n1)
		return r.Answers && r.Events == events && r.Messages == messages
	})
	if lag, row := statusRow(t, behind, n1); lag != "0" || !slices.Equal(row, []string{"100", "203"}) {
		t.Errorf("status on %s, row of %s: lag = %s, queued and dropped = %q, want 0, 100 and 203", behind.ID, n1.ID, lag, row)
	}
	st := n1.WaitStatus("reporting on the lagging node", func(s api.Status) bool { return reportOf(s, behind).Answers })
	r := reportOf(st, behind)
	if want := reportOf(st, n1).AppliedIndex - r.AppliedIndex; r.Lag < 5 || r.Lag != want {
		t.Errorf("lag = %d, want %d and at least %d", r.Lag, want, 5)
	}
	if lag, row := statusRow(t, n1, behind); lag != fmt.Sprint(r.Lag) || !slices.Equal(row, []string{"0", "0"}) {
		t.Errorf("status on %s, row of %s: lag = %s, want %d; queued and dropped = %q, want 0 and 0", n1.ID, behind.ID, lag, r.Lag, row)
	}
}

// reportOf returns the report on one node from a status.
func reportOf(s api.Status, of *floetest.Node) api.NodeReport {
	i := slices.IndexFunc(s.Nodes, func(r api.NodeReport) bool { return r.ID == of.ID })
	if i < 0 {
		return api.NodeReport{}
	}
	return s.Nodes[i]
}

// statusRow runs "floe status" on one node, and finds the row for the node given as of. It returns that row's lag, and
// its queued and dropped counts.
func statusRow(t *testing.T, queried, of *floetest.Node) (lag string, counts []string) {
	t.Helper()
	out := queried.Must("status")
	head, rows, _ := strings.Cut(out[strings.Index(out, "ID  "):], "\n")
	at := strings.Index(head, "LAG")
	for row := range strings.Lines(rows) {
		if cells := strings.Fields(row); len(cells) > 0 && cells[0] == of.ID {
			return strings.Fields(row[at:])[0], cells[len(cells)-2:]
		}
	}
	t.Fatalf("%s is not in %s", of.ID, out)
	return "", nil
}
