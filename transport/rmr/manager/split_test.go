package manager

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

func routesTo(endpoint string, count int) (lines []string) {
	for i := range count {
		lines = append(lines, fmt.Sprintf("mse|%d|-1|%s", 1000+i, endpoint))
	}
	return lines
}

func splitAt4KiB(c *Config) { c.Chunk = 4096 }

func TestPausedAppSurvivesTakeoverWithSplitTableInItsSocket(t *testing.T) {
	for _, pause := range []time.Duration{5 * time.Second, 16 * time.Second, 5 * time.Minute} {
		memnet.Run(t, pause.String(), func(t *testing.T) {
			g, long := newFakeNode(t), strings.Repeat("x", 40)
			g.load(t, routesTo(long+":1", 600)...)
			old := serve(t, g, splitAt4KiB)
			a := start(t, old.address, func(c *rmrapp.Config) { c.Forgiving = false })
			routed(t, a, 1000, long+":1")
			time.Sleep(time.Second)
			a.Pause(true)
			g.load(t, routesTo(long+":2", 600)...)
			time.Sleep(time.Second / 2)
			old.halt()
			g.load(t, routesTo(long+":3", 600)...)
			next := serve(t, g, splitAt4KiB, func(c *Config) { c.Expire = time.Minute })
			time.Sleep(pause)
			if got := next.Apps()[0].Error; strings.Contains(got, "not reading") != (pause > 10*time.Second) {
				t.Errorf("error while paused: %q", got)
			}
			a.Pause(false)
			time.Sleep(time.Second)
			for mtype := range int32(600) {
				if got := routeOf(a, 1000+mtype); got != long+":3" {
					t.Errorf("type %d goes to %q", 1000+mtype, got)
					break
				}
			}
			noFaults(t, a)
		})
	}
}

func TestSplitTableFindsTheAppBehindAnAddressThatNeverReads(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, a := newFakeNode(t), start(t, "")
		g.load(t, "mse|100|-1|a:1")
		g.must(t, fsm.RegisterApp{Name: a.ID(), Node: "n1", Control: []string{memnet.Listen(t).Addr().String(), a.ControlAddress()}})
		serve(t, g, splitAt4KiB)
		routed(t, a, 100, "a:1")
	})
}

func TestAppHasDrainedOnlyIfItKeepsReading(t *testing.T) {
	for pause, want := range map[time.Duration]bool{0: true, 2 * readTime: false} {
		memnet.Test(t, func(t *testing.T) {
			m, a := serve(t, newFakeNode(t)), start(t, "")
			drained := make(chan bool, 1)
			go func() { drained <- m.hasDrained(t.Context(), a.ControlAddress()) }()
			time.Sleep(drainTime / 2)
			a.Pause(true)
			time.Sleep(pause)
			a.Pause(false)
			if got := <-drained; got != want {
				t.Errorf("drained = %v with a pause of %v", got, pause)
			}
		})
	}
}

// interleave calls f with every merge of a and b that keeps their order.
func interleave(done, a, b [][]byte, f func([][]byte)) {
	if len(a) == 0 || len(b) == 0 {
		f(slices.Concat(done, a, b))
		return
	}
	interleave(append(slices.Clip(done), a[0]), a[1:], b, f)
	interleave(append(slices.Clip(done), b[0]), a, b[1:], f)
}

// A network can deliver the rest of a dead node's table at any time.
func TestNoInterleavingOfTwoTablesCrashesTheLibrary(t *testing.T) {
	g, cache := newFakeNode(t), newContentCache("n1", 48)
	load := func(lines ...string) *snapshot { g.load(t, lines...); return newSnapshot(nil, g.View(), "n1") }
	first, second := load(routesTo("a:1", 3)...), load(routesTo("b:1", 4)...)
	third := load("updatert|start", "mme_ar|o:1|m1", "mme_ar|o:2|m2", "mme_ar|o:3|m3")
	tables := [][][]byte{
		newContentCache("n2", 0).table(first, audience{}, nil).texts,
		cache.table(third, audience{}, nil).texts,
		cache.update(first, second, audience{}).texts,
		cache.update(second, third, audience{}).texts,
	}
	h := sessionIn(t, stateStale) // this one sends its start record separately
	h.progress.partialTablePossible, h.conn.drain.done = true, true
	tables = append(tables, h.step(&h.in, tick{})[0].(writeTable).texts)
	for _, a := range tables {
		for _, b := range tables {
			interleave(tables[0], a, b, func(texts [][]byte) {
				var r routing.Reader
				for _, text := range texts {
					if _, err := r.Push(string(text)); errors.As(err, new(*routing.CrashError)) {
						t.Fatalf("%v in %q", err, texts)
					}
				}
			})
		}
	}
}

func TestTableThatCouldOverflowTheQueueIsCountedWithoutRiskOfACrash(t *testing.T) {
	g := newFakeNode(t)
	g.load(t, routesTo("a:1", libraryQueue)...)
	h := sessionIn(t, stateStale)
	h.cache, h.in.snapshot, h.conn.drain.done = newContentCache("n1", 31), newSnapshot(nil, g.View(), "n1"), true
	h.progress.lateTablePossible = false
	texts := h.step(&h.in, tick{})[0].(writeTable).texts
	if !h.progress.lateTablePossible {
		t.Error("the first table, whose count the library ignores, will not be repeated")
	}
	var r routing.Reader
	for i, c := range []struct {
		texts [][]byte
		want  string
	}{{texts[1:], ""}, {texts, "OK"}, {texts[1:], ""}, {slices.Concat(texts[:5], texts[6:]), "ERR"}, {texts, "OK"}} {
		answers, err := r.Push(string(slices.Concat(c.texts...)))
		if got, _, _ := strings.Cut(strings.Join(answers, ""), " "); err != nil || got != c.want || len(answers) > 1 {
			t.Errorf("table %d: %q, %v; want %q", i, answers, err, c.want)
		}
	}
}

// Whatever stays in the send queue could arrive in the middle of the next node's table.
func TestUndeliveredPartOfASplitTableIsDiscarded(t *testing.T) {
	for _, size := range []int{memnet.BufferSize * 3 / 4, 2 * memnet.BufferSize} { // queued, and blocking the write
		for _, cause := range []string{"lease", "lease after a timeout", "stop", "drain"} {
			memnet.Run(t, fmt.Sprint(cause, " ", size), func(t *testing.T) {
				g := newFakeNode(t)
				g.load(t, "mse|100|-1|a:1")
				m := serve(t, g, splitAt4KiB, func(c *Config) { c.Lease = shortLease })
				a := start(t, m.address)
				time.Sleep(time.Second)
				a.Pause(true)
				g.load(t, filler(size)...)
				time.Sleep(time.Second)
				if m.sendQueuesEmpty() {
					t.Fatal("nothing is queued")
				}
				switch cause {
				case "lease after a timeout":
					time.Sleep(11 * time.Second)
					fallthrough
				case "lease":
					g.setQuorum(false)
				case "stop":
					m.halt()
				case "drain":
					m.Drain(t.Context(), false)
				}
				time.Sleep(withMargin(m.cfg.ownLease()))
				if !m.sendQueuesEmpty() {
					t.Error("part of the table is still queued")
				}
				a.Pause(false)
				time.Sleep(time.Second)
				if routeOf(a, 100) != "a:1" || routeOf(a, 1000) != "" {
					t.Error("the table arrived late")
				}
			})
		}
	}
}

func TestResponseEndsWithTheLeaseOnlyIfItIsSplitAndBeganWithOne(t *testing.T) {
	for _, c := range []struct {
		chunk           int
		lease, discards bool
	}{{20, true, true}, {20, false, false}, {0, true, false}} {
		h := sessionIn(t, stateRequested)
		h.cache, h.in.covered = newContentCache("n1", c.chunk), c.lease
		for _, ev := range []event{registrationCommitted{h.in.app.Serial}, tick{}, writeResult{}} {
			h.apply(ev)
		}
		h.expireLease()
		h.in.now = h.in.now.Add(delayedAck)
		if got := h.apply(tick{queued: true}); (got == "releaseConn") != c.discards {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

// The app finishes the next node's small table first, and then applies the large update of the dead node on top of it.
func TestPausedAppIsNotLeftWithALateUpdateOnTopOfANewerTable(t *testing.T) {
	for _, pause := range []time.Duration{5 * time.Second, 5 * time.Minute} {
		memnet.Run(t, pause.String(), func(t *testing.T) {
			g := newFakeNode(t)
			g.load(t, "mse|100|-1|a:1")
			old := serve(t, g)
			a := start(t, old.address, likeTheLibrary)
			time.Sleep(time.Second)
			a.Pause(true)
			g.load(t, filler(40<<10)...)
			time.Sleep(time.Second)
			old.halt()
			g.load(t, "mse|100|-1|b:1")
			serve(t, g)
			time.Sleep(pause)
			a.Pause(false)
			time.Sleep(2 * drainTime)
			if routeOf(a, 100) != "b:1" || routeOf(a, 1000) != "" {
				t.Errorf("the app is left with the late update: %+v", a.History())
			}
		})
	}
}

func TestSplitTableIsHeldBackSealedAndTrailedOnlyWhenNeeded(t *testing.T) {
	type H = *harness
	const plain, sealed = "mse|100|-1|a:1\nnewrt|end\n", "updatert|end|9\n"
	hadOne := func(h H) { h.progress.lastSent, h.progress.lateTablePossible = h.in.snapshot, false }
	redialed := func(h H) { hadOne(h); h.conn.opened = h.in.now }
	after := func(d time.Duration) func(H) {
		return func(h H) { h.apply(tick{}); h.apply(writeResult{}); h.in.now = h.in.now.Add(d) }
	}
	for name, c := range map[string]struct {
		prepare func(H)
		tick    tick
		end     string // of the last message; empty if nothing is written
	}{
		"not drained":                 {func(h H) { h.conn.drain.done = false }, tick{}, ""},
		"one message, not drained":    {func(h H) { h.cfg.Chunk, h.progress, h.conn.drain.done = 4096, progress{}, false }, tick{}, ""},
		"overwritten since the drain": {H.overwrite, tick{}, ""},
		"another connection drained":  {func(h H) { h.overwrite(); h.apply(drained{&conn{}}) }, tick{}, ""},
		"after a takeover":            {func(h H) { h.conn.opened = h.in.now }, tick{}, sealed},
		"first table":                 {func(h H) { h.progress.lateTablePossible = false }, tick{}, plain},
		"second table":                {hadOne, tick{}, sealed},
		"the app may have restarted":  {redialed, tick{}, ""},
		"it has requested":            {func(h H) { redialed(h); h.conn.accepted = true }, tick{}, sealed},
		"it is running":               {func(h H) { redialed(h); h.status.read = 1 }, tick{}, sealed},
		"it may yet acknowledge":      {after(readTime / 2), tick{}, ""},
		"it has not":                  {after(readTime), tick{}, "n1\nnewrt|end\n"},
		"it has not read":             {after(readTime), tick{queued: true}, ""},
		"its library is new":          {func(h H) { h.conn.deltas.passed, h.conn.needsTrailer = true, true }, tick{}, sealed},
	} {
		h := sessionIn(t, stateStale)
		h.progress.partialTablePossible, h.conn.drain.done = true, true
		c.prepare(h)
		last := ""
		for _, a := range h.step(&h.in, c.tick) {
			if w, ok := a.(writeTable); ok {
				last = string(w.texts[len(w.texts)-1])
			}
		}
		if !strings.HasSuffix(last, c.end) || (last == "") != (c.end == "") {
			t.Errorf("%s: wrote %q, want the end %q", name, last, c.end)
		}
	}
}

func TestSessionRemembersWhatAnEarlierConnectionMayHaveLeft(t *testing.T) {
	for written := range 2 {
		h := sessionIn(t, stateSending)
		h.status.read = 1
		h.apply(writeResult{written, errLeaseExpired})
		if h.progress.partialTablePossible != (written > 0) || h.status.connected || h.status.read != 0 {
			t.Errorf("after %d messages: %+v, %+v", written, h.progress, h.status)
		}
	}
	for _, before := range []string{"", "n2"} {
		h := sessionIn(t, stateDisconnected)
		h.cfg.Chunk, h.in.app.Dialed, h.in.app.Before = 4096, true, before
		if h.takeOver(&h.in); !h.progress.partialTablePossible || h.progress.lateTablePossible != (before != "") {
			t.Errorf("takeover from %q: %+v", before, h.progress)
		}
	}
}
