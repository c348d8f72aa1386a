package manager

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"floe/cluster/atomicfile"
	"floe/cluster/helddir"
	"floe/cluster/wake"
	"floe/fsm"
	"floe/transport/internal/appaddr"
	"floe/transport/internal/listen"
)

// registrationTask is a registration that is being stored and committed in the background. The zero value means that
// there is no such task.
type registrationTask struct {
	cancel    context.CancelFunc
	stored    wake.Signal
	committed chan uint64 // receives the app's new serial
}

func (t *registrationTask) stop() {
	if t.cancel != nil {
		t.cancel()
	}
	*t = registrationTask{}
}

// startRegistration stores p on disk and commits it, retrying until the commit succeeds or the task is stopped. c is
// the connection on which the app's request arrived.
func (m *Manager) startRegistration(p pending, c *conn) registrationTask {
	ctx, cancel := context.WithCancel(m.ctx)
	t := registrationTask{cancel, wake.NewSignal(), make(chan uint64, 1)}
	peer := listen.IP(c.nc)
	m.spawn(func() { m.keepPending(ctx, p, t.stored.Notify) })
	m.spawn(func() {
		if !m.cfg.Exempt(peer) {
			wake.After(ctx, m.limiters.reserve(peer, time.Now()))
		}
		backoff := wake.Backoff{Min: time.Second, Max: maxRetryDelay}
		for ctx.Err() == nil {
			result, err := m.propose(ctx, 10*time.Second, p.op(m.cfg.Cluster.View(), m.node), "rtg "+c.remote)
			if err == nil {
				t.committed <- result.Serial
				return
			}
			if ctx.Err() == nil {
				m.warnings.Warn("app could not be registered, trying again", "app", p.Name, "error", err)
			}
			wake.After(ctx, backoff.Next(), m.cfg.Cluster.LeaderChanged())
		}
	})
	return t
}

func (m *Manager) forget(app string, op fsm.ForgetApps, presentSince time.Time) {
	ctx, release := m.cfg.Presence.During(m.ctx, presentSince)
	defer release()
	if _, err := m.propose(ctx, 10*time.Second, op, origin); err != nil {
		m.log.Debug("app not forgotten", "app", app, "error", err)
		return
	}
	m.log.Info("app forgotten", "app", app, "reason", op.Reason)
}

// rateLimiters limits the registrations per second of each client address.
type rateLimiters struct {
	rate int

	mu     sync.Mutex
	byAddr map[netip.Addr]*rate.Limiter
}

// reserve returns how long the next registration from the given address must wait. It allows a burst of b.rate
// registrations.
func (b *rateLimiters) reserve(a netip.Addr, now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	// A limiter whose bucket is full behaves like a new one, so it can be deleted.
	if len(b.byAddr) > 1000 {
		maps.DeleteFunc(b.byAddr, func(_ netip.Addr, l *rate.Limiter) bool { return l.TokensAt(now) >= float64(b.rate) })
	}
	if b.byAddr == nil {
		b.byAddr = map[netip.Addr]*rate.Limiter{}
	}
	if b.byAddr[a] == nil {
		b.byAddr[a] = rate.NewLimiter(rate.Limit(b.rate), b.rate)
	}
	return b.byAddr[a].ReserveN(now, 1).DelayFrom(now)
}

// An app that has a table never requests again, so its registration must be durable before the response: either
// committed, or stored in Config.PendingDir.
const (
	commitWait = 500 * time.Millisecond // wait for the commit before writing to disk
	// responseWait limits the wait for the commit or the disk, because a failed disk must not keep apps from starting.
	responseWait = 2 * time.Second
)

// pending is a registration on disk.
type pending struct {
	Cluster string   `json:"cluster"`
	Since   uint64   `json:"since"` // a registration with a higher serial supersedes this one
	Name    string   `json:"name"`
	Control []string `json:"control"`
	Time    int64    `json:"time"`

	yielded bool // the earlier process of this name has kept its connection, and registers as a replica by itself
}

// op returns the registration. It replaces the record of an earlier process, which may still run although no node is
// connected to it, as during a failover. So that process continues as a replica, until a round of dials fails.
func (p pending) op(v *fsm.View, node string) fsm.Op {
	own := fsm.RegisterApp{Name: p.Name, Control: p.Control, Node: node, Time: p.Time}
	earlier, known := v.App(p.Name)
	if !known || p.yielded || !mayRunBeside(earlier, p.Control) || len(v.Apps) >= fsm.MaxApps {
		return own
	}

	name, control := asReplica(p.Name, earlier.Control, p.Control)
	_, exists := v.App(name)
	// A listen-only app that is expected at the address gets a record of its own, which also serves the earlier process.
	if exists || slices.ContainsFunc(control, func(address string) bool { return expectsOther(v, earlier, address) }) {
		return own
	}
	return fsm.UpdateApps{Register: []fsm.RegisterApp{{Name: name, Control: control, Node: earlier.Node}, own}}
}

// mayRunBeside reports whether an app has requested its table from an IP address that its successor lacks.
func mayRunBeside(a fsm.App, successor []string) bool {
	return !a.Dialed && slices.ContainsFunc(a.Control, func(address string) bool {
		sameHost := func(other string) bool { return appaddr.Host(other) == appaddr.Host(address) }
		return !hasHostName(address) && !slices.ContainsFunc(successor, sameHost)
	})
}

// isPresumed reports whether pending.op has kept a record as a replica, and its process has not shown itself since.
func isPresumed(a fsm.App) bool { return a.Name != a.Endpoint() && a.Asked == 0 && a.Acked == 0 }

// keepPending stores a registration on disk unless it is committed within commitWait. It calls stored once the response
// may be sent. It deletes the file when ctx is done, unless the node is stopping.
func (m *Manager) keepPending(ctx context.Context, p pending, stored func()) {
	if m.cfg.Cluster.LeaderID() != "" {
		wake.After(ctx, commitWait)
	}
	if ctx.Err() != nil || m.cfg.PendingDir == "" {
		stored()
		return
	}
	// Write one file at a time: thousands of concurrent fsyncs would stall the Raft log on the same disk.
	select {
	case m.storing <- struct{}{}:
	case <-ctx.Done():
		return
	}
	path, err := p.write(m.cfg.PendingDir)
	now := time.Now()
	m.storedAt.Store(&now)
	<-m.storing
	if err != nil {
		m.warnings.Warn("cannot store an uncommitted registration; a restart of this node would lose it",
			"app", p.Name, "error", err)
	}
	stored()
	<-ctx.Done()
	if m.ctx.Err() == nil {
		_ = helddir.Remove(path) // if this fails, the next start removes the file
	}
}

func (p pending) write(dir string) (path string, err error) {
	if err := helddir.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	f, err := os.CreateTemp(dir, "*.json")
	if err != nil {
		return "", err
	}
	err = errors.Join(json.NewEncoder(f).Encode(p), f.Sync(), f.Close())
	return f.Name(), errors.Join(err, atomicfile.SyncDir(dir), atomicfile.SyncDir(filepath.Dir(dir)))
}

// listPending returns the files that an earlier process left.
func (m *Manager) listPending() (paths []string) {
	entries, err := os.ReadDir(m.cfg.PendingDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.log.Warn("cannot read stored registrations", "error", err)
	}
	for _, e := range entries {
		paths = append(paths, filepath.Join(m.cfg.PendingDir, e.Name()))
	}
	return paths
}

// resumePending commits the registrations that an earlier process left.
func (m *Manager) resumePending(ctx context.Context) {
	for _, path := range m.leftPending {
		var p pending
		text, err := os.ReadFile(path)
		if err == nil {
			err = json.Unmarshal(text, &p)
		}
		if err != nil {
			m.log.Warn("dropping an unreadable registration", "file", path, "error", err)
		}
		for err == nil {
			if err := m.commitPending(ctx, p); err == nil {
				break
			}
			wake.After(ctx, time.Second, m.cfg.Cluster.LeaderChanged())
			if ctx.Err() != nil {
				return
			}
		}
		_ = helddir.Remove(path) // if this fails, the next start commits it again, which is harmless
	}
}

func (m *Manager) commitPending(ctx context.Context, p pending) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	v, err := m.cfg.Cluster.Read(ctx)
	if err != nil || v.ClusterID != p.Cluster {
		return err
	}
	if a, known := v.App(p.Name); known && !a.Dialed && a.Serial > p.Since {
		if slices.Equal(a.Control, p.Control) {
			return nil
		}
		p.Name, p.Control = asReplica(p.Name, p.Control, a.Control)
	}
	_, err = m.cfg.Cluster.Propose(ctx, p.op(v, m.node), origin)
	return err
}
