package manager

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"floe/cluster/finding"
	"floe/cluster/wake"
	"floe/fsm"
	"floe/topics/brief"
)

// This file gives up the IP addresses of an app whose process has ended, because another program may get them. See "An
// app ends" in DESIGN.md.

// endedError takes the place of a dial of an address that the app has vacated.
type endedError struct{ address string }

func (e endedError) Error() string {
	return fmt.Sprintf("it has closed its connection, and %s then refused", e.address)
}

// shouldVacate reports whether the app has ended, and the state has yet to record that.
func (s *session) shouldVacate(in *inputs) bool {
	return s.dialer.closedByApp && s.refusedAtAllIPs() && in.view.MayVacate(in.app)
}

// refusedAtAllIPs reports whether the last dial of each of the app's IP addresses was refused, or led to a stranger.
func (s *session) refusedAtAllIPs() bool {
	mayRunAt := func(address string) bool { return !hasHostName(address) && !s.dialer.vacated[address] }
	return s.dialer.vacated[first(s.control)] && !slices.ContainsFunc(s.control, mayRunAt)
}

// hasLeft reports whether the app has vacated an address, or is about to. An unregistered xApp also leaves its host names,
// because its next process must keep its seed file.
func (s *session) hasLeft(in *inputs, address string) bool {
	if hasHostName(address) {
		return s.cfg.isEndedXApp(in.view, in.app)
	}
	return slices.Contains(in.app.Vacated, address) || s.shouldVacate(in)
}

// vacateInterval is how long ended apps are collected before a commit. Each command copies the list of apps.
const vacateInterval = 100 * time.Millisecond

// endedQueue holds the apps whose end is not committed yet.
type endedQueue struct {
	mu      sync.Mutex
	waiting map[fsm.AppRef]bool
	added   wake.Signal
}

func (q *endedQueue) add(ref fsm.AppRef) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting == nil {
		q.waiting = map[fsm.AppRef]bool{}
	}
	q.waiting[ref] = true
	q.added.Notify()
}

// take removes and returns up to maxBatch apps. It drops those that no longer need a commit: a session adds its app again
// while the first commit is in flight.
func (q *endedQueue) take(isDue func(fsm.AppRef) bool) []fsm.AppRef {
	q.mu.Lock()
	defer q.mu.Unlock()

	maps.DeleteFunc(q.waiting, func(ref fsm.AppRef, _ bool) bool { return !isDue(ref) })
	batch := slices.Collect(maps.Keys(q.waiting))
	batch = batch[:min(len(batch), maxBatch)]
	for _, ref := range batch {
		delete(q.waiting, ref)
	}
	return batch
}

// commitEnded commits the ends of apps until ctx is done. After a failure, each session adds its app again at its next
// round of dials.
func (m *Manager) commitEnded(ctx context.Context) {
	m.ended.added.Repeat(ctx.Done(), vacateInterval, func(time.Time) bool {
		v := m.cfg.Cluster.View()
		batch := m.ended.take(func(ref fsm.AppRef) bool {
			a, _ := v.App(ref.Name)
			return v.MayVacate(a)
		})
		if len(batch) == 0 {
			return false
		}
		if _, err := m.propose(ctx, 5*time.Second, fsm.VacateApps{Apps: batch}, origin); err != nil {
			m.log.Debug("ends of apps not committed, trying again", "error", err)
		}
		return true
	})
}

// reportEnded adds a warning that names the disconnected apps that have vacated their addresses. The restart of a proxy
// in front of an app looks like its end, and only the operator can tell them apart.
func (m *Manager) reportEnded(v *fsm.View, all *finding.List) {
	book := m.addresses.Load()
	var ended []string
	for _, a := range v.Apps {
		if len(a.Vacated) == 0 || a.Node != m.node {
			continue
		}
		d := m.driver(a.Name)
		isConnected := d != nil && d.status.Load().connected
		hasSuccessor := slices.ContainsFunc(a.Vacated, func(address string) bool { return book.at(address) != nil })
		if !isConnected && !hasSuccessor && m.isExpected(v, a) {
			ended = append(ended, withListenerCommand(a.Name, listenerAddress(a.Vacated)))
		}
	}

	if len(ended) > 0 {
		all.Add(finding.Advice, "RMR applications have ended, or a proxy in front of them has restarted, so their IP addresses get no tables; "+
			"remove one that is gone with floe routes forget NAME, and add one that still runs as a listener: "+brief.List(ended, brief.Usual))
	}
}

// listenerAddress returns the IP address that an app has reported or, if that is a wildcard, the one that its request came from.
func listenerAddress(vacated []string) string {
	last := vacated[len(vacated)-1]
	if at, _ := netip.ParseAddrPort(last); at.Addr().IsUnspecified() {
		return vacated[0]
	}
	return last
}

// continuesAsListener reports whether a listen-only app has one of the addresses that an app has vacated.
func (b *addressBook) continuesAsListener(a fsm.App) bool {
	return slices.ContainsFunc(a.Vacated, func(address string) bool {
		next := b.at(address)
		return next != nil && next.Dialed
	})
}
