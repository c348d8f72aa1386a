package manager

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"floe/fsm"
)

// An app that has a table never requests again, so its registration must be durable before the response: either
// committed, or stored in Config.PendingDir.
const (
	commitWait = 500 * time.Millisecond // for the commit, before the disk is used
	answerWait = 2 * time.Second        // for either; a failed disk must not keep apps from starting
)

// pending is a registration on disk.
type pending struct {
	Cluster string   `json:"cluster"`
	Since   uint64   `json:"since"` // a registration with a higher serial supersedes this one
	Name    string   `json:"name"`
	Control []string `json:"control"`
	Time    int64    `json:"time"`
}

// keepPending stores a registration on disk unless it is committed soon, and then calls stored. It deletes the file
// when ctx is done, unless the node is stopping.
func (m *Manager) keepPending(ctx context.Context, p pending, stored func()) {
	if m.cfg.Group.LeaderID() != "" {
		waitFor(ctx, nil, commitWait)
	}
	if ctx.Err() != nil || m.cfg.PendingDir == "" {
		stored()
		return
	}
	// One at a time: thousands of concurrent syncs would stall the Raft log on the same disk.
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
		m.warnings.Warn("cannot store an uncommitted registration; a restart of this node would lose it", "app", p.Name, "error", err)
	}
	stored()
	<-ctx.Done()
	if m.ctx.Err() == nil {
		_ = os.Remove(path) // a leftover is dropped at the next start
	}
}

func (p pending) write(dir string) (path string, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	f, err := os.CreateTemp(dir, "*.json")
	if err != nil {
		return "", err
	}
	return f.Name(), errors.Join(json.NewEncoder(f).Encode(p), f.Sync(), f.Close(), syncDir(dir), syncDir(filepath.Dir(dir)))
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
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
		for err == nil && m.commitPending(ctx, p) != nil {
			if waitFor(ctx, m.cfg.Group.LeaderChanged(), time.Second); ctx.Err() != nil {
				return
			}
		}
		_ = os.Remove(path) // committing it again is harmless
	}
}

func (m *Manager) commitPending(ctx context.Context, p pending) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	v, err := m.cfg.Group.Read(ctx)
	if err != nil || v.ClusterID != p.Cluster {
		return err
	}
	if a, known := v.App(p.Name); known && !a.Dialed && a.Serial > p.Since {
		if slices.Equal(a.Control, p.Control) || v.Version < fsm.Version4 {
			return nil
		}
		p.Name, p.Control = asReplica(p.Name, p.Control, a.Control)
	}
	_, err = m.cfg.Group.Propose(ctx, fsm.RegisterApp{Name: p.Name, Control: p.Control, Node: m.node, Time: p.Time}, "route manager")
	return err
}
