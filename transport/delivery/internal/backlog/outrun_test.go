package backlog

import (
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
)

func TestLastWriteDecidesWhetherTheDiskIsWorthWaitingFor(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 1, Config{})
		for i, step := range []struct {
			took time.Duration
			err  error
			slow bool
		}{{took: 2 * quickWrite, slow: true}, {}, {err: syscall.EIO, slow: true}, {}} {
			g.disk.On(crashfs.Write, func(string) error { time.Sleep(step.took); return step.err })
			g.publish(i, i+1, 100)
			time.Sleep(5 * time.Second)
			if got := g.slowWrites.Load(); got != step.slow {
				t.Errorf("step %d: slow = %t, want %t", i, got, step.slow)
			}
		}
	})
}

func TestPublisherOfASpooledBacklogStaysNearTheDisk(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const size = 1 << 20
		g := open(t, crashfs.New(), 1, Config{})
		g.publish(0, 6, size)
		time.Sleep(5 * time.Second)
		g.readers[0].take(1)
		virtual.Wait()
		g.disk.On(crashfs.Write, func(string) error { time.Sleep(time.Millisecond); return nil })
		unwritten := 0
		g.emit(6, 16, size, func(e Entry) {
			g.log.Append(e, nil)
			unwritten += size
			if got := e.Event.Outruns(); got != (unwritten >= maxUnwritten) {
				t.Errorf("with %d bytes unwritten, Outruns() = %t", unwritten, got)
			}
		})
		time.Sleep(5 * time.Second)
	})
}
