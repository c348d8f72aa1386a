package manager

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/scripts/rmrapp"
	"floe/transport/rmr/proto"
)

// An app that finds a connection closed when it acknowledges never acknowledges again. So however a session lets go of
// its connection, a slow app must still be able to acknowledge the tables that it was sent.
func TestSlowAppCanAcknowledgeAfterItsSessionHasEnded(t *testing.T) {
	moved := func(t *testing.T, g *fakeNode, _ *testManager, a fsm.App) {
		g.must(t, fsm.SetServing{Assign: []fsm.Assignment{{Name: a.Name, Serial: a.Serial, Node: "n2"}}})
	}
	registeredAgain := func(t *testing.T, g *fakeNode, _ *testManager, a fsm.App) {
		g.must(t, fsm.RegisterApp{Name: a.Name, Node: "n1", Control: a.Control})
	}
	shutDown := func(t *testing.T, _ *fakeNode, m *testManager, _ fsm.App) { go m.halt() }
	movedAndShutDown := func(t *testing.T, g *fakeNode, m *testManager, a fsm.App) {
		moved(t, g, m, a)
		eventually(t, "the session has ended", func() bool { return m.driver(a.Name) == nil })
		shutDown(t, g, m, a)
	}
	for name, c := range map[string]struct {
		silence time.Duration // from the change to the end of the session
		end     func(*testing.T, *fakeNode, *testManager, fsm.App)
	}{
		"moved with a table in flight":               {0, moved},
		"moved after the trial of deltas":            {2 * time.Second, moved},
		"moved after the deadline":                   {20 * time.Second, moved},
		"registered again with a table in flight":    {0, registeredAgain},
		"registered again after the trial of deltas": {2 * time.Second, registeredAgain},
		"shut down with a table in flight":           {0, shutDown},
		"shut down after the trial of deltas":        {2 * time.Second, shutDown},
		"shut down after the deadline":               {20 * time.Second, shutDown},
		"moved, and then shut down":                  {0, movedAndShutDown},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newFakeCluster(t, 2)
			g.load(t, "mse|100|-1|a:1")
			m := serve(t, g, func(c *Config) { c.DeltaTimeout, c.Lease = 0, time.Hour })
			a := start(t, m.address, func(c *rmrapp.Config) { c.Forgiving = false })
			routed(t, a, 100, "a:1")
			a.DropConnections()
			time.Sleep(time.Minute) // the node has dialed the app, and repeated its table

			a.Pause(true)
			pushes := m.Stats().Pushes
			g.load(t, "updatert|start", "mse|100|-1|a:2")
			eventually(t, "the change is delivered", func() bool { return m.Stats().Pushes > pushes && m.sendQueuesEmpty() })
			m.lease.decline(true) // no further table follows
			time.Sleep(c.silence)
			c.end(t, g, m, g.View().Apps[0])
			time.Sleep(resignTimeout / 2)
			a.Pause(false)

			routed(t, a, 100, "a:2")
			time.Sleep(time.Second)
			if e, _ := a.Last(); e.Unsent != "" {
				t.Errorf("the app could not acknowledge: %v", e)
			}
		})
	}
}

// A connection that nothing can be acknowledged on is not kept, and a shutdown does not wait for a mute app.
func TestSessionEndsAtOnceWithoutAnAcknowledgementToWaitFor(t *testing.T) {
	for name, answer := range map[string]rmrapp.Answer{"moved": rmrapp.Honest, "shut down": rmrapp.Honest, "mute": rmrapp.Silent} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newFakeCluster(t, 2)
			g.load(t, "mse|100|-1|a:1")
			m := serve(t, g, func(c *Config) { c.Lease = time.Hour })
			a := start(t, m.address)
			routed(t, a, 100, "a:1")
			a.SetAnswer(answer)
			g.load(t, "updatert|start", "mse|100|-1|a:2")
			routed(t, a, 100, "a:2")
			m.lease.decline(true) // no further table follows
			time.Sleep(lingerTime)

			began, app := time.Now(), g.View().Apps[0]
			if name == "moved" {
				g.must(t, fsm.SetServing{Assign: []fsm.Assignment{{Name: app.Name, Serial: app.Serial, Node: "n2"}}})
			} else {
				m.halt()
			}
			eventually(t, "the connection is closed", func() bool { return m.Stats().Connections == 0 })
			within(t, "closed", began, resignTimeout/2)
		})
	}
}

// Only a table of one message may stay in the send queue for a moment after its connection is released.
func TestOnlyATableOfOneMessageOutlivesItsSession(t *testing.T) {
	for messages, want := range map[int]time.Duration{1: delayedAck, 2: 0} {
		virtual.Test(t, func(t *testing.T) {
			here, there := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, there) }()
			queue := timedQueue{time.Now().Add(time.Hour), make(chan struct{}, 1)}
			m := New(Config{Cluster: newFakeNode(t), sendQueue: queue})
			defer m.stop()
			c, began := newConn(m, here), time.Now()
			newDriver(m, "a:1").write(writeTable{conn: c, id: "1", texts: slices.Repeat([][]byte{{'a'}}, messages), requested: true})
			c.release()
			if <-queue.aborted; time.Since(began) != want {
				t.Errorf("%d messages: reset after %v, want %v", messages, time.Since(began), want)
			}
		})
	}
}

// An app whose response was cut off requests again, and must not get the next response on the same connection. A lease
// that expires before the first byte of a push cuts off nothing.
func TestConnectionIsResetOnlyAfterAnIncompleteTable(t *testing.T) {
	head, _ := proto.AppendHead(nil, &proto.Message{})
	for name, test := range map[string]struct {
		write writeTable
		lease time.Duration
		read  int64 // the bytes that the app reads
		reset bool
	}{
		"response is not read":               {writeTable{requested: true}, time.Hour, 0, true},
		"lease expires before a response":    {writeTable{requested: true, stopAtExpiry: true}, time.Second, 0, true},
		"lease expires before a push":        {writeTable{stopAtExpiry: true}, time.Second, 0, false},
		"lease is over before a push":        {writeTable{}, 0, 1, false},
		"lease expires in its first message": {writeTable{stopAtExpiry: true}, time.Second, 1, true},
		"lease expires between its messages": {writeTable{stopAtExpiry: true}, time.Second, int64(len(head)) + 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				here, there := net.Pipe()
				defer there.Close()
				go func() { _, _ = io.CopyN(io.Discard, there, test.read) }()
				h, queue := sessionIn(t, stateSending), timedQueue{aborted: make(chan struct{}, 2)}
				m := New(Config{Cluster: h.group, sendQueue: queue})
				defer m.stop()
				m.lease.extend(time.Now().Add(test.lease), 0)
				d := &driver{m: m, session: h.session}
				w := test.write
				w.conn, w.texts = newConn(m, here), [][]byte{[]byte("a"), []byte("b")}
				r := d.write(w)
				if reset := len(queue.aborted) > 0; reset != test.reset || r.err == nil || errors.Is(r.err, errNotAllowed) == reset {
					t.Errorf("got %v, reset %v; want reset %v, and errNotAllowed only without one", r.err, reset, test.reset)
				}
				if !test.reset && w.conn.expectsAck() {
					t.Error("the connection expects an acknowledgement of a table that was not sent")
				}
			})
		})
	}
}

// timedQueue is a send queue that has data until a given time.
type timedQueue struct {
	emptyAt time.Time
	aborted chan struct{}
}

func (q timedQueue) unacked(net.Conn) (int, time.Duration) {
	return int(max(0, time.Until(q.emptyAt))), 0
}

func (q timedQueue) abort(nc net.Conn) { q.aborted <- struct{}{}; _ = nc.Close() }

func TestReleasedConnectionStaysOpenOnlyForAnAcknowledgement(t *testing.T) {
	const tcpDelay, stuck, never = 40 * time.Millisecond, time.Hour, time.Minute
	send := func(c *conn, ids ...string) {
		for _, id := range ids {
			c.beginTable(id)
			c.allowDelayedAck()
		}
	}
	answer := func(c *conn, id string) { c.settle(proto.ParseAck(proto.AppendAccepted(nil, id))) }
	for name, test := range map[string]struct {
		before    func(*conn)
		queuedFor time.Duration
		after     func(*conn)
		openFor   time.Duration
		reset     bool
	}{
		"no table":                 {before: func(*conn) {}},
		"acknowledged":             {before: func(c *conn) { send(c, "1"); answer(c, "1") }},
		"only the last one":        {before: func(c *conn) { send(c, "1", "2"); answer(c, "2") }},
		"unacknowledged":           {before: func(c *conn) { send(c, "1") }, openFor: lingerTime, reset: true},
		"only the first one":       {before: func(c *conn) { send(c, "1", "2"); answer(c, "1") }, openFor: lingerTime, reset: true},
		"not its repeat":           {before: func(c *conn) { send(c, "1", "1"); answer(c, "1") }, openFor: lingerTime, reset: true},
		"only another table":       {before: func(c *conn) { send(c, "1"); answer(c, "0") }, openFor: lingerTime, reset: true},
		"TCP delays its ACK":       {before: func(c *conn) { send(c, "1") }, queuedFor: tcpDelay, openFor: delayedAck + lingerTime, reset: true},
		"undelivered":              {before: func(c *conn) { send(c, "1") }, queuedFor: stuck, openFor: delayedAck, reset: true},
		"undelivered for long":     {before: func(c *conn) { send(c, "1"); time.Sleep(delayedAck) }, queuedFor: stuck, reset: true},
		"undelivered and split":    {before: func(c *conn) { send(c, "1"); c.beginTable("2") }, queuedFor: tcpDelay, reset: true},
		"nothing was written":      {before: func(c *conn) { c.beginTable("1")() }},
		"the next was not written": {before: func(c *conn) { send(c, "1"); c.beginTable("2")() }, queuedFor: tcpDelay, openFor: delayedAck + lingerTime, reset: true},
		"closed by the peer":       {before: func(c *conn) { send(c, "1"); close(c.done) }},
		"taken by another session": {before: func(c *conn) { send(c, "1") }, after: func(c *conn) { c.setOwner(newDriver(c.m, "a:1")) }, openFor: never},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				here, there := net.Pipe()
				queue := timedQueue{time.Now().Add(test.queuedFor), make(chan struct{}, 1)}
				c := newConn(&Manager{cfg: Config{sendQueue: queue}}, here)
				c.setOwner(newDriver(c.m, "a:1"))
				test.before(c)
				released := time.Now()
				c.release()
				c.mu.Lock()
				if c.owner != nil {
					t.Error("acknowledgements still go to the session")
				}
				c.mu.Unlock()
				if test.after != nil {
					test.after(c)
				}
				_ = there.SetReadDeadline(released.Add(never))
				_, _ = there.Read(make([]byte, 1))
				if open, reset := time.Since(released), len(queue.aborted) > 0; open != test.openFor || reset != test.reset {
					t.Errorf("open for %v, reset %v; want %v, %v", open, reset, test.openFor, test.reset)
				}
			})
		})
	}
}

func TestShutdownWaitsOnlyWhileAnAcknowledgementCanCome(t *testing.T) {
	const soon = resignTimeout / 4
	answer := func(c *conn, id string) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.settle(proto.ParseAck(proto.AppendAccepted(nil, id)))
	}
	silent := func(c *conn) { time.Sleep(lingerTime); c.beginTable("3") }
	for name, test := range map[string]struct {
		before, during func(*conn) // the app has tables 1 and 2 to acknowledge
		want           time.Duration
	}{
		"no response":              {want: resignTimeout},
		"acknowledges the first":   {during: func(c *conn) { answer(c, "1") }, want: resignTimeout},
		"acknowledges the last":    {during: func(c *conn) { answer(c, "2") }, want: soon},
		"closes":                   {during: func(c *conn) { close(c.done) }, want: soon},
		"mute":                     {before: silent},
		"knows only another table": {before: func(c *conn) { silent(c); answer(c, "0") }},
		"has begun to catch up":    {before: func(c *conn) { silent(c); answer(c, "1") }, want: resignTimeout},
		"had no table for a while": {before: func(c *conn) { answer(c, "2"); silent(c) }, want: resignTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				here, there := net.Pipe()
				c := newConn(&Manager{cfg: Config{sendQueue: timedQueue{}}}, here)
				c.beginTable("1")
				c.beginTable("2")
				if test.before != nil {
					test.before(c)
				}
				if test.during != nil {
					time.AfterFunc(soon, func() { test.during(c) })
				}
				began := time.Now()
				go closeAfterAcks([]*conn{c})
				if _, _ = there.Read(make([]byte, 1)); time.Since(began) != test.want {
					t.Errorf("closed after %v, want %v", time.Since(began), test.want)
				}
			})
		})
	}
}

func TestTablesOfAMuteAppAreNotAllRemembered(t *testing.T) {
	var c conn
	for i := range 1000 {
		c.beginTable(fmt.Sprint(i))
	}
	if ids := c.pending.ids; len(ids) != maxPendingAcks || ids[len(ids)-1] != "999" {
		t.Errorf("remembered %v, want the last %d", ids, maxPendingAcks)
	}
}
