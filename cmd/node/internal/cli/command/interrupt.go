package command

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// DuplicateSignalWindow is the time within which two signals count as one. timeout(1) signals both its child and its
// process group, and a wrapper may pass on a signal that the whole group has received.
const DuplicateSignalWindow = 250 * time.Millisecond

// UntilNextInterrupt is called at the first interrupt. It returns a context that ends at the second, which would
// otherwise kill the process. After release, a further one does.
func UntilNextInterrupt(ctx context.Context) (_ context.Context, release func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	ctx, cancel := context.WithCancel(ctx)
	first := time.Now()
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-signals:
				if time.Since(first) >= DuplicateSignalWindow {
					cancel()
				}
			case <-ctx.Done():
			}
		}
	})
	return ctx, func() {
		cancel()
		watching.Wait()
		time.AfterFunc(DuplicateSignalWindow, func() { signal.Stop(signals) })
	}
}
