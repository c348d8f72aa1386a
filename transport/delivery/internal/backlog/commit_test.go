package backlog

import (
	"sync"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
)

func TestManifestStaysWhileCommitsFailAndNoReaderWaits(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 1, Config{})
		g.publish(0, 10, 8)
		time.Sleep(5 * time.Second)
		g.disk.On(crashfs.Write, func(name string) error {
			if name[0] == 'm' {
				return syscall.EIO
			}
			return nil
		})
		g.publish(10, 20, 8)
		time.Sleep(10 * forgetAfter)
		g.afterCrash().readers[0].expect(sequence(0, 10))
	})
}

func TestCursorThatBecomesDurableWhileItLeavesTheManifestKeepsItsEntry(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 2, Config{})
		r := g.readers[0]
		g.publish(0, 3, 8)
		time.Sleep(5 * time.Second)
		r.expect(sequence(0, 3))
		var once sync.Once
		g.disk.On(crashfs.Write, func(string) error {
			once.Do(r.MakeDurable)
			time.Sleep(time.Second)
			return nil
		})
		for range 50 {
			time.Sleep(100 * time.Millisecond)
			l := r.lock()
			if !r.hasEntry() {
				t.Error("the cursor would take events without loans")
			}
			l.mu.Unlock()
		}
		time.Sleep(10 * time.Second)
	})
}
