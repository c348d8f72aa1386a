package cli

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"floe/cluster/wake"
)

// duplicateSignalWindow is the time within which two signals count as one. timeout(1) signals both its child and its
// process group, and a wrapper may pass on a signal that the whole group has received.
const duplicateSignalWindow = 250 * time.Millisecond

// untilNextInterrupt is called at the first interrupt. It returns a context that ends at the second, which would
// otherwise kill the process. After release, a further one does.
func untilNextInterrupt(ctx context.Context) (_ context.Context, release func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	ctx, cancel := context.WithCancel(ctx)
	first := time.Now()
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-signals:
				if time.Since(first) >= duplicateSignalWindow {
					cancel()
				}
			case <-ctx.Done():
			}
		}
	})
	return ctx, func() {
		cancel()
		watching.Wait()
		time.AfterFunc(duplicateSignalWindow, func() { signal.Stop(signals) })
	}
}

// protectNodeProcess makes the process survive hangups, and keeps its keys out of core dumps.
func protectNodeProcess(std stdio) error {
	surviveHangups()
	// Go dumps core only in this mode, which the systemd unit selects. The ban is not general, because it also hides
	// the process from its own user's lsof and debuggers.
	if mode, _ := std.env("GOTRACEBACK"); mode != "crash" {
		return nil
	}
	if err := forbidCoreDumps(); err != nil {
		return failure{fmt.Errorf("disable core dumps: %w", err)}
	}
	return nil
}

// surviveHangups keeps the process running after SIGHUP, and after the reader of its output has gone. By default both
// end it at once, which loses the queued events. It catches the signals, because children would inherit ignoring them.
func surviveHangups() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP, syscall.SIGPIPE)
}

// untilTerminalCloses returns a context that ends once the process has both received SIGHUP and lost its terminal.
// It must be called before surviveHangups, which hides that the process runs under nohup.
func untilTerminalCloses(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if signal.Ignored(syscall.SIGHUP) || !hasTerminal() {
		return ctx, cancel
	}
	hangup, stop := signal.NotifyContext(ctx, syscall.SIGHUP)
	context.AfterFunc(hangup, func() {
		defer stop()
		defer cancel()
		for hasTerminal() { // a shell may pass the signal on before the terminal is gone
			if !wake.After(ctx, 200*time.Millisecond) {
				return
			}
		}
	})
	return ctx, cancel
}

// hasTerminal reports whether the process has a controlling terminal.
func hasTerminal() bool {
	tty, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	tty.Close()
	return true
}
