package node

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"floe/cluster/wake"
	"floe/cmd/node/internal/cli/command"
)

// ProtectProcess makes the process survive hangups and a repeated SIGTERM, and keeps its keys out of core dumps.
func ProtectProcess(std command.Process) error {
	surviveSignals()
	// Go dumps core only in this mode, which the systemd unit selects. The ban is not general, because it also hides
	// the process from its own user's lsof and debuggers.
	if mode, _ := std.Env("GOTRACEBACK"); mode != "crash" {
		return nil
	}
	if err := forbidCoreDumps(); err != nil {
		return command.Failure(fmt.Errorf("disable core dumps: %w", err))
	}
	return nil
}

// surviveSignals keeps the process running after SIGHUP, after the reader of its output has gone, and after a SIGTERM
// during its stop, which supervisors and scripts send unasked. By default each ends it at once, which loses the queued
// events. It catches the signals, because children would inherit ignoring them.
func surviveSignals() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP, syscall.SIGPIPE, syscall.SIGTERM)
}

// untilTerminalCloses returns a context that ends once the process has both received SIGHUP and lost its terminal.
// It must be called before surviveSignals, which hides that the process runs under nohup.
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
