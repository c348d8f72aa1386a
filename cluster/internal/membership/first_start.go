package membership

import (
	"errors"
	"sync"
	"syscall"
	"time"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
)

// Finding is what a new node has learned from its join list about the cluster.
type Finding int

const (
	// Undecided means that the node is still finding out, or was not new when it started.
	Undecided Finding = iota
	// FirstStart means that most nodes are not running, or wait for the bootstrap too.
	FirstStart
	// Hidden means that a cluster may be serving on nodes that reject this one, or that it cannot reach.
	Hidden
	// Bootstrapped means that a member has reported a completed bootstrap. It is final.
	Bootstrapped
)

// undecidedLimit is how long rejections and silence leave a node undecided. Under IceGrid, replicas that start together
// reject each other until the registry has their addresses, and a rejection gives no reason. The limit only ends the wait
// of clients: no event is dropped, and the next round may find a first start again.
const undecidedLimit = 10 * time.Second

// survey derives a Finding from rounds of probes. It is safe for concurrent use.
type survey struct {
	mu          sync.Mutex
	finding     Finding
	hiddenSince time.Time // zero unless the last round was Hidden
}

// Finding returns what the node knew when it last probed its join list as a new node.
func (j *Joiner) Finding() Finding {
	j.survey.mu.Lock()
	defer j.survey.mu.Unlock()
	return j.survey.finding
}

// record takes the result of one round, and reports whether the finding has changed.
func (s *survey) record(round Finding, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if round != Hidden {
		s.hiddenSince = time.Time{}
	} else if s.hiddenSince.IsZero() {
		s.hiddenSince = now
	}
	if round == Hidden && now.Sub(s.hiddenSince) < undecidedLimit {
		round = Undecided
	}
	if s.finding == Bootstrapped || s.finding == round {
		return false
	}
	s.finding = round
	return true
}

// findingOf judges one round of probes for a cluster of the given size.
func findingOf(probes []discovery.Probe, size int) Finding {
	bootstrapping := false
	targets, idle := map[string]bool{}, map[string]bool{} // a target can have several addresses
	for _, p := range probes {
		if p.Err == nil && p.Hello.State == logstore.Member {
			if !p.Hello.Bootstrapping {
				return Bootstrapped
			}
			bootstrapping = true
		}
		targets[p.Target] = true
		if p.Err == nil || rpc.Starting(p.Err) || errors.Is(p.Err, syscall.ECONNREFUSED) {
			idle[p.Target] = true
		}
	}
	hidden := len(targets) - len(idle)
	if bootstrapping || 2*hidden < size {
		return FirstStart
	}
	return Hidden
}
