package node

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/cmd/node/internal/cli/command"
)

// notifySocketEnv names the Unix datagram socket of the service manager; see sd_notify(3).
const notifySocketEnv = "NOTIFY_SOCKET"

// notify sends assignments such as READY=1 to the service manager, if there is one.
func notify(s *command.Session, assignments ...string) error {
	socket, _ := s.Env(notifySocketEnv)
	if socket == "" {
		return nil
	}
	conn, err := net.Dial("unixgram", socket) // a leading @ selects the abstract namespace, as it does for systemd
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	_, err = conn.Write([]byte(strings.Join(assignments, "\n")))
	return err
}

// statusAssignment sets the line that systemctl status shows.
func statusAssignment(text string) string { return "STATUS=" + strings.ReplaceAll(text, "\n", "; ") }

// notifyState reports to the service manager when the nodes have started, how their status changes, and that they are
// stopping once ctx is done.
func notifyState(ctx context.Context, s *command.Session, log hclog.Logger, awaitStarted func() bool, status func() string) {
	if socket, _ := s.Env(notifySocketEnv); socket == "" {
		return
	}
	send := func(assignments ...string) {
		if err := notify(s, assignments...); err != nil {
			log.Warn("cannot notify the service manager", "error", err)
		}
	}
	defer send("STOPPING=1")
	if !awaitStarted() {
		return
	}
	last := status()
	send("READY=1", statusAssignment(last))
	for wake.After(ctx, time.Second) {
		if now := status(); now != last && ctx.Err() == nil {
			send(statusAssignment(now))
			last = now
		}
	}
}

// stopExtension is how long the service manager waits for a stopping node that has fallen silent.
const stopExtension = 20 * time.Second

// extendStop keeps the service manager from killing the process, from the beginning of its stop until ctx is done.
func extendStop(ctx context.Context, s *command.Session, stopping <-chan struct{}) {
	if !wake.On(ctx, stopping) {
		return
	}
	for ctx.Err() == nil {
		_ = notify(s, fmt.Sprint("EXTEND_TIMEOUT_USEC=", stopExtension.Microseconds())) // notifyState reports a broken socket
		wake.After(ctx, time.Second)
	}
}
