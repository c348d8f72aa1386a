package clustertest

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/logstore"
	"floe/cluster/logstore/faulty"
)

// Disk holds a node's log in memory and simulates power cuts. A write becomes durable only when it returns. Use Open as
// cluster.Config.Backend. Disk is safe for concurrent use.
type Disk struct {
	// Delay returns how long the next write takes. It may be called concurrently.
	Delay func() time.Duration
	// Lands decides whether an unacknowledged write that is in flight during a power cut reaches the disk.
	Lands func() bool

	mu  sync.Mutex
	mem *faulty.Mem
	now *session // from the latest Open
}

var errPower = errors.New("the power is off")

// Open returns the contents as of the last power cut or Close. They are empty if the file at path was deleted, as by a
// wipe.
func (d *Disk) Open(path string) (logstore.Backend, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, err := os.Stat(path); err != nil {
		d.mem = faulty.NewMem()
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			return nil, err
		}
	}
	d.now = &session{Mem: d.mem, disk: d, off: make(chan struct{})}
	return d.now, nil
}

// PowerOff fails all writes in flight, and all later ones until the next Open.
func (d *Disk) PowerOff() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.now != nil {
		d.now.once.Do(func() { close(d.now.off) })
	}
}

// session is the database from one Open to the next power cut.
type session struct {
	*faulty.Mem
	disk *Disk
	off  chan struct{}
	once sync.Once
}

func (s *session) write(change func() error) error {
	select {
	case <-s.off:
		return errPower // the write may depend on files that were written after the cut
	default:
	}
	select {
	case <-time.After(s.disk.Delay()):
	case <-s.off:
	}
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	select {
	case <-s.off:
		if s.disk.now == s && s.disk.Lands() { // not if the disk has been reopened since
			return errors.Join(change(), errPower)
		}
		return errPower
	default:
		return change()
	}
}

func (s *session) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

func (s *session) StoreLogs(logs []*raft.Log) error {
	return s.write(func() error { return s.Mem.StoreLogs(logs) })
}

func (s *session) DeleteRange(lo, hi uint64) error {
	return s.write(func() error { return s.Mem.DeleteRange(lo, hi) })
}

func (s *session) Set(key, value []byte) error {
	return s.write(func() error { return s.Mem.Set(key, value) })
}

// PowerOff stops the node as a power cut would: the node is disconnected, writes in flight are lost, and files that it
// writes while stopping are discarded. The disk parameter must be the Disk behind the node's Config.Backend.
func (n *Node) PowerOff(disk *Disk) {
	n.c.T.Helper()
	n.host.Close()
	disk.PowerOff()
	left := n.c.T.TempDir()
	if err := copyDir(left, n.Config.DataDir); err != nil {
		n.c.T.Fatalf("data of %s: %v", n.Name, err)
	}
	n.Config.DataDir = left
	n.Stop()
}

// copyDir copies a directory tree, and skips files that are deleted meanwhile.
func copyDir(to, from string) error {
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		source, target := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		if e.IsDir() {
			err = errors.Join(err, os.MkdirAll(target, 0o700), copyDir(target, source))
			continue
		}
		b, failed := os.ReadFile(source)
		if failed == nil {
			failed = os.WriteFile(target, b, 0o600)
		}
		if !errors.Is(failed, os.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	return err
}
