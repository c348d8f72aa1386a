package manager

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/transport/rmr/proto"
)

// ackQueue holds the acknowledged table versions that are not committed yet.
type ackQueue struct {
	mu      sync.Mutex
	waiting map[fsm.AppRef]uint64
	added   wake.Signal
}

func (a *ackQueue) add(name string, serial, version uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.waiting == nil {
		a.waiting = map[fsm.AppRef]uint64{}
	}
	ref := fsm.AppRef{Name: name, Serial: serial}
	a.waiting[ref] = max(a.waiting[ref], version)
	a.added.Notify()
}

func (a *ackQueue) pending() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.waiting) > 0
}

// withdraw resets the acknowledged version of a listen-only app to 0.
func (a *ackQueue) withdraw(name string, serial uint64) {
	a.mu.Lock()
	delete(a.waiting, fsm.AppRef{Name: name, Serial: serial})
	a.mu.Unlock()
	a.add(name, serial, 0)
}

const (
	ackInterval = 500 * time.Millisecond // how long acknowledgements are collected before a commit
	ackBatch    = 5000                   // maximum per commit
)

// commitAcks commits acknowledgements until ctx is done. A delay only postpones the removal of MEID tombstones.
func (m *Manager) commitAcks(ctx context.Context) {
	m.acks.added.Repeat(ctx.Done(), ackInterval, func(time.Time) bool {
		batch := m.acks.nextBatch(m.cfg.Cluster.View())
		if len(batch) == 0 || m.cfg.Cluster.LeaderID() == "" {
			return m.acks.pending()
		}
		if _, err := m.propose(ctx, 5*time.Second, fsm.AckApps{Acks: batch}, origin); err != nil {
			m.log.Debug("acknowledgements not committed, trying again", "error", err)
		}
		return true
	})
}

// nextBatch returns up to ackBatch uncommitted acknowledgements. It removes the committed and the obsolete ones from
// the queue.
func (a *ackQueue) nextBatch(v *fsm.View) []fsm.AppAck {
	a.mu.Lock()
	defer a.mu.Unlock()
	var batch []fsm.AppAck
	for ref, version := range a.waiting {
		app, known := v.App(ref.Name)
		switch {
		case known && app.Serial < ref.Serial: // the local replica is behind
		case !known || app.Serial != ref.Serial || app.Acked == version || version > 0 && app.Acked > version:
			delete(a.waiting, ref)
		case len(batch) < ackBatch:
			batch = append(batch, fsm.AppAck{Name: ref.Name, Serial: ref.Serial, Version: version})
		}
	}
	return batch
}

// handleAck passes an acknowledgement to the session that owns the connection. If the app opened a new connection to
// acknowledge, the message's source address identifies the session. If another node serves the app, that node is asked
// to resend, because the app may have applied a table that the serving node did not send.
func (m *Manager) handleAck(c *conn, msg *proto.Message) {
	c.mu.Lock()
	d, app := c.owner, c.app
	a := ack{proto.ParseAck(msg.Payload), c, ackSource{string(msg.Src), string(msg.SrcIP)}, c.hadOwner}
	c.settle(a.Ack)
	c.mu.Unlock()
	if d == nil && app == "" {
		app = appAt(m.cfg.Cluster.View(), a.source.name, a.source.ip)
	}
	if d == nil {
		d = m.driver(app)
	}
	if d != nil {
		select {
		case d.acks <- a:
		default:
		}
		return
	}
	m.requestResend(app)
}

// appAt returns the name of the newest app that has one of sources as a control address, or "".
func appAt(v *fsm.View, sources ...string) string {
	var newest fsm.App
	isSource := func(address string) bool { return slices.Contains(sources, address) }
	for _, a := range v.Apps {
		if a.Serial > newest.Serial && slices.ContainsFunc(a.Control, isSource) {
			newest = a
		}
	}
	return newest.Name
}

// resendTimeout is how long requestResend keeps trying.
const resendTimeout = time.Minute

// requestResend starts a background call that makes the node that serves app resend the full table. If a call for app
// is already in flight, one more call is made when that call returns.
func (m *Manager) requestResend(app string) {
	m.mu.Lock()
	_, inFlight := m.resending[app]
	if app == "" || m.closed || !inFlight && len(m.resending) >= m.cfg.Apps {
		m.mu.Unlock()
		return
	}
	m.resending[app] = inFlight
	m.mu.Unlock()
	if inFlight {
		return
	}
	started := m.spawn(func() {
		for more := true; more; more = m.finishResend(app) {
			m.callResend(app)
		}
	})
	if !started {
		m.finishResend(app)
	}
}

// finishResend records that a resend request has finished, and reports whether another one is due.
func (m *Manager) finishResend(app string) (more bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	more = m.resending[app] && m.ctx.Err() == nil
	if more {
		m.resending[app] = false
	} else {
		delete(m.resending, app)
	}
	return more
}

func (m *Manager) callResend(app string) {
	ctx, cancel := context.WithTimeout(m.ctx, resendTimeout)
	defer cancel()
	for ctx.Err() == nil {
		a, known := m.cfg.Cluster.View().App(app)
		if !known {
			return
		}
		if a.Node == m.node {
			_, _ = m.handleResend(ctx, m.node, []byte(app)) // a new session starts with a full table anyway
			return
		}
		limited, cancel := context.WithTimeout(ctx, 2*time.Second)
		_, err := m.cfg.Cluster.Call(limited, a.Node, resendMethod, []byte(app))
		cancel()
		wake.After(ctx, time.Second) // also after a success, to limit the rate of requests
		if err == nil {
			return
		}
	}
}

// handleResend handles resendMethod.
func (m *Manager) handleResend(_ context.Context, _ string, app []byte) ([]byte, error) {
	if len(app) > proto.MaxSource {
		return nil, fmt.Errorf("app name of %d bytes", len(app))
	}
	d := m.driver(string(app))
	if d == nil {
		return nil, fmt.Errorf("app %s is not served here", app)
	}
	d.overwritten.Notify()
	return nil, nil
}
