// Package discovery finds the other nodes of a cluster by exchanging hellos, which are status messages; see [Hello]. It
// keeps the address book, and uses the responses to detect a duplicate node id or an outdated data directory. Start
// reading at [Service].
package discovery

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/replica"
	"floe/cluster/internal/rpc"
	"floe/cluster/internal/survivor"
	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/fsm"
)

// Hello is a node's description of itself. It is both the request and the response of "cluster.hello".
type Hello struct {
	ID          string         `json:"id"`
	Nonce       string         `json:"nonce"`
	Cluster     string         `json:"cluster,omitempty"`
	State       logstore.Phase `json:"state"`
	Incarnation uint64         `json:"incarnation"`
	Address     string         `json:"address"`
	Uptime      int64          `json:"uptime_ms"`
	Program     string         `json:"program,omitempty"`
	Supports    uint32         `json:"supports"`
	Expect      int            `json:"expect,omitempty"`
	Draining    bool           `json:"draining,omitempty"`
	Role        string         `json:"role"`
	Leader      string         `json:"leader,omitempty"`
	Term        uint64         `json:"term,omitempty"`
	Applied     uint64         `json:"applied"`
	Full        bool           `json:"full,omitempty"`     // the disk has no space for changes
	Halted      bool           `json:"halted,omitempty"`   // the state has stopped applying entries
	Unverified  bool           `json:"unproven,omitempty"` // see Service.Verified
	VoteTerm    uint64         `json:"vote_term,omitempty"`
	Problems    []string       `json:"problems,omitempty"`
	// Bootstrapping is set until the sender's state shows a completed bootstrap.
	Bootstrapping bool `json:"bootstrapping,omitempty"`
	// WillBootstrap is set by a new node that is about to bootstrap a cluster by itself. A join request waits for that.
	WillBootstrap bool `json:"will_bootstrap,omitempty"`
	// Expected is set in a request of Service.Probe. It is the id of the member that the sender expects at the address.
	Expected string `json:"expected,omitempty"`
	// Withdrawn is the index of the latest withdrawal of access that the sender has applied.
	Withdrawn uint64 `json:"withdrawn,omitempty"`
	// Backup identifies the backup that a new node holds, or that the sender's cluster was restored from.
	Backup string `json:"backup,omitempty"`
	// Survivor is set if a recovery has kept the sender in its cluster.
	Survivor *survivor.Report `json:"survivor,omitempty"`
	// Kept dates the tokens and grants that the restore of a new node has kept.
	Kept fsm.Recency `json:"kept,omitzero"`
	// CannotStore is why the sender could not store a change now, or ""; see CanStore.
	CannotStore string `json:"cannot_store,omitempty"`
	// Electorate is set if the sender has no leader, or responds to a node that has none.
	Electorate *Electorate `json:"electorate,omitempty"`
	// Seen is set in a response. It is the progress that the responding node has recorded for the caller; see Witness.
	Seen *logstore.Sight `json:"seen,omitempty"`
	// Admitted is set in a response. It is the newest incarnation with the caller's id that the cluster has admitted,
	// as far as the responding node knows.
	Admitted uint64 `json:"admitted,omitempty"`
	// Election is the sender's election timeout.
	Election time.Duration `json:"election_ns,omitempty"`
	// Slow is set by the leader. It maps each follower that delays every change to that delay.
	Slow map[string]time.Duration `json:"slow_ns,omitempty"`
	// Marks are digests of the sender's state at some indexes.
	Marks     []replica.Mark    `json:"marks,omitempty"`
	Addresses map[string]string `json:"addresses,omitempty"` // see Service.VoterAddresses
}

// RoleOutOfService is the role of a member that takes no part in Raft.
const RoleOutOfService = "out of service"

// Stopping is the value of CannotStore from the beginning of the sender's stop. Its Raft may run for some seconds more.
const Stopping = "it is stopping"

// CanAdmit reports whether the sender can forward a join request to a leader.
func (h Hello) CanAdmit() bool { return h.State == logstore.Member && h.Leader != "" }

// TakesJoins reports whether a new node may send its join request to the sender.
func (h Hello) TakesJoins() bool { return h.State == logstore.Member || h.WillBootstrap }

// Serves reports whether the sender is a member of cluster and takes part in Raft.
func (h Hello) Serves(cluster string) bool {
	return h.Cluster == cluster && h.State == logstore.Member && h.Role != RoleOutOfService
}

// CanStore returns nil if the sender can store a change now, and otherwise the reason. Whatever relies on a voter for a
// majority uses this check.
func (h Hello) CanStore() error {
	switch {
	case h.CannotStore != "":
		return errors.New(h.CannotStore)
	case h.Halted:
		return errors.New("it stopped applying entries")
	case h.Full:
		return errors.New("it has no disk space")
	case h.Role == RoleOutOfService, h.Idle():
		return errors.New("it is out of service")
	case h.Role == "candidate":
		return errors.New("no leader")
	}
	return nil
}

// Idle reports whether the sender has left its cluster or was removed.
func (h Hello) Idle() bool { return lifecycle.State(h.State).Idle() }

// Service exchanges hellos with other nodes, and records their addresses and progress. Set the exported fields before
// the first use.
type Service struct {
	lifecycle.Process
	Join    []string // the configured join list
	Life    *lifecycle.Machine
	State   *fsm.State
	Book    *Book
	Witness *Witness
	RPC     *rpc.Endpoint
	Pace    *raftnet.LeaderPace
	// Raft returns the running Raft instance, or nil.
	Raft func() *raftnet.Raft
	// Self returns this node's hello.
	Self func() Hello
	// StoredIndex returns the last index in the log or the snapshots on disk.
	StoredIndex func() (uint64, error)
	// OnWithdrawal receives Hello.Withdrawn from the nodes of this cluster, unless that is 0.
	OnWithdrawal func(cluster string, index uint64)
	// OnSurvivor, if set, receives Hello.Survivor from the nodes of this cluster.
	OnSurvivor func(cluster, from string, report *survivor.Report)
	// LivenessChanged is fired by gossip when a node appears or disappears.
	LivenessChanged wake.Broadcast

	verified  atomic.Bool
	displaced atomic.Pointer[displacedLeader]
	reported  electorates
	// votersDownSince is when the voters stopped responding to hellos. It is nil while one of them responds.
	votersDownSince atomic.Pointer[time.Time]
}

func (s *Service) servers() raftnet.Servers { return raftnet.Latest(s.Raft(), s.State.View()) }

// ServeHello records the contents of another node's hello, and responds with this node's own hello.
func (s *Service) ServeHello(_ context.Context, caller string, from Hello) (Hello, error) {
	if from.ID != caller {
		return Hello{}, rpc.Refuse(rpc.CodeInvalid, "node %s identifies itself as node %s", caller, from.ID)
	}
	s.learn(from)
	reply := s.Self()
	if from.Cluster != reply.Cluster {
		return reply, nil
	}
	reply.Admitted = s.newestIncarnation(from.ID)
	if from.Leader == "" {
		reply.Electorate = s.Electorate()
	}
	if seen, ok := s.Witness.Of(from.ID); ok {
		reply.Seen = &seen
	}
	return reply, nil
}

// learn records the addresses, timing and progress in a hello from a node of this cluster.
func (s *Service) learn(from Hello) {
	s.learnDisplaced(from)
	ours := s.Life.Cluster()
	if from.Nonce == s.Nonce || ours == "" || from.Cluster != ours {
		return
	}
	s.checkReplaced(from)
	if from.ID == s.ID {
		return // checkDuplicates handles a process with this node's id
	}
	admitted := s.newestIncarnation(from.ID)
	if from.Incarnation < admitted {
		return // a newer incarnation has replaced the sender
	}
	if from.Incarnation > admitted && admitted != 0 && from.State == logstore.Joining {
		return // the sender is not admitted yet, and another node may get its id
	}
	if r := s.Raft(); from.Role == "leader" && (r == nil || from.Term >= r.CurrentTerm()) {
		s.Pace.Record(from.Election, from.Slow[s.ID])
	}
	if lifecycle.State(from.State).RunsRaft() {
		s.Book.Heard(from.ID, from.Address)
		seen := logstore.Sight{Incarnation: from.Incarnation, Index: from.Applied, VoteTerm: from.VoteTerm}
		s.Witness.Observe(from.ID, seen)
		s.reported.record(from.ID, from.Electorate)
		if from.Withdrawn != 0 {
			s.OnWithdrawal(ours, from.Withdrawn)
		}
		if s.OnSurvivor != nil {
			s.OnSurvivor(ours, from.ID, from.Survivor)
		}
	}
	s.Book.Told(from.Addresses)
	s.checkOutdated(from)
}

// Poll sends hellos to nodes concurrently. Nodes that do not respond in time are missing from the result.
func (s *Service) Poll(ctx context.Context, ids ...string) map[string]Hello {
	hellos, _ := rpc.Gather(ctx, s.PollTimeout, ids, s.HelloTo)
	return hellos
}

// HelloTo exchanges hellos with a member. It fails if the response comes from a different node, or from an incarnation
// of the member that has since been replaced.
func (s *Service) HelloTo(ctx context.Context, id string) (Hello, error) {
	if id == s.ID {
		return s.Self(), nil
	}
	reply, err := rpc.Invoke[Hello](ctx, s.RPC.Call, id, "cluster.hello", s.Self())
	if err != nil {
		return reply, err
	}
	if reply.ID != id || reply.Cluster != s.Life.Cluster() {
		return reply, errors.New(rpc.DescribeOtherNode(reply.ID, reply.Cluster))
	}
	s.learn(reply)
	if reply.Incarnation < s.newestIncarnation(id) {
		return reply, errors.New("the address belongs to a replaced incarnation of the node")
	}
	return reply, nil
}

// HelloAt sends a hello to an address and returns the response. Unlike HelloTo, it records nothing.
func (s *Service) HelloAt(ctx context.Context, address string, timeout time.Duration) (Hello, error) {
	return s.sendHello(ctx, address, s.Self(), timeout)
}

func (s *Service) sendHello(ctx context.Context, address string, request Hello, timeout time.Duration) (Hello, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return rpc.Invoke[Hello](ctx, s.RPC.CallAddress, address, "cluster.hello", request)
}

// memberAt returns the id of another member whose best known address this is, or "".
func (s *Service) memberAt(address string) string {
	for _, id := range s.servers().IDs() {
		if best, _ := s.Book.Pick(id); best == address && id != s.ID {
			return id
		}
	}
	return ""
}

// AddressOf returns the best known peer address of a node, which may be this one.
func (s *Service) AddressOf(id string) (string, bool) {
	if id == s.ID {
		return s.Address, true
	}
	return s.Book.Pick(id)
}

// VoterAddresses returns the addresses that this node shares in its hellos: its own and those of the voters. While it
// does not know the voters, it shares every address that it knows.
func (s *Service) VoterAddresses() map[string]string {
	addresses, voters := map[string]string{}, s.servers().Voters()
	if len(voters) == 0 {
		_, addresses = s.Book.All()
	}
	for _, id := range voters {
		if address, ok := s.Book.Pick(id); ok {
			addresses[id] = address
		}
	}
	addresses[s.ID] = s.Address
	return addresses
}

// Probe is the outcome of a hello to one address.
type Probe struct {
	Target  string // the host:port that resolved to Address
	Address string
	Hello   Hello
	Err     error
}

// Responses returns the hellos of the probes that succeeded.
func Responses(probes []Probe) (hellos []Hello) {
	for _, p := range probes {
		if p.Err == nil {
			hellos = append(hellos, p.Hello)
		}
	}
	return hellos
}

// Probe resolves each target and sends a hello to all resulting addresses concurrently. It returns the failures, and
// one response per process other than this one, in the order of the targets. The enough function is optional. Once it
// returns true for a response, Probe waits only briefly for more, and omits the failures.
func (s *Service) Probe(ctx context.Context, targets []string, enough func(Hello) bool) []Probe {
	return s.probeSample(ctx, targets, math.MaxInt, enough)
}

// probeSample is like Probe, but contacts at most perTarget addresses of each target, chosen at random.
func (s *Service) probeSample(ctx context.Context, targets []string, perTarget int, enough func(Hello) bool) []Probe {
	round, cancel := context.WithCancel(ctx)
	defer cancel()
	finish := sync.OnceFunc(func() { time.AfterFunc(MinInterval, cancel) })
	probes := slices.Concat(rpc.Parallel(targets, func(target string) []Probe {
		addresses, err := s.Resolve(round, target)
		if err != nil {
			return []Probe{{Target: target, Address: target, Err: err}}
		}
		request := s.Self()
		request.Expected = s.memberAt(target)
		return rpc.Parallel(Sample(addresses, perTarget), func(address string) Probe {
			reply, err := s.sendHello(round, address, request, s.PollTimeout)
			if err == nil {
				s.learn(reply)
			} else if round.Err() == nil {
				s.Book.Failed(address)
			}
			if err == nil && reply.Nonce != s.Nonce && enough != nil && enough(reply) {
				finish()
			}
			return Probe{target, address, reply, err}
		})
	})...)
	stoppedEarly := round.Err() != nil && ctx.Err() == nil
	seen := map[string]bool{s.Nonce: true}
	return slices.DeleteFunc(probes, func(p Probe) bool {
		if p.Err != nil {
			return stoppedEarly
		}
		repeated := seen[p.Hello.Nonce]
		seen[p.Hello.Nonce] = true
		return repeated
	})
}

// Resolve returns the addresses of a host:port, if the transport can resolve names. Nothing is cached.
func (s *Service) Resolve(ctx context.Context, target string) ([]string, error) {
	resolver, ok := s.RPC.Transport.(interface {
		Resolve(ctx context.Context, address string) ([]string, error)
	})
	if !ok {
		return []string{target}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	addresses, err := resolver.Resolve(ctx, target)
	slices.Sort(addresses) // keeps error texts stable when DNS reorders its records
	return addresses, err
}

// ResolveMember picks, among the addresses that name resolves to, one at which a member can admit new nodes. It returns
// name itself if there is none.
func (s *Service) ResolveMember(ctx context.Context, name string) string {
	if addresses, _ := s.Resolve(ctx, name); len(addresses) > 1 {
		for _, p := range s.Probe(ctx, addresses, Hello.CanAdmit) {
			if p.Err == nil && p.Hello.CanAdmit() {
				return p.Address
			}
		}
	}
	return name
}
