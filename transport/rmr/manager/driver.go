package manager

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
	"floe/transport/rmr/proto"
)

// driver is the goroutine that runs one session. It passes what arrives on its channels to the session as events, and
// performs the actions that the session returns. It blocks only on its own app's socket, so a slow app does not delay
// other apps.
type driver struct {
	m         *Manager
	session   *session
	status    atomic.Pointer[status] // published after each step
	published wake.Broadcast         // fires when status has changed
	// promptAcksNeeded is the value that status.promptAcks must reach before a caller waits for the app again.
	promptAcksNeeded atomic.Uint64
	waiters          atomic.Int32 // the callers that wait for the app now

	requests    chan *tableRequest // holds only the latest request
	acks        chan ack           // on overflow acknowledgements are dropped, as if the app had not sent them
	changed     wake.Signal        // the state or the lease has changed
	overwritten wake.Signal
	checked     chan event // the results of checkDrained, checkRead, checkRunning and searchNode
	done        chan struct{}

	dials  chan dialResult // nil unless a dial is in flight
	reg    registrationTask
	wakeAt time.Time
	exited bool
}

func newDriver(m *Manager, name string) *driver {
	d := &driver{
		m: m, session: &session{name: name, node: m.node, cfg: &m.cfg, cache: m.cache, lastSeen: time.Now()},
		requests: make(chan *tableRequest, 1), acks: make(chan ack, 16), done: make(chan struct{}),
		changed: wake.NewSignal(), overwritten: wake.NewSignal(), checked: make(chan event),
	}
	d.status.Store(&status{})
	return d
}

func (d *driver) run() {
	defer close(d.done)
	defer d.stop()
	timer := time.NewTimer(idleWait)
	defer timer.Stop()
	for ev := event(nil); ; ev = d.wait(timer.C) {
		d.m.turns.pass()
		if ev != nil {
			d.step(ev)
		}
		if d.m.ctx.Err() != nil {
			return
		}
		d.step(reconcile{})
		if d.exited {
			return
		}
		var t tick
		if d.session.state == stateAwaitingAck {
			t.queued, t.sinceTCPAck = d.session.conn.queued()
		}
		d.wakeAt = time.Now().Add(idleWait)
		d.step(t)
		timer.Reset(time.Until(d.wakeAt))
	}
}

// wait blocks until a channel or the timer is ready. It returns the event that the channel delivered, or nil.
func (d *driver) wait(timer <-chan time.Time) event {
	var closed <-chan struct{}
	if c := d.session.conn; c != nil {
		closed = c.done
	}
	select {
	case r := <-d.requests:
		return r
	case a := <-d.acks:
		return a
	case <-closed:
		return connLost{closedByPeer: d.session.conn.peerClosed}
	case r := <-d.dials:
		d.dials = nil
		return r
	case <-d.reg.stored:
		return registrationStored{}
	case serial := <-d.reg.committed:
		return registrationCommitted{serial}
	case <-d.overwritten:
		return overwritten{}
	case result := <-d.checked:
		return result
	case <-d.changed:
	case <-timer:
	case <-d.m.ctx.Done():
	}
	return nil
}

// stop ends the session. At shutdown it leaves the connection to the manager, so that a table in flight can complete.
func (d *driver) stop() {
	d.reg.stop()
	if d.dials != nil {
		if r := <-d.dials; r.err == nil {
			r.conn.close()
		}
	}
	if d.m.ctx.Err() == nil {
		d.step(stopping{})
	}
}

func (d *driver) step(ev event) {
	actions := d.session.step(d.inputs(), ev)
	if d.session.status != *d.status.Load() {
		d.status.Store(new(d.session.status))
		d.published.Fire()
	}
	for _, a := range actions {
		d.perform(a)
	}
}

func (d *driver) inputs() *inputs {
	m, s := d.m, d.session
	// Load the index before the snapshot, so that the snapshot is at least as new as the index. Load the lease before the
	// view, or a renewal in between would make the view look outdated, and nothing would wake the session again.
	lease, snapshotIndex := m.lease.state(), m.snapshotIndex.Load()
	in := &inputs{
		now: time.Now(), view: m.cfg.Cluster.View(), snapshot: m.snapshot.Load(), book: m.addresses.Load(),
		leaseLeft: lease.left, lastStored: m.storedAt.Load(), connClosed: s.conn != nil && s.conn.closed(),
	}
	in.app, in.known = in.view.App(s.name)
	in.awaited, in.promptNeeded = d.waiters.Load() > 0, d.promptAcksNeeded.Load()
	in.presentSince = m.cfg.Presence.Since()
	in.standby = m.inStandby()
	in.undeployed = len(in.app.Vacated) > 0 && m.wasUndeployed(in.view, in.app)
	in.covered = lease.covers(in.view.Index, snapshotIndex)
	return in
}

func (d *driver) perform(a action) {
	m, name := d.m, d.session.name
	switch a := a.(type) {
	case setTimer:
		if a.at.Before(d.wakeAt) {
			d.wakeAt = a.at
		}
	case exit:
		d.exited = m.removeSession(d)
	case dialApp:
		dials := make(chan dialResult, 1)
		if started := m.spawn(func() { dials <- m.dial(m.ctx, a.address) }); started {
			d.dials = dials
		}
	case searchNode:
		m.spawn(func() { d.search(a.app) })
	case checkDrained:
		d.check(a.conn, drained(a), func(ctx context.Context) bool { return m.hasDrained(ctx, a.conn.remote) })
	case checkRead:
		d.check(a.conn, tableRead{a.conn, a.table}, func(ctx context.Context) bool { return m.hasRead(ctx, a) })
	case attachConn:
		a.conn.setOwner(d)
		if a.startReader {
			m.addConn(a.conn)
		}
	case releaseConn:
		a.conn.release()
	case yieldConn:
		if posted := m.post(a.replica, &tableRequest{a.conn, a.control}); !posted {
			a.conn.release()
		}
	case setUserTimeout:
		a.conn.setUserTimeout(a.timeout)
	case writeTable:
		d.step(d.write(a))
	case checkRunning:
		m.spawn(func() { d.checkRunning(a.conn) })
	case writeQuery:
		d.query(a)
	case startRegistration:
		d.reg.stop()
		d.reg = m.startRegistration(a.pending, a.conn)
	case cancelRegistration:
		d.reg.stop()
	case commitAck:
		m.acks.add(name, a.serial, a.version)
	case withdrawAck:
		m.acks.withdraw(name, a.serial)
	case establishRoutes:
		m.provisionalSent.Notify()
	case forgetApp:
		m.spawn(func() { m.forget(name, a.op, a.presentSince) })
	case vacateApp:
		m.ended.add(a.ref)
	case requestResend:
		m.requestResend(a.app)
	case handOver:
		m.spawn(func() { m.handOver(a.app, a.to) })
	case reportTimeout:
		m.counters.unanswered.Add(1)
	case reportRefusal:
		m.counters.refusals.Add(1)
		m.warnings.WarnOf(name, "app refused a table", "app", name, "what", a.what, "answer", a.text)
	case reportLostTombstones:
		m.log.Warn(deletedMEIDsHint, "app", name)
	case reportMove:
		m.warnings.WarnOf(name, "app requests from another address: its earlier process is served if floe can reach it",
			"app", name, "peer", a.request.conn.remote, "address", a.request.control, "before", a.before)
	}
}

func (d *driver) write(w writeTable) writeResult {
	left := func() time.Duration { return idleWait }
	if w.stopAtExpiry {
		left = d.m.lease.left
	}
	cancelTable := w.conn.beginTable(w.id)
	for i, text := range w.texts {
		err := errExpiredUnsent
		if w.requested || d.session.mayPush(d.inputs()) {
			err = d.writeMessage(w, text, left)
		}
		if i == 0 && !w.requested && errors.Is(err, errExpiredUnsent) {
			cancelTable()
			return writeResult{err: errNotAllowed} // the connection is intact, and may yet get an acknowledgement
		}
		if err != nil {
			w.conn.abort() // no table may follow an incomplete one, not even for a repeated request
			return writeResult{i, err}
		}
	}
	if len(w.texts) == 1 {
		w.conn.allowDelayedAck()
	}
	d.m.counters.pushes.Add(1)
	return writeResult{written: len(w.texts)}
}

func (d *driver) writeMessage(w writeTable, text []byte, left func() time.Duration) error {
	msg := proto.Message{Type: proto.TypeTable, SubID: proto.NoSubID, Payload: text}
	copy(msg.XID[:], w.id)
	head, err := proto.AppendHead(nil, &msg)
	if err != nil {
		return err
	}
	return w.conn.write(head, text, scaledBySize(d.m.cfg.WriteTimeout, len(text)), left)
}
