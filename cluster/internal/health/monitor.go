// Package health detects and reports what keeps a node from following its leader: a full or hanging disk, a broken
// network path, or a state that differs from the other nodes'. It also finds a peer to forward requests through. Start
// reading at [Monitor].
package health

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/finding"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/replica"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/fsm"
)

const (
	// hangThreshold is how long a disk operation may take before clients are better served by another node.
	hangThreshold = 1500 * time.Millisecond
	// stepDownInterval is the minimum time between two step-downs for a hanging disk. If all disks are slow, passing
	// leadership around does not help.
	stepDownInterval = 10 * time.Minute
	// idleSpacePoll is how often a healthy node measures free space while it writes nothing. No event reports that
	// other programs fill the disk.
	idleSpacePoll = 5 * time.Second
)

// Monitor watches the health of the local replica. Set the exported fields before the first use.
type Monitor struct {
	lifecycle.Process
	DiskStall time.Duration // see cluster.Config
	Life      *lifecycle.Machine
	State     *fsm.State
	Space     *Space
	Problems  *Problems
	Leaders   *raftnet.LeaderWatch
	// Call calls another node by id.
	Call rpc.CallFunc
	// Raft returns the running Raft instance, or nil.
	Raft func() *raftnet.Raft
	// Disk is the data directory.
	Disk interface {
		Err() error
		Stalled() time.Duration
	}
	// Suspect fires when the local replica, or the path to the leader, may have a fault.
	Suspect wake.Broadcast

	detour atomic.Pointer[Detour] // nil unless this node needs one and has found one
	// leaderUnreachable is set if a call to the leader could not be sent since WatchDetour last checked.
	leaderUnreachable atomic.Bool
	diverged          atomic.Pointer[replica.Difference]
	steppedDown       atomic.Pointer[time.Time]
	withdrawals       withdrawals
}

func (m *Monitor) servers() raftnet.Servers { return raftnet.Latest(m.Raft(), m.State.View()) }

// Diverged reports whether the local state was found to differ from that of a majority.
func (m *Monitor) Diverged() bool { return m.diverged.Load() != nil }

// Failure returns why Raft must not run on this node, or nil: the storage has failed, or the state has diverged.
func (m *Monitor) Failure() error {
	if err := m.Disk.Err(); err != nil {
		return err
	}
	if d := m.diverged.Load(); d != nil {
		return d
	}
	return nil
}

// ReplicaFault returns why the local replica cannot apply changes, or nil.
func (m *Monitor) ReplicaFault() error {
	if halt := m.State.Halted(); halt != nil {
		return halt
	}
	if m.Raft() == nil {
		return m.Failure()
	}
	if m.Disk.Stalled() >= min(hangThreshold, m.DiskStall) {
		return fmt.Errorf("a disk operation in %s hangs", m.Dir)
	}
	return m.Space.Check()
}

// CheckSpace returns an error for clients if this node's disk is full. elsewhere reports whether the cluster has other
// voters, which may have space.
func (m *Monitor) CheckSpace() (elsewhere bool, err error) {
	err = m.Space.Check()
	if err == nil || len(m.servers().Voters()) < 2 {
		return false, err
	}
	return true, fmt.Errorf("%w; until then use another node that has disk space", err)
}

// WatchSpace measures free space until ctx is done. While this node is the leader although its disk is full or its
// state machine has halted, WatchSpace calls yield about once a second to transfer leadership.
func (m *Monitor) WatchSpace(ctx context.Context, yield func(context.Context)) {
	var yielded time.Time
	for wake.After(ctx, spacePoll) {
		suspect := m.Suspect.Next()
		m.Space.Measure()
		full, problem := m.Space.Full.Load(), ""
		if _, err := m.CheckSpace(); full && err != nil {
			problem = err.Error()
		}
		m.Problems.Set("space", problem)
		if !full && m.State.Halted() == nil {
			wake.After(ctx, idleSpacePoll, suspect, m.Space.filled)
			continue
		}
		m.Suspect.Fire()
		if r := m.Raft(); r != nil && r.Leads() && time.Since(yielded) > time.Second {
			yielded = time.Now()
			yield(ctx)
		}
	}
}

// WatchDisk cuts the Raft instance off from the other nodes while a disk operation hangs, and fires the changed
// parameter when that begins or ends. Raft's heartbeats need no disk, so a leader with a hanging disk would otherwise
// stay the leader forever. An isolated follower neither votes nor acknowledges a leader. If the operation completes
// after all, the node learns of the newer term and becomes a follower.
func (m *Monitor) WatchDisk(ctx context.Context, r *raftnet.Raft, disk *logstore.Health, changed *wake.Broadcast) {
	for wake.After(ctx, min(m.DiskStall/8, hangThreshold/2)) {
		stalled := disk.Stalled()
		if stalled > 0 {
			m.Suspect.Fire()
		}
		if stalled < m.DiskStall {
			if r.Gate.Isolated.Swap(false) {
				m.Log.Info("the disk responds again", "dir", m.Dir)
				changed.Fire()
			}
			m.Problems.Set("stall", "")
			if stalled == 0 {
				wake.On(ctx, disk.Active())
			}
			continue
		}
		m.Problems.Set("stall", fmt.Sprintf("a disk operation in %s hangs for more than %v", m.Dir, m.DiskStall))
		if r.Gate.Isolated.Load() || len(r.Servers().Voters()) < 2 {
			continue
		}
		if r.State() == raft.Leader {
			if last := m.steppedDown.Load(); last != nil && time.Since(*last) < stepDownInterval {
				continue
			}
			m.steppedDown.Store(new(time.Now()))
			m.Log.Warn("stepping down because a disk operation hangs", "dir", m.Dir)
		}
		r.Gate.Isolated.Store(true)
		changed.Fire()
	}
}

// Problems holds a node's current problems by key, and logs each new one. It is safe for concurrent use.
type Problems struct {
	// Reword, if set before the first use, is applied to each text.
	Reword func(string) string

	log    hclog.Logger
	mu     sync.Mutex
	texts  map[string]string
	levels map[string]hclog.Level
	codes  map[string]finding.Code
}

// NewProblems returns an empty set.
func NewProblems(log hclog.Logger) *Problems {
	return &Problems{log: log, texts: map[string]string{}, levels: map[string]hclog.Level{}, codes: map[string]finding.Code{}}
}

// Set records a problem with the code [finding.Node], and logs it as a warning. An empty text clears it.
func (p *Problems) Set(key, text string) { p.SetAt(hclog.Warn, key, text) }

// SetAt is like Set, but logs at the given level.
func (p *Problems) SetAt(level hclog.Level, key, text string) { p.set(level, finding.Node, key, text) }

// SetAs is like Set, but with the given code.
func (p *Problems) SetAs(code finding.Code, key, text string) { p.set(hclog.Warn, code, key, text) }

func (p *Problems) set(level hclog.Level, code finding.Code, key, text string) {
	if p.Reword != nil && text != "" {
		text = p.Reword(text)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.codes[key] = code
	if text == "" {
		delete(p.texts, key)
	} else if p.texts[key] != text || p.levels[key] != level {
		p.texts[key], p.levels[key] = text, level
		p.log.Log(level, "problem", "what", text)
	}
}

// Findings returns the problems by key.
func (p *Problems) Findings() map[string]finding.Finding {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := map[string]finding.Finding{}
	for key, text := range p.texts {
		all[key] = finding.Finding{Code: p.codes[key], Text: text}
	}
	return all
}

// Texts returns a copy of the problems' texts by key.
func (p *Problems) Texts() map[string]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.texts)
}
