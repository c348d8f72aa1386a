package manager

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/transport/rmr/proto"
)

// harness runs a session without a driver, sockets or a clock. Its methods change the inputs of the next step.
type harness struct {
	*session
	in    inputs
	group *fakeNode
}

func (h *harness) expireLease() { h.in.leaseLeft, h.in.covered = 0, false }
func (h *harness) newSnapshot() { h.in.snapshot = new(*h.in.snapshot) } // a change that does not affect the app
func (h *harness) confirm()     { h.conn.confirm() }
func (h *harness) overwrite()   { h.apply(overwritten{}) }
func (h *harness) store()       { h.apply(registrationStored{}) }

// verdict is an event that makes the app respond with "OK" or "ERR" to the table in flight.
type verdict string

// apply steps the session, and returns the types of its actions other than timeouts and timers.
func (h *harness) apply(ev event) string {
	if v, ok := ev.(verdict); ok {
		ev = ack{Ack: proto.ParseAck(fmt.Appendf(nil, "%s %s \n", v, h.inflight.id)), conn: h.conn}
	}
	var types []string
	for _, a := range h.step(&h.in, ev) {
		if name := strings.TrimPrefix(fmt.Sprintf("%T", a), "manager."); !strings.HasPrefix(name, "set") {
			types = append(types, name)
		}
	}
	return strings.Join(types, " ")
}

func dialed(remote string) dialResult {
	return dialResult{address: remote, conn: &conn{connState: connState{address: remote, remote: remote}}}
}

func newRequest(control ...string) *tableRequest {
	return &tableRequest{&conn{connState: connState{accepted: true}}, control}
}

// sessionIn returns a session that has taken over an app, and has followed the usual path up to state.
func sessionIn(t *testing.T, state sessionState) *harness {
	g := newFakeNode(t)
	g.load(t, "mse|100|-1|a:1")
	g.must(t, fsm.RegisterApp{Name: "app:1", Node: "n1", Control: []string{"x:2", "y:2"}})
	v := g.View()
	h := &harness{
		&session{name: "app:1", node: "n1", cfg: new(Config{}.withDefaults()), cache: newContentCache("n1", 0)},
		inputs{
			now: time.Unix(1, 0), view: v, app: v.Apps[0], known: true, snapshot: newSnapshot(nil, v, "n1"),
			book: &addressBook{}, leaseLeft: time.Minute, covered: true,
		},
		g,
	}
	for _, ev := range []event{reconcile{}, dialed("x:2"), tick{}, writeResult{}, verdict("OK"), newRequest("x:2", "y:2")} {
		h.apply(ev)
		if _, connected := ev.(dialResult); connected {
			h.apply(runningResult{h.conn, true})
			h.apply(tick{})
			h.apply(ack{conn: h.conn}) // the answer to the query
		}
		if h.state == state {
			return h
		}
	}
	t.Fatalf("the usual path does not reach state %d", state)
	return nil
}

func TestSessionTransitions(t *testing.T) {
	type H = *harness
	const overdue = time.Minute
	failure, queued := errors.New("failure"), tick{queued: true}
	timedOut := func(h H) { h.markAckOverdue(&h.in) }
	awaited := func(h H) { h.in.awaited = true }
	checking := func(h H) { awaited(h); h.apply(tick{}) }
	read := func(h H) { checking(h); h.apply(tableRead{h.conn, h.inflight}) }
	replaced := func(h H) { h.conn.missedAck = true; h.apply(dialed("y:2")) }
	knownOnly := func(h H) { h.cfg.KnownOnly = true }
	moved := func(h H) { h.in.app.Node, h.in.app.Serial = "n2", 99 }
	for from, tests := range map[sessionState][]struct {
		name    string
		prepare func(H)
		elapsed time.Duration
		event   event
		want    sessionState
		actions string
	}{
		stateDisconnected: {
			{"dials", nil, 0, tick{}, stateDisconnected, "dialApp"},
			{"does not dial without a lease", H.expireLease, 0, tick{}, stateDisconnected, ""},
			{"forgets an unknown app", knownOnly, 0, tick{}, stateDisconnected, "forgetApp"},
			{"dials a listener", func(h H) { knownOnly(h); h.in.view.Listeners = h.control }, 0, tick{}, stateDisconnected, "dialApp"},
			{"dials a listen-only app", func(h H) { knownOnly(h); h.listenOnly = true }, 0, tick{}, stateDisconnected, "dialApp"},
			{"dial fails", nil, 0, dialResult{err: failure}, stateDisconnected, ""},
			{"dial succeeds", nil, 0, dialed("x:2"), stateStale, "attachConn"},
			{"app requests", nil, 0, newRequest("x:2", "y:2"), stateRequested, "attachConn startRegistration"},
			{"app expires", nil, 24 * time.Hour, tick{}, stateDisconnected, "forgetApp dialApp"},
			{"app is reassigned", moved, 0, reconcile{}, stateDisconnected, "exit"},
		},
		stateRequested: {
			{"waits for the registration", nil, 0, tick{}, stateRequested, ""},
			{"responds once it is stored", H.store, 0, tick{}, stateSending, "writeTable"},
			{"responds without disk or lease", H.expireLease, responseWait, tick{}, stateSending, "writeTable"},
			{"registration commits", nil, 0, registrationCommitted{9}, stateRequested, "cancelRegistration"},
			{"app registers elsewhere", moved, 0, reconcile{}, stateRequested, "cancelRegistration exit"},
			{"connection is lost", nil, 0, connLost{}, stateDisconnected, "releaseConn cancelRegistration"},
		},
		stateStale: {
			{"pushes", nil, 0, tick{}, stateSending, "writeTable"},
			{"does not push without a lease", H.expireLease, 0, tick{}, stateStale, ""},
			{"process is replaced", func(h H) { h.in.app.Serial++ }, 0, reconcile{}, stateDisconnected, "releaseConn"},
		},
		stateSending: {
			{"write succeeds", nil, 0, writeResult{written: 1}, stateAwaitingAck, ""},
			{"write is not allowed", nil, 0, writeResult{err: errNotAllowed}, stateStale, ""},
			{"write fails", nil, 0, writeResult{err: failure}, stateDisconnected, "releaseConn"},
		},
		stateAwaitingAck: {
			{"app accepts", nil, 0, verdict("OK"), stateSynced, "commitAck"},
			{"app refuses", nil, 0, verdict("ERR"), stateStale, "reportRefusal"},
			{"app accepts an overwritten table", H.overwrite, 0, verdict("OK"), stateStale, ""},
			{"app accepts another table", nil, 0, ack{}, stateAwaitingAck, ""},
			{"timeout repeats the table", H.confirm, overdue, tick{}, stateSending, "reportTimeout writeTable"},
			{"timeout tries another address", func(h H) { h.dialer.next = 1 }, overdue, tick{}, stateStale, "reportTimeout dialApp"},
			{"app is not reading", H.confirm, overdue, queued, stateAwaitingAck, ""},
			{"host is dead", H.confirm, overdue, tick{true, overdue}, stateDisconnected, "releaseConn dialApp"},
			{"unconfirmed peer is not reading", nil, overdue, queued, stateDisconnected, "reportTimeout releaseConn dialApp"},
			{"lease expires before delivery", H.expireLease, time.Second, queued, stateDisconnected, "releaseConn"},
			{"lease expires after delivery", H.expireLease, readTime / 2, tick{}, stateAwaitingAck, ""},
			{"newer table waits for the read", H.newSnapshot, readTime / 2, tick{}, stateAwaitingAck, ""},
			{"newer table does not wait for the ack", H.newSnapshot, readTime, tick{}, stateSending, "writeTable"},
			{"silent peer may be paused", nil, readTime, tick{}, stateAwaitingAck, "checkDrained"},
			{"confirmed peer has no older table", H.confirm, readTime, tick{}, stateAwaitingAck, ""},
			{"caller waits for a silent peer", awaited, 0, tick{}, stateAwaitingAck, "checkRead"},
			{"caller waits for delivery first", awaited, 0, queued, stateAwaitingAck, ""},
			{"one check at a time", checking, 0, tick{}, stateAwaitingAck, ""},
			{"one check per table", read, 0, tick{}, stateAwaitingAck, ""},
			{"newer table follows the read", func(h H) { read(h); h.newSnapshot() }, 0, tick{}, stateSending, "writeTable"},
			{"repair does not wait for the ack", func(h H) { h.conn.confirmed = true; h.overwrite() }, readTime, tick{}, stateSending, "writeTable"},
			{"newer table waits for a confirmed peer", func(h H) { h.confirm(); h.newSnapshot() }, readTime, tick{}, stateAwaitingAck, ""},
			{"newer table waits for delivery", func(h H) { read(h); h.newSnapshot() }, 0, queued, stateAwaitingAck, ""},
			{"TCP's acknowledgement may be delayed", H.expireLease, 0, queued, stateAwaitingAck, ""},
			{"receipt is for an older table", func(h H) { checking(h); h.apply(tableRead{h.conn, &push{}}) }, 0, tick{}, stateAwaitingAck, "checkRead"},
			{"peer is known to be mute", func(h H) { awaited(h); h.confirm(); h.status.read = 1 }, 0, tick{}, stateAwaitingAck, "checkRead"},
			{"peer responds after all", func(h H) { awaited(h); h.status.read = 1; h.apply(ack{conn: h.conn}) }, 0, tick{}, stateAwaitingAck, ""},
			{"late table may have muted the peer", func(h H) { awaited(h); h.confirm() }, promptAck, tick{}, stateAwaitingAck, "checkRead"},
			{"sealed table is stuck", func(h H) { h.inflight.trailerDue = true }, overdue, queued, stateDisconnected, "reportTimeout releaseConn dialApp"},
			{"other address waits for the read", replaced, delayedAck, tick{}, stateStale, ""},
			{"but not for a running peer", func(h H) { read(h); replaced(h) }, delayedAck, tick{}, stateSending, "writeTable"},
			{"other address replaces a suspect", timedOut, 0, dialed("y:2"), stateStale, "releaseConn attachConn"},
		},
		stateSynced: {
			{"repeats the table after a takeover", nil, overdue, tick{}, stateSending, "writeTable"},
			{"is idle", func(h H) { h.progress.resendAt = nil }, overdue, tick{}, stateSynced, ""},
			{"change does not affect the app", H.newSnapshot, 0, tick{}, stateSynced, "commitAck"},
			{"other node has pushed", nil, 0, overwritten{}, stateStale, ""},
			{"ack on an old connection", nil, 0, ack{conn: &conn{}, carriedTables: true}, stateStale, ""},
			{"second connection is surplus", nil, 0, dialed("y:2"), stateSynced, "releaseConn"},
			{"connection is lost", nil, 0, connLost{}, stateDisconnected, "releaseConn"},
			{"replica requests", nil, 0, newRequest("z:2"), stateRequested, "yieldConn reportMove attachConn startRegistration"},
			{"app has requested elsewhere", moved, 0, stopping{}, stateDisconnected, "releaseConn requestResend"},
		},
	} {
		for _, test := range tests {
			h := sessionIn(t, from)
			if test.prepare != nil {
				test.prepare(h)
			}
			h.in.now = h.in.now.Add(test.elapsed)
			if got := h.apply(test.event); h.state != test.want || got != test.actions {
				t.Errorf("state %d, %s: got state %d and %q, want %d and %q", from, test.name, h.state, got, test.want, test.actions)
			}
			if (h.conn == nil) != (h.state == stateDisconnected) || (h.progress.base != nil) != (h.state == stateSynced) ||
				(h.inflight != nil) != (h.state == stateSending || h.state == stateAwaitingAck) {
				t.Errorf("state %d, %s: the fields contradict the new state: %+v", from, test.name, h.session)
			}
		}
	}
}
