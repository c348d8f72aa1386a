// Package gossip runs memberlist and keeps its encryption keys. Gossip is advice:
// it supplies addresses and liveness, and never changes the membership.
package gossip

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/memberlist"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/fsm"
)

// Config is what gossip needs of its node.
type Config struct {
	ID, Group string
	Address   string // as advertised; the host may be a name
	WAN       bool
	Transport memberlist.NodeAwareTransport
	Keys      *Ring
	Book      *discovery.Book
	State     *fsm.State
	Log       hclog.Logger

	Self        func() Meta
	SelfChanged *wake.Broadcast // Self may return something else now
	Stirred     *wake.Broadcast // fired when a node comes or goes
	Resolve     func(ctx context.Context, address string) ([]string, error)
	Problem     func(key, text string) // an empty text withdraws it
	Conflict    func(address string)   // another process claims the id; must not block
}

// Meta is what gossip says of a node, in 512 bytes at most.
type Meta struct {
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
func parseMeta(b []byte) (Meta, error) {
	var m Meta
	if len(b) > memberlist.MetaMaxSize {
		return m, fmt.Errorf("gossip of %d bytes", len(b))
	}
	if err := json.Unmarshal(b, &m); err != nil {
		return m, fmt.Errorf("gossip: %w", err)
	}
	return m, discovery.CheckAddress(m.Address)
}

// Gossip is memberlist's delegate. It fills the address book with what it
// hears, and knows who seems to live.
type Gossip struct {
	cfg    Config
	list   *memberlist.Memberlist
	ctx    context.Context
	cancel context.CancelFunc

	address string // the ip:port that memberlist advertises
	since   time.Time
	sealed  sealed
	mu      sync.Mutex
	here    map[string]bool // the nodes seen so far; nil for those that are gone

	joins   sync.WaitGroup
	joining sync.Map // addresses with a join under way
}

// Start creates a memberlist that advertises an ip:port. Call Run, then Leave.
func Start(ctx context.Context, address string, cfg Config) (g *Gossip, err error) {
	g = &Gossip{cfg: cfg, address: address, since: time.Now(), here: map[string]bool{}}
	g.ctx, g.cancel = context.WithCancel(ctx)
	config := g.config()
	if config.Keyring, err = cfg.Keys.forGossip(); err == nil {
		g.list, err = memberlist.Create(config)
	}
	if err != nil {
		g.cancel()
		return nil, err
	}
	return g, nil
}

// Leave tells the others, for at most limit, and stops memberlist.
func (g *Gossip) Leave(limit time.Duration) error {
	g.cancel()
	g.joins.Wait()
	if err := g.list.Leave(limit); err != nil {
		g.cfg.Log.Debug("left gossip without notifying the other nodes", "error", err)
	}
	return g.list.Shutdown()
}

// Health returns the number of live nodes and memberlist's health score.
func (g *Gossip) Health() (alive, score int) { return g.list.NumMembers(), g.list.GetHealthScore() }

func (g *Gossip) config() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	if g.cfg.WAN {
		c = memberlist.DefaultWANConfig()
	}
	c.Name = g.cfg.ID
	c.Label = g.cfg.Group
	c.Transport = &transport{g.cfg.Transport, g.ctx}
	c.BindAddr, c.AdvertiseAddr = "0.0.0.0", ""
	if host, port, err := net.SplitHostPort(g.address); err == nil && net.ParseIP(host) != nil {
		c.AdvertiseAddr = host
		c.AdvertisePort, _ = strconv.Atoi(port)
		c.BindPort = c.AdvertisePort
	}
	c.DeadNodeReclaimTime = time.Nanosecond // a dead node may come back elsewhere
	c.Delegate, c.Events, c.Alive, c.Conflict = g, g, g, g
	c.Logger = log.New(gossipLog{g.cfg.Log, &g.sealed}, "", 0)
	c.DisableTcpPings = true
	c.EnableCompression = false // the peer port looks at what streams announce
	return c
}

// Run joins others until all members are seen, and passes on changes of our own.
// It returns when the context ends or the advertised name moves.
func (g *Gossip) Run() {
	ctx := g.ctx
	defer g.cfg.Problem("gossip secrets", "")
	told := string(g.NodeMeta(memberlist.MetaMaxSize))
	for ctx.Err() == nil && !g.moved() {
		poked, stirred := g.cfg.SelfChanged.Next(), g.cfg.Stirred.Next()
		problem := g.sealed.problem()
		g.cfg.Problem("gossip secrets", problem)
		if now := string(g.NodeMeta(memberlist.MetaMaxSize)); now != told {
			told = now
			// Without a limit it would wait for ever where nobody is left to hear it.
			if err := g.list.UpdateNode(discovery.MinInterval); err != nil && ctx.Err() == nil {
				g.cfg.Log.Debug("gossip update", "error", err)
			}
		}
		wait, retry := discovery.IdleInterval, discovery.MaxInterval*time.Duration(1+g.list.NumMembers()/20) // the others look for members too
		if missing := g.missing(); len(missing) > 0 {
			g.join(g.cfg.Book.Of(discovery.Sample(missing, joinsAtOnce)))
			wait, stirred = retry, nil
		}
		if problem != "" || g.address != g.cfg.Address && time.Since(g.since) < 2*discovery.IdleInterval { // DNS may be stale after a start
			wait = discovery.MaxInterval
		}
		select {
		case <-poked:
			wake.After(ctx, 2*discovery.MinInterval)
		case <-stirred: // a member may be missing now, perhaps wrongly
			wake.After(ctx, min(wait, retry), poked)
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
}

// moved reports whether the advertised name now stands for other addresses.
func (g *Gossip) moved() bool {
	addresses, err := g.cfg.Resolve(g.ctx, g.cfg.Address)
	return err == nil && !slices.Contains(addresses, g.address)
}

// joinsAtOnce is how many missing members a round contacts. Each one that answers
// tells of all the members that it knows.
const joinsAtOnce = 3

// missing returns the members that memberlist does not hold to be alive.
func (g *Gossip) missing() (ids []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, s := range g.cfg.State.View().Servers {
		if !g.here[s.ID] && s.ID != g.cfg.ID {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// join contacts each address on its own: memberlist would try them in turn and
// wait 10 s for each silent one.
func (g *Gossip) join(addresses []string) {
	for _, address := range addresses {
		if _, busy := g.joining.LoadOrStore(address, true); busy {
			continue
		}
		g.joins.Go(func() {
			defer g.joining.Delete(address)
			if resolved, err := g.cfg.Resolve(g.ctx, address); err == nil { // memberlist's own lookup cannot be cancelled
				_, _ = g.list.Join(resolved) // errors are in the log; tried again
			}
		})
	}
}

// NodeMeta is what others hear of us.
func (g *Gossip) NodeMeta(limit int) []byte {
	b, err := json.Marshal(g.cfg.Self())
	if err != nil || len(b) > limit {
		return nil
	}
	return b
}

// NotifyAlive refuses nodes of other clusters, and removed incarnations.
func (g *Gossip) NotifyAlive(peer *memberlist.Node) error {
	m, err := parseMeta(peer.Meta)
	if err != nil {
		return err
	}
	if peer.Name == g.cfg.ID && m.Address == g.cfg.Address {
		return nil // memberlist asks about this node too, and panics in Leave if it was refused
	}
	if m.Cluster != g.cfg.Group {
		return fmt.Errorf("node %s belongs to cluster %s", peer.Name, m.Cluster)
	}
	if known, ok := g.cfg.State.View().Member(peer.Name); ok && m.Incarnation < known.Incarnation {
		return fmt.Errorf("node %s is an incarnation that was removed", peer.Name)
	}
	return nil
}

// NotifyJoin takes the address of a node.
func (g *Gossip) NotifyJoin(peer *memberlist.Node) { g.NotifyUpdate(peer) }

// NotifyUpdate takes the address of a node.
func (g *Gossip) NotifyUpdate(peer *memberlist.Node) {
	if m, err := parseMeta(peer.Meta); err == nil && m.Cluster == g.cfg.Group {
		g.cfg.Book.Heard(peer.Name, m.Address)
	}
	g.note(peer.Name, true)
}

// NotifyLeave notes that a node is gone, which is advice only.
func (g *Gossip) NotifyLeave(peer *memberlist.Node) { g.note(peer.Name, false) }

func (g *Gossip) note(id string, alive bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if before, seen := g.here[id]; !seen || before != alive {
		g.cfg.Stirred.Fire()
	}
	g.here[id] = alive
}

// MeetTime is how long gossip may take to meet the nodes that live.
const MeetTime = 10 * time.Second

// Lives reports whether a node seems to be alive.
func (g *Gossip) Lives(id string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	alive, seen := g.here[id]
	return alive || !seen && time.Since(g.since) < MeetTime
}

// NotifyConflict looks whether another process has our id.
func (g *Gossip) NotifyConflict(existing, other *memberlist.Node) {
	if existing.Name != g.cfg.ID {
		return
	}
	if m, err := parseMeta(other.Meta); err == nil && m.Address != g.cfg.Address {
		g.cfg.Conflict(m.Address)
	}
}

// NotifyMsg, GetBroadcasts, LocalState and MergeRemoteState: nothing else travels by gossip.
func (g *Gossip) NotifyMsg([]byte)                {}
func (g *Gossip) GetBroadcasts(int, int) [][]byte { return nil }
func (g *Gossip) LocalState(bool) []byte          { return nil }
func (g *Gossip) MergeRemoteState([]byte, bool)   {}

// gossipLog turns memberlist's lines ("[WARN] memberlist: ...") into hclog's.
type gossipLog struct {
	log    hclog.Logger
	sealed *sealed
}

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

// transport gives one memberlist a shared transport. Its outgoing connections are closed when ctx is done, and its
// Shutdown leaves the shared transport open for the next memberlist.
type transport struct {
	memberlist.NodeAwareTransport
	ctx context.Context
}

func (*transport) Shutdown() error { return nil }

func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	conn, err := rpc.DialUntil(t.ctx.Done(), func() (net.Conn, error) {
		return t.NodeAwareTransport.DialAddressTimeout(a, timeout)
	})
	if err != nil {
		return nil, err
	}
	return rpc.CloseWith(t.ctx, conn), nil
}
