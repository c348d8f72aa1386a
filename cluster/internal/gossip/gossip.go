// Package gossip runs memberlist and manages its encryption keys. Gossip is advisory: it supplies addresses and
// liveness, and never changes the membership. Start reading at [Start].
package gossip

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"maps"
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

// Config connects gossip to its node.
type Config struct {
	ID, Cluster string
	Address     string // as advertised; the host may be a name
	WAN         bool
	Transport   memberlist.NodeAwareTransport
	Keys        *Ring
	Book        *discovery.Book
	State       *fsm.State
	Log         hclog.Logger

	Self            func() Meta
	SelfChanged     *wake.Broadcast // fires when the result of Self may have changed
	LivenessChanged *wake.Broadcast // fired when a node appears or disappears
	Resolve         func(ctx context.Context, address string) ([]string, error)
	Problem         func(key, text string) // an empty text clears the problem
	Conflict        func(address string)   // called if another process claims the id; must not block
}

// Meta is the metadata that a node gossips about itself, in at most 512 bytes.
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

func parseMeta(b []byte) (Meta, error) {
	var m Meta
	if len(b) > memberlist.MetaMaxSize {
		return m, fmt.Errorf("gossip metadata is too large: %d bytes", len(b))
	}
	if err := json.Unmarshal(b, &m); err != nil {
		return m, fmt.Errorf("decode gossip metadata: %w", err)
	}
	return m, discovery.CheckAddress(m.Address)
}

// Gossip is memberlist's delegate. It fills the address book and tracks which nodes seem to be alive.
type Gossip struct {
	cfg    Config
	list   *memberlist.Memberlist
	ctx    context.Context
	cancel context.CancelFunc

	address    string // the ip:port that memberlist advertises
	since      time.Time
	mismatches keyMismatches
	mu         sync.Mutex
	alive      map[string]bool // whether a node is alive; dead ones are dropped after MeetTime

	joins   sync.WaitGroup
	joining sync.Map // addresses with a join in flight
}

// Start creates a memberlist that advertises an ip:port. Call Run, then Leave.
func Start(ctx context.Context, address string, cfg Config) (g *Gossip, err error) {
	g = &Gossip{cfg: cfg, address: address, since: time.Now(), alive: map[string]bool{}}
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

// Leave notifies the other nodes, for at most limit, and stops memberlist.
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
	c.Label = g.cfg.Cluster
	c.Transport = &transport{g.cfg.Transport, g.ctx}
	c.BindAddr, c.AdvertiseAddr = "0.0.0.0", ""
	if host, port, err := net.SplitHostPort(g.address); err == nil && net.ParseIP(host) != nil {
		c.AdvertiseAddr = host
		c.AdvertisePort, _ = strconv.Atoi(port)
		c.BindPort = c.AdvertisePort
	}
	c.DeadNodeReclaimTime = time.Nanosecond // a dead node may return at another address
	c.Delegate, c.Events, c.Alive, c.Conflict = g, g, g, g
	c.Logger = log.New(gossipLog{g.cfg.Log, &g.mismatches}, "", 0)
	c.DisableTcpPings = true
	c.EnableCompression = false // the peer port checks message sizes, which compression would hide
	return c
}

// Run contacts members that gossip has lost, and publishes changes of this node's metadata. It returns when the context
// is done, or when this node's advertised host name resolves to a different address.
func (g *Gossip) Run() {
	ctx := g.ctx
	defer g.cfg.Problem("gossip secrets", "")
	published := string(g.NodeMeta(memberlist.MetaMaxSize))
	for ctx.Err() == nil && !g.moved() {
		selfChanged, liveness := g.cfg.SelfChanged.Next(), g.cfg.LivenessChanged.Next()
		problem := g.mismatches.problem()
		g.cfg.Problem("gossip secrets", problem)
		if now := string(g.NodeMeta(memberlist.MetaMaxSize)); now != published {
			published = now
			// Without a timeout, UpdateNode would block forever if no other node is left.
			if err := g.list.UpdateNode(discovery.MinInterval); err != nil && ctx.Err() == nil {
				g.cfg.Log.Debug("cannot publish gossip metadata", "error", err)
			}
		}
		// Larger clusters retry less often, because the other nodes search too.
		wait, retry := discovery.IdleInterval, discovery.MaxInterval*time.Duration(1+g.list.NumMembers()/20)
		if missing := g.missing(); len(missing) > 0 {
			g.join(g.cfg.Book.Of(discovery.Sample(missing, joinsAtOnce)))
			wait, liveness = retry, nil
		}
		// DNS may be stale shortly after a start, so check an advertised name more often then.
		if problem != "" || g.address != g.cfg.Address && time.Since(g.since) < 2*discovery.IdleInterval {
			wait = discovery.MaxInterval
		}
		select {
		case <-selfChanged:
			wake.After(ctx, 2*discovery.MinInterval)
		case <-liveness: // a member may have been declared dead, perhaps wrongly
			wake.After(ctx, min(wait, retry), selfChanged)
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
}

// moved reports whether the advertised name no longer resolves to memberlist's address.
func (g *Gossip) moved() bool {
	addresses, err := g.cfg.Resolve(g.ctx, g.cfg.Address)
	return err == nil && !slices.Contains(addresses, g.address)
}

// joinsAtOnce is how many missing members are contacted per round. A few suffice, because each member that responds
// reports all the members that it knows.
const joinsAtOnce = 3

// missing returns the members that memberlist does not consider alive.
func (g *Gossip) missing() (ids []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, s := range g.cfg.State.View().Servers {
		if !g.alive[s.ID] && s.ID != g.cfg.ID {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// join contacts the addresses concurrently. memberlist would try them in turn and wait 10 s for each unresponsive one.
func (g *Gossip) join(addresses []string) {
	for _, address := range addresses {
		if _, busy := g.joining.LoadOrStore(address, true); busy {
			continue
		}
		g.joins.Go(func() {
			defer g.joining.Delete(address)
			// Resolve the name here, because memberlist's own lookup cannot be cancelled.
			if resolved, err := g.cfg.Resolve(g.ctx, address); err == nil {
				_, _ = g.list.Join(resolved) // memberlist logs errors, and the next round retries
			}
		})
	}
}

// NodeMeta returns this node's encoded Meta.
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
		return nil // memberlist also passes the local node, and panics in Leave if that was refused
	}
	if m.Cluster != g.cfg.Cluster {
		return fmt.Errorf("node %s belongs to cluster %s", peer.Name, m.Cluster)
	}
	if known, ok := g.cfg.State.View().Member(peer.Name); ok && m.Incarnation < known.Incarnation {
		return fmt.Errorf("node %s is an incarnation that was removed", peer.Name)
	}
	return nil
}

// NotifyJoin records a node and its address.
func (g *Gossip) NotifyJoin(peer *memberlist.Node) { g.NotifyUpdate(peer) }

// NotifyUpdate records a node and its address.
func (g *Gossip) NotifyUpdate(peer *memberlist.Node) {
	if m, err := parseMeta(peer.Meta); err == nil && m.Cluster == g.cfg.Cluster {
		g.cfg.Book.Heard(peer.Name, m.Address)
	}
	g.setAlive(peer.Name, true)
}

// NotifyLeave records that a node seems to be down.
func (g *Gossip) NotifyLeave(peer *memberlist.Node) { g.setAlive(peer.Name, false) }

func (g *Gossip) setAlive(id string, alive bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if before, seen := g.alive[id]; !seen || before != alive {
		g.cfg.LivenessChanged.Fire()
	}
	g.alive[id] = alive
	if time.Since(g.since) >= MeetTime { // from then on, an unknown node counts as dead too
		maps.DeleteFunc(g.alive, func(_ string, alive bool) bool { return !alive })
	}
}

// MeetTime is how long after its start gossip may take to find the live nodes.
const MeetTime = 10 * time.Second

// Alive reports whether a node seems to be alive.
func (g *Gossip) Alive(id string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	alive, seen := g.alive[id]
	return alive || !seen && time.Since(g.since) < MeetTime
}

// NotifyConflict reports another process that claims this node's id.
func (g *Gossip) NotifyConflict(existing, other *memberlist.Node) {
	if existing.Name != g.cfg.ID {
		return
	}
	if m, err := parseMeta(other.Meta); err == nil && m.Address != g.cfg.Address {
		g.cfg.Conflict(m.Address)
	}
}

// floe gossips nothing but Meta, so the remaining methods of memberlist.Delegate are empty.
func (g *Gossip) NotifyMsg([]byte)                {}
func (g *Gossip) GetBroadcasts(int, int) [][]byte { return nil }
func (g *Gossip) LocalState(bool) []byte          { return nil }
func (g *Gossip) MergeRemoteState([]byte, bool)   {}

// gossipLog turns memberlist's lines ("[WARN] memberlist: ...") into hclog's.
type gossipLog struct {
	log        hclog.Logger
	mismatches *keyMismatches
}

// Write logs one line at debug level, because gossip is advisory. Only a key mismatch needs an operator's attention.
func (g gossipLog) Write(line []byte) (int, error) {
	if from, ok := parseMismatch(string(line)); ok {
		g.mismatches.record(g.log, from)
	}
	if g.log.IsDebug() {
		g.log.Debug(string(line))
	}
	return len(line), nil
}

// transport lets successive memberlist instances use the node's one gossip transport. Its outgoing connections are
// closed when ctx is done, and its Shutdown leaves the underlying transport open for the next instance.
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
