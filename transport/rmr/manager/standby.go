package manager

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
)

const (
	// modeTimeout limits how long a table request waits for the modes of other nodes.
	modeTimeout = 250 * time.Millisecond
	// modeValidity is how long their responses serve for further requests.
	modeValidity = time.Second
)

// standbyState holds the reasons for standby that are not in the local replica.
type standbyState struct {
	entering atomic.Bool // Config.Standby is set, and enterStandby has not finished

	asking  chan struct{} // semaphore for the fields below
	askedAt time.Time
	newest  mode // the latest switch that any node has reported
}

// mode is the response to modeMethod.
type mode struct {
	Cluster  string `json:"cluster"`
	Standby  bool   `json:"standby"`
	Switched uint64 `json:"switched"`
}

func modeOf(v *fsm.View) mode {
	return mode{v.ClusterID, v.Distribution.Standby, v.Distribution.Switched}
}

// isUnused reports whether a cluster was never switched, and serves no app.
func isUnused(v *fsm.View) bool {
	return v.Distribution.Switched == 0 && !slices.ContainsFunc(v.Apps, wasServed)
}

func (m *Manager) inStandby() bool {
	entering := m.standby.entering.Load() // before the view, which has the switch by the time that this is false
	v := m.cfg.Cluster.View()
	return v.Distribution.Standby || entering && isUnused(v)
}

// enterStandby commits what Config.Standby requests, once there is a quorum.
func (m *Manager) enterStandby(ctx context.Context) {
	for m.standby.entering.Load() && ctx.Err() == nil {
		v, err := m.cfg.Cluster.Read(ctx)
		if err == nil && !isUnused(v) {
			m.standby.entering.Store(false)
			m.wakeAll()
			return
		}
		if err == nil {
			if _, err := m.propose(ctx, gatherTimeout, fsm.SetStandby{On: true}, origin); err != nil {
				m.log.Debug("could not switch to standby", "error", err)
			}
		}
		wake.After(ctx, modeTimeout)
	}
}

// missedStandby reports whether a voter knows of a switch to standby that the local replica lacks. It needs no quorum. A
// node that reaches no voter goes by what it knows, because apps must be able to start.
func (m *Manager) missedStandby(v *fsm.View) bool {
	if m.lease.left() > 0 { // a lease shows that the replica is current
		return false
	}
	s := &m.standby
	s.asking <- struct{}{}
	defer func() { <-s.asking }()
	known := []mode{s.newest}
	if time.Since(s.askedAt) >= modeValidity {
		known = append(known, m.votersModes(v)...)
		s.askedAt = time.Now()
	}
	s.newest = modeOf(v)
	for _, other := range known {
		if other.Cluster == v.ClusterID && other.Switched > s.newest.Switched {
			s.newest = other
		}
	}
	return s.newest.Standby
}

// votersModes returns the voters' modes, with zero values for the nodes that did not respond.
func (m *Manager) votersModes(v *fsm.View) []mode {
	ctx, cancel := context.WithTimeout(m.ctx, modeTimeout)
	defer cancel()
	modes := make([]mode, len(v.Servers))
	var wg sync.WaitGroup
	for i, server := range v.Servers {
		if !server.Voter {
			continue
		}
		wg.Go(func() {
			if body, err := m.cfg.Cluster.Call(ctx, server.ID, modeMethod, nil); err == nil {
				_ = json.Unmarshal(body, &modes[i]) // an invalid response counts as none
			}
		})
	}
	wg.Wait()
	return modes
}

// handleMode handles modeMethod.
func (m *Manager) handleMode(context.Context, string, []byte) ([]byte, error) {
	return json.Marshal(modeOf(m.cfg.Cluster.View()))
}
