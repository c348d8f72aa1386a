package backlog

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"
)

// fill stores events of 10 kB in a log until it has used its share, and returns their number.
func (g *rig) fill(l *Log) (n int) {
	g.t.Helper()
	for ; l.CheckShare(10_000) == nil; n++ {
		if err := g.store(n, n+1, 10_000, func(e Entry) { l.Append(e, nil) }); err != nil {
			g.t.Fatal(err)
		}
	}
	return n
}

func TestStalledLogsLeaveRoomForOneThatKeepsUp(t *testing.T) {
	withDurable(t, Config{SpoolBytes: 2_000_000}, func(t *testing.T, g *rig, r *testReader) {
		for _, want := range []int{159, 14, 9} {
			l := g.NewLog(true)
			g.follow(l).MakeDurable()
			g.follow(l).MakeDurable()
			if got := g.fill(l); got < want-1 || got > want+1 {
				t.Errorf("a log took %d events, want about %d", got, want)
			}
		}
		for n := range 50 {
			if err := g.log.CheckShare(10_000); err != nil {
				t.Fatal(err)
			}
			g.mustStore(n, n+1, 10_000)
			r.expect([]int{n})
		}
		if over := g.OverShare(); len(over) != 3 {
			t.Errorf("OverShare = %v", over)
		}
		g.readers[1].Close()
		g.readers[2].Close()
		time.Sleep(retryRoom)
		if err := g.readers[3].log.CheckShare(10_000); err != nil || g.OverShare() != nil {
			t.Errorf("with room: %v, %v", err, g.OverShare())
		}
	})
}

func TestOrdinaryBacklogDoesNotShrinkAShare(t *testing.T) {
	withDurable(t, Config{SpoolBytes: 1_000_000}, func(t *testing.T, g *rig, _ *testReader) {
		l := g.NewLog(true)
		g.follow(l)
		g.emit(0, 85, 10_000, func(e Entry) { l.Append(e, nil) })
		time.Sleep(5 * time.Second)
		if got := g.fill(g.log); got < 78 {
			t.Errorf("the log took %d events", got)
		}
	})
}

func TestFilesBesideTheLogsCountAndAreLimited(t *testing.T) {
	var beside atomic.Int64
	withDurable(t, Config{SpoolBytes: 1_000_000, Beside: beside.Load}, func(t *testing.T, g *rig, _ *testReader) {
		write := func(bytes int64) error { return g.WriteBeside(bytes, func() error { beside.Add(bytes); return nil }) }
		if first, second := write(400_000), write(110_000); first != nil || !errors.Is(second, ErrNoBeside) {
			t.Errorf("got %v and %v", first, second)
		}
		if used, limit := g.Spool(); used != 400_000 || limit != 1_000_000 {
			t.Errorf("%d of %d bytes", used, limit)
		}
		beside.Store(100_000)
		time.Sleep(3 * time.Second)
		if used, _ := g.Spool(); used != 100_000 {
			t.Errorf("%d bytes after a deletion", used)
		}
		if got, err := g.fill(g.log), write(110_000); got != 71 || !errors.Is(err, ErrNoBeside) {
			t.Errorf("%d events, and then %v", got, err)
		}
	})
}
