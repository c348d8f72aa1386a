package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/scripts/rmrapp"
	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/transport/rmr/proto"
)

// Apps runs RMR applications on each node's host: a sender that requests its table from that node, a listener that only
// receives tables, and sinks for table sides A and B and for MEIDs. Some behave like librmr before 4.4.3.
type Apps struct {
	Log *history.Log
	// Messages records each message that was sent or received.
	Messages *history.Log
	Nodes    []Node
	Seed     uint64
	// Routes and MEIDs select the kinds of message to send.
	Routes, MEIDs bool

	senders   []*rmrapp.App
	listeners []*rmrapp.App
	sinks     map[string][]*rmrapp.App // by side; "M" for MEIDs
	sides     check.Sinks
	number    atomic.Uint64

	mu sync.Mutex
	// newestProbe holds, by node, the send time of the newest probe that has reached its owner.
	newestProbe map[string]int64
}

// sendPace is the minimum interval between a sender's messages of each kind.
const sendPace = 150 * time.Millisecond

// Start starts the applications. The nodes must be running.
func (a *Apps) Start() error {
	a.sinks, a.sides = map[string][]*rmrapp.App{}, check.Sinks{}
	for i, n := range a.Nodes {
		for _, side := range []string{"A", "B", "M"} {
			sink, err := rmrapp.Start(a.config(n,
				func(_ *rmrapp.App, r *rmrapp.Received) { a.arrived(n, side, &r.Message) }))
			if err != nil {
				return fmt.Errorf("sink on %s: %w", n.Name, err)
			}
			a.sinks[side] = append(a.sinks[side], sink)
			a.sides[sink.ID()] = side
		}
		c := a.config(n, nil)
		c.RouteManager, c.Every, c.NoDeltaAck = n.RTG, time.Second, i%3 == 1
		sender, err := rmrapp.Start(c)
		if err != nil {
			return fmt.Errorf("sender on %s: %w", n.Name, err)
		}
		a.senders = append(a.senders, sender)
	}
	return a.startListeners()
}

func (a *Apps) startListeners() error {
	for i, n := range a.Nodes {
		c := a.config(n, nil)
		c.NoDeltaAck = i%3 == 2
		listener, err := rmrapp.Start(c)
		if err != nil {
			return fmt.Errorf("listener on %s: %w", n.Name, err)
		}
		a.listeners = append(a.listeners, listener)
	}
	c := newClient(a.Nodes[0])
	defer c.Close()
	_, err := c.AddListeners(uncancelled, a.Listeners())
	return err
}

func (a *Apps) config(n Node, handle func(*rmrapp.App, *rmrapp.Received)) rmrapp.Config {
	address := net.JoinHostPort(n.Local, "0")
	return rmrapp.Config{Listen: address, Control: address, Within: n.Within, Handle: handle}
}

// Sinks maps endpoints to sides.
func (a *Apps) Sinks() check.Sinks { return a.sides }

func (a *Apps) endpoints(side string) []string {
	var out []string
	for _, s := range a.sinks[side] {
		out = append(out, s.ID())
	}
	return out
}

// owners returns the endpoints that own MEIDs.
func (a *Apps) owners() []string { return a.endpoints("M") }

// Run sends until ctx is done.
func (a *Apps) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for i, n := range a.Nodes {
		for j, kind := range []struct {
			via     string
			enabled bool
			message func(*rand.Rand) proto.Message
		}{
			{check.ByTable, a.Routes, routed},
			{check.ByNode, a.Routes, routed},
			{check.ByNode, a.MEIDs, toOwner},
		} {
			if kind.enabled {
				r := stream(a.Seed, 6000+3*i+j)
				all.Go(func() {
					pace(ctx, slowed(sendPace, a.Nodes), func() { a.send(ctx, n, a.senders[i], kind.via, kind.message(r)) })
				})
			}
		}
	}
}

func routed(r *rand.Rand) proto.Message {
	return proto.Message{Type: int32(check.FirstRoute + r.IntN(check.RouteCount)), SubID: proto.NoSubID}
}

func toOwner(r *rand.Rand) proto.Message {
	return proto.Message{Type: check.ByMEID, SubID: proto.NoSubID, MEID: []byte(movedMEID(r.IntN(movedMEIDs)))}
}

// send routes a message by the sender's own table, or sends it to the node for forwarding.
func (a *Apps) send(ctx context.Context, n Node, from *rmrapp.App, via string, m proto.Message) {
	if via == check.ByTable && !from.Ready() {
		return
	}
	s := check.Message{Number: a.number.Add(1), Sent: true, Via: via, Node: n.Name, Type: m.Type, MEID: string(m.MEID),
		Time: a.Messages.Now()}
	m.Payload, _ = json.Marshal(s) // cannot fail
	a.Messages.Write(s)
	if via == check.ByTable {
		from.Send(ctx, m) // a failed send counts as a lost message
		return
	}
	_ = from.SendTo(ctx, n.RMR, m)
}

// arrived records a message that a sink received.
func (a *Apps) arrived(n Node, side string, m *proto.Message) {
	now := a.Messages.Now()
	var got check.Message
	if err := json.Unmarshal(m.Payload, &got); err != nil {
		got = check.Message{} // the check reports this as a message that was never sent
	}
	got.SentAt = got.Time
	got.Sent, got.Side, got.Sink, got.Time = false, side, n.Name, now
	a.Messages.Write(got)
	a.noteProbe(got)
}

// SinkNodes maps the endpoints of MEID sinks to their nodes.
func (a *Apps) SinkNodes() map[string]string {
	out := map[string]string{}
	for i, s := range a.sinks["M"] {
		out[s.ID()] = a.Nodes[i].Name
	}
	return out
}

// Finish waits until every sender and listener has the table whose hash is last, or until ctx is done. It then
// records each application's table and update history. If last is empty, because the final read failed, the
// applications only have to agree with each other.
func (a *Apps) Finish(ctx context.Context, last string) {
	for i, s := range slices.Concat(a.senders, a.listeners) {
		i %= len(a.Nodes)
		p := a.Log.Invoke("app-"+a.Nodes[i].Name, a.Nodes[i].Name, "app", s.ID(), nil)
		p.OK(a.await(ctx, s, last))
		for _, e := range s.History() {
			if e.Applied {
				v := &history.Value{Session: uint64(e.Incarnation)}
				_, _ = fmt.Sscanf(e.ID, "%d.", &v.Version) // the check reports a version that stays 0
				a.Log.Invoke("given-"+a.Nodes[i].Name, a.Nodes[i].Name, "given", s.ID(), nil).OK(v)
			}
		}
		for _, f := range s.Faults() {
			a.Log.Note("app", a.Nodes[i].Name, f.String(), nil)
		}
	}
	a.restartMuteListeners()
}

// restartMuteListeners follows the advice of floe routes apps. After a failed acknowledgement, the RMR library sends no
// more, so floe rightly reports that it has none. That report must end with the restart.
func (a *Apps) restartMuteListeners() {
	for i, l := range a.listeners {
		if !l.Mute() {
			continue
		}
		a.Log.Note("mute", a.Nodes[i].Name, "restarting "+l.ControlAddress(), nil)
		if err := l.Restart(); err != nil {
			a.Log.Note("mute", a.Nodes[i].Name, "not restarted: "+err.Error(), nil)
		}
	}
}

// await polls an application's table until it matches both last and the senders' tables.
func (a *Apps) await(ctx context.Context, s *rmrapp.App, last string) *history.Value {
	for {
		v := a.currentTable(s)
		same := (last == "" || v.Text == last) &&
			!slices.ContainsFunc(a.senders, func(o *rmrapp.App) bool { return a.currentTable(o).Text != v.Text })
		if same || ctx.Err() != nil {
			return v
		}
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// currentTable returns the table that an application routes by.
func (a *Apps) currentTable(s *rmrapp.App) *history.Value {
	text, err := s.Text()
	if err != nil {
		return &history.Value{Mixed: err.Error()}
	}
	lines, owners := check.TableLines(text)
	v := &history.Value{Text: check.HashRoutes(lines, owners), Owners: owners}
	v.Table, v.Mixed = a.sides.ReadTable(lines)
	return v
}

// Listeners returns the addresses that Start registers with the cluster.
func (a *Apps) Listeners() (addresses []string) {
	for _, l := range a.listeners {
		addresses = append(addresses, l.ControlAddress())
	}
	return addresses
}

// Close stops the applications.
func (a *Apps) Close() {
	for _, s := range slices.Concat(a.senders, a.listeners) {
		s.Close()
	}
	for _, all := range a.sinks {
		for _, s := range all {
			s.Close()
		}
	}
}
