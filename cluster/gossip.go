package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/memberlist"

	"floe/cluster/internal/dial"
	"floe/cluster/logstore"
	"floe/fsm"
)

// meta is what gossip says of a node, in 512 bytes at most.
type meta struct {
	Cluster     string         `json:"c"`
	Incarnation uint64         `json:"i"`
	Address     string         `json:"a"`
	Program     string         `json:"p,omitempty"`
	Supports    uint32         `json:"s"`
	State       logstore.Phase `json:"t"`
	NonVoter    bool           `json:"n,omitempty"`
	Draining    bool           `json:"d,omitempty"`
}

// parseMeta reads what another node gossips.
func parseMeta(b []byte) (meta, error) {
	var m meta
	if len(b) > memberlist.MetaMaxSize {
		return m, fmt.Errorf("gossip of %d bytes", len(b))
	}
	if err := json.Unmarshal(b, &m); err != nil {
		return m, fmt.Errorf("gossip: %w", err)
	}
	return m, CheckAddress(m.Address)
}

// gossip is memberlist's delegate. It fills the address book with what it
// hears, and knows who seems to live.
type gossip struct {
	n    *Node
	list *memberlist.Memberlist
	ctx  context.Context // ends with the half
	h    *half

	address string // the ip:port that memberlist advertises
	since   time.Time
	sealed  sealed
	mu      sync.Mutex
	here    map[string]bool // the nodes seen so far: do they live?

	joins   sync.WaitGroup
	joining sync.Map // addresses with a join under way
}

// runGossip runs memberlist while the half runs. memberlist advertises one IP
// address for life, so it waits until the advertised name resolves, and starts
// again when the name moves.
func (h *half) runGossip(ctx context.Context) {
	n := h.n
	if n.cfg.Network.Gossip == nil {
		return
	}
	for began := time.Now(); ctx.Err() == nil; pause(ctx, lookLater/4) {
		addresses, err := n.resolve(ctx, n.cfg.Network.Address)
		if err == nil {
			err = h.gossipAt(ctx, addresses[0])
		}
		if err != nil && ctx.Err() == nil && time.Since(began) > meetTime {
			n.problems.set("gossip", "gossip is not running: "+whySilent(err))
		}
	}
}

// gossipAt runs one memberlist that advertises an ip:port.
func (h *half) gossipAt(ctx context.Context, address string) error {
	n := h.n
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g := &gossip{n: n, h: h, ctx: ctx, address: address, since: time.Now(), here: map[string]bool{}}
	config := g.config()
	var err error
	if config.Keyring, err = n.ring.forGossip(); err != nil {
		return err
	}
	list, err := memberlist.Create(config)
	if err != nil {
		return err
	}
	g.list = list
	h.gossip.Store(g)
	n.problems.set("gossip", "")
	g.run(ctx)
	cancel()
	g.joins.Wait()
	if err := list.Leave(h.stopTime(n.cfg.Timing.askTime())); err != nil {
		n.log.Debug("left gossip without notifying the other nodes", "error", err)
	}
	return list.Shutdown()
}

func (g *gossip) config() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	if g.n.cfg.Timing.Gossip == "wan" {
		c = memberlist.DefaultWANConfig()
	}
	c.Name = g.n.id
	c.Label = g.n.clusterID()
	c.Transport = dial.Gossip(g.ctx, g.n.cfg.Network.Gossip)
	c.BindAddr, c.AdvertiseAddr = "0.0.0.0", ""
	if host, port, err := net.SplitHostPort(g.address); err == nil && net.ParseIP(host) != nil {
		c.AdvertiseAddr = host
		c.AdvertisePort, _ = strconv.Atoi(port)
		c.BindPort = c.AdvertisePort
	}
	c.DeadNodeReclaimTime = time.Nanosecond // a dead node may come back elsewhere
	c.Delegate, c.Events, c.Alive, c.Conflict = g, g, g, g
	c.Logger = log.New(gossipLog{g.n.cfg.Log.Named("gossip"), &g.sealed}, "", 0)
	c.DisableTcpPings = true
	c.EnableCompression = false // the peer port looks at what streams announce
	return c
}

// run joins others until all members are seen, and passes on changes of our own.
func (g *gossip) run(ctx context.Context) {
	defer g.n.problems.set("gossip secrets", "")
	told := string(g.NodeMeta(memberlist.MetaMaxSize))
	for ctx.Err() == nil && !g.moved() {
		poked := g.n.poke.next()
		problem := g.sealed.problem()
		g.n.problems.set("gossip secrets", problem)
		if now := string(g.NodeMeta(memberlist.MetaMaxSize)); now != told {
			told = now
			// Without a limit it would wait for ever where nobody is left to hear it.
			if err := g.list.UpdateNode(lookSoon); err != nil && ctx.Err() == nil {
				g.n.log.Debug("gossip update", "error", err)
			}
		}
		wait := lookCalm
		if g.list.NumMembers() < len(g.n.View().Servers) {
			g.join()
			wait = lookLater
		}
		if problem != "" || g.address != g.n.cfg.Network.Address && time.Since(g.since) < 2*lookCalm { // DNS may be stale after a start
			wait = lookLater
		}
		select {
		case <-poked:
			pause(ctx, 2*lookSoon)
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
}

// moved reports whether the advertised name now stands for other addresses.
func (g *gossip) moved() bool {
	addresses, err := g.n.resolve(g.ctx, g.n.cfg.Network.Address)
	return err == nil && !slices.Contains(addresses, g.address)
}

// join contacts all known addresses, each on its own: memberlist would try them
// in turn and wait 10 s for each silent one.
func (g *gossip) join() {
	addresses, _ := g.n.book.all()
	for _, address := range addresses {
		if _, busy := g.joining.LoadOrStore(address, true); busy {
			continue
		}
		g.joins.Go(func() {
			defer g.joining.Delete(address)
			if resolved, err := g.n.resolve(g.ctx, address); err == nil { // memberlist's own lookup cannot be cancelled
				_, _ = g.list.Join(resolved) // errors are in the log; tried again
			}
		})
	}
}

// NodeMeta is what others hear of us.
func (g *gossip) NodeMeta(limit int) []byte {
	id, member := g.n.Identity(), g.n.member()
	b, err := json.Marshal(meta{
		Cluster: id.ClusterID, Incarnation: member.Incarnation, Address: g.n.cfg.Network.Address, Program: member.Program,
		Supports: fsm.ProgramVersion, State: id.State, NonVoter: member.NonVoter, Draining: g.n.draining.Load(),
	})
	if err != nil || len(b) > limit {
		return nil
	}
	return b
}

// NotifyAlive refuses nodes of other clusters, and removed incarnations.
func (g *gossip) NotifyAlive(peer *memberlist.Node) error {
	m, err := parseMeta(peer.Meta)
	if err != nil {
		return err
	}
	if peer.Name == g.n.id && m.Address == g.n.cfg.Network.Address {
		return nil // memberlist asks about this node too, and panics in Leave if it was refused
	}
	if m.Cluster != g.n.clusterID() {
		return fmt.Errorf("node %s belongs to cluster %s", peer.Name, m.Cluster)
	}
	if known, ok := g.n.View().Member(peer.Name); ok && m.Incarnation < known.Incarnation {
		return fmt.Errorf("node %s is an incarnation that was removed", peer.Name)
	}
	return nil
}

// NotifyJoin takes the address of a node.
func (g *gossip) NotifyJoin(peer *memberlist.Node) { g.NotifyUpdate(peer) }

// NotifyUpdate takes the address of a node.
func (g *gossip) NotifyUpdate(peer *memberlist.Node) {
	if m, err := parseMeta(peer.Meta); err == nil && m.Cluster == g.n.clusterID() {
		g.n.book.heard(peer.Name, m.Address)
	}
	g.note(peer.Name, true)
}

// NotifyLeave notes that a node is gone, which is advice only.
func (g *gossip) NotifyLeave(peer *memberlist.Node) { g.note(peer.Name, false) }

func (g *gossip) note(id string, lives bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.here == nil {
		return
	}
	if before, seen := g.here[id]; !seen || before != lives {
		g.n.stirred.fire()
	}
	g.here[id] = lives
}

// meetTime is how long gossip may take to meet the nodes that live.
const meetTime = 10 * time.Second

func (g *gossip) lives(id string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	lives, seen := g.here[id]
	return lives || !seen && time.Since(g.since) < meetTime
}

// Alive tells whether gossip holds a node to be alive; where no gossip runs,
// all are. It asks nobody: a death is known some seconds later.
func (n *Node) Alive(id string) bool {
	if id == n.id {
		return true
	}
	h := n.half.Load()
	if h == nil {
		return true
	}
	g := h.gossip.Load()
	return g == nil || g.lives(id)
}

// NotifyConflict looks whether another process has our id.
func (g *gossip) NotifyConflict(existing, other *memberlist.Node) {
	if existing.Name != g.n.id {
		return
	}
	m, err := parseMeta(other.Meta)
	if err != nil || m.Address == g.n.cfg.Network.Address {
		return
	}
	g.h.spawn(func() {
		if err := g.n.doubleAt(g.ctx, m.Address); err != nil {
			g.n.end(err)
		}
	})
}

// NotifyMsg, GetBroadcasts, LocalState and MergeRemoteState: nothing else travels by gossip.
func (g *gossip) NotifyMsg([]byte)                {}
func (g *gossip) GetBroadcasts(int, int) [][]byte { return nil }
func (g *gossip) LocalState(bool) []byte          { return nil }
func (g *gossip) MergeRemoteState([]byte, bool)   {}

// gossipLog turns memberlist's lines ("[WARN] memberlist: ...") into hclog's.
type gossipLog struct {
	log    hclog.Logger
	sealed *sealed
}

var _ io.Writer = gossipLog{}

// Write takes one line. What memberlist calls an error is none here: gossip is
// advice. But that a node uses other secrets is for a person to mend.
func (g gossipLog) Write(line []byte) (int, error) {
	if from, ok := sealedFrom(string(line)); ok {
		g.sealed.note(g.log, from)
	}
	if g.log.IsDebug() {
		g.log.Debug(string(line))
	}
	return len(line), nil
}
